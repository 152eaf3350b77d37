/**
 * Folds the records of shared objects into the segments of their partitions.
 *
 * A leader normally uploads these records again from its own log. A fold needs only the store, and
 * so works for an offline partition and in a restore. It copies the runs that continue a
 * partition's manifest, and reports the others as a remainder.
 */
import { mapConcurrently } from '@naru/async'
import { DecodeError, type ObjectStore } from '@naru/base'
import {
  addSpan,
  appendFolded,
  continuing,
  foldRuns,
  isNeeded,
  type LoadedRun,
  type Manifest,
  manifestName,
  newObjectName,
  prefixOf,
  type RemotePartition,
  type SharedObject,
  type Span,
  type StoredRun,
} from '@naru/remote-log'
import { RemoteLogError, retryOnRace } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import type { ClusterPorts } from '../ports.ts'
import { corruptObject, listSharedObjects, loadRuns, readIndex } from './shared-objects.ts'

const maxConcurrentRequests = 16
const maxConcurrentDownloads = 4
/** The runs that are held in memory at once. Each such batch adds a segment to a partition. */
const maxBatchBytes = 64 << 20
/** The memory of a run without its records. */
const runOverheadBytes = 500

interface FoldPorts extends Pick<ClusterPorts, 'clock' | 'random' | 'signal'> {
  readonly settings: Pick<ClusterPorts['settings'], 'segmentBytes' | 'chunkBytes'>
}

export interface FoldRequest {
  /** The store with the shared objects. The fold writes only to the results of `targetOf`. */
  readonly source: ObjectStore
  /** The objects to fold, oldest first. Default: all. */
  readonly objects?: readonly SharedObject[]
  /** Without it, the fold rejects at an object whose index is corrupt. */
  readonly onCorrupt?: (object: SharedObject, error: RemoteLogError) => void
  /** Where the runs of a partition belong, or undefined to ignore them. */
  readonly targetOf: (partition: RemotePartition) => PartitionObjects | undefined
}

/** The runs of a partition that its manifest needs, but has not received. */
export interface Remainder extends RemotePartition {
  /** The keys of their objects. */
  readonly keys: Set<string>
  /** The runs after a gap, because an earlier object is lost or was not given. */
  readonly spans: Span[]
  /** Set if the manifest or a run is missing or corrupt. */
  failure: RemoteLogError | undefined
}

interface Target extends Remainder {
  readonly objects: PartitionObjects
  /** A version that was in the store after the objects were listed. */
  manifest: Manifest | undefined
  pending: PendingRun[]
}

interface PendingRun extends Span, LoadedRun {
  readonly object: SharedObject
}

/**
 * Any broker may fold, not only the leader: runs have committed records, so a fold only completes
 * an upload. Resolves with the remainders, by their prefixes. Rejects with ObjectStoreError, and
 * with FENCED once `signal` aborts.
 */
export async function foldSharedObjects(
  ports: FoldPorts,
  request: FoldRequest,
): Promise<ReadonlyMap<string, Remainder>> {
  const fold = new Fold(ports, request)
  const objects = request.objects ?? (await listSharedObjects(request.source))
  for await (const { object, runs } of readIndexes(request.source, objects, {
    ...request,
    ...ports,
  }))
    await fold.add(object, runs)
  return fold.finish()
}

/** Yields the runs of each object in order, and reads ahead. */
export async function* readIndexes(
  store: ObjectStore,
  objects: readonly SharedObject[],
  { signal, onCorrupt }: Pick<FoldPorts, 'signal'> & Pick<FoldRequest, 'onCorrupt'>,
): AsyncGenerator<{ object: SharedObject; runs: readonly StoredRun[] }> {
  for (let first = 0; first < objects.length; first += maxConcurrentRequests) {
    if (signal.aborted) throw new RemoteLogError('FENCED', 'The broker is stopping')
    const next = objects.slice(first, first + maxConcurrentRequests)
    yield* await mapConcurrently(next, maxConcurrentRequests, async (object) => {
      try {
        return { object, runs: await readIndex(store, object) }
      } catch (error) {
        if (!(error instanceof RemoteLogError) || onCorrupt === undefined) throw error
        onCorrupt(object, error)
        return { object, runs: [] }
      }
    })
  }
}

class Fold {
  readonly #ports: FoldPorts
  readonly #request: FoldRequest
  readonly #targets = new Map<string, Target>()
  #batch: { object: SharedObject; runs: readonly StoredRun[] }[] = []
  #batchBytes = 0

  constructor(ports: FoldPorts, request: FoldRequest) {
    this.#ports = ports
    this.#request = request
  }

  async add(object: SharedObject, all: readonly StoredRun[]): Promise<void> {
    const unknown = all.filter((run) => !this.#targets.has(prefixOf(run)))
    await mapConcurrently(unknown, maxConcurrentRequests, (run) => this.#addTarget(run))
    const runs = all.filter((run) => {
      const target = this.#targets.get(prefixOf(run))
      const { manifest, failure } = target ?? {}
      if (manifest && !isNeeded(manifest, { ...run, ownerEpoch: object.ownerEpoch })) return false
      if (failure !== undefined) target?.keys.add(object.key)
      return target !== undefined && failure === undefined
    })
    if (runs.length === 0) return
    this.#batch.push({ object, runs })
    for (const { sizeBytes } of runs) this.#batchBytes += sizeBytes + runOverheadBytes
    if (this.#batchBytes >= maxBatchBytes) await this.#flush()
  }

  async finish(): Promise<ReadonlyMap<string, Remainder>> {
    await this.#flush()
    return new Map(this.#targets.entries().filter(([, { keys }]) => keys.size > 0))
  }

  async #addTarget({ id, partition, isBackup }: RemotePartition): Promise<void> {
    const key = { id, partition, isBackup }
    const objects = this.#request.targetOf(key)
    if (objects === undefined) return
    const remainder = { ...key, keys: new Set<string>(), failure: undefined }
    const target: Target = { ...remainder, spans: [], objects, manifest: undefined, pending: [] }
    this.#targets.set(prefixOf(target), target)
    await readManifest(target).catch((error: unknown) => fail(target, error))
  }

  async #flush(): Promise<void> {
    const batch = this.#batch
    this.#batch = []
    this.#batchBytes = 0
    const loaded = await mapConcurrently(batch, maxConcurrentDownloads, ({ object, runs }) =>
      loadRuns(this.#request.source, object, runs),
    )
    const targets = new Set<Target>()
    for (const [index, { object, runs }] of batch.entries()) {
      for (const [position, run] of runs.entries()) {
        const target = this.#targets.get(prefixOf(run)) as Target
        const result = loaded[index]?.[position]
        if (result instanceof RemoteLogError) {
          target.failure ??= result
          target.keys.add(object.key)
        } else if (result !== undefined) {
          target.pending.push({ ...run, ...result, ownerEpoch: object.ownerEpoch, object })
          targets.add(target)
        }
      }
    }
    await mapConcurrently(targets, maxConcurrentRequests, (target) => this.#complete(target))
  }

  async #complete(target: Target): Promise<void> {
    await retryOnRace(() => this.#write(target)).catch((error: unknown) => fail(target, error))
    const { manifest, pending } = target
    for (const { object, run, batches: _, ...span } of pending) {
      if (manifest !== undefined && !isNeeded(manifest, span)) continue
      target.keys.add(object.key)
      addSpan(target.spans, span)
    }
    target.pending = []
  }

  async #write(target: Target): Promise<void> {
    const { settings, clock, random, signal } = this.#ports
    if (signal.aborted) throw new RemoteLogError('FENCED', 'The broker is stopping')
    const { objects } = target
    const { manifest, version } = await readManifest(target)
    const runs = continuing(manifest, target.pending)
    const last = runs.at(-1)
    if (last === undefined) return
    const segments = []
    try {
      for (const { builder, aborted } of foldRuns(manifest.endOffset, runs, settings)) {
        const { endOffset } = builder
        const name = newObjectName(manifest, { kind: 'segment', endOffset }, random)
        const { parts, ...segment } = builder.build(name, aborted, clock.now())
        await objects.store.put(objects.keyOf(name), parts)
        segments.push(segment)
      }
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      throw corruptObject(this.#request.source, last.object, error.message)
    }
    const folded = appendFolded(manifest, segments, last)
    target.manifest = (await objects.writeManifest(folded, version)).manifest
  }
}

async function readManifest(target: Target) {
  const stored = await target.objects.readManifest()
  if (stored === undefined) throw target.objects.missing(manifestName)
  target.manifest = stored.manifest
  return stored
}

/** One damaged partition does not stop the others. */
function fail(target: Target, error: unknown): void {
  if (!(error instanceof RemoteLogError) || error.code === 'FENCED') throw error
  target.failure ??= error
}
