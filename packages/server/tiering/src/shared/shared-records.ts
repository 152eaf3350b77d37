/**
 * Includes the newest records, which are only in shared objects, in a cluster restore. If a shared
 * object is lost, the later runs no longer continue their manifest. A *bridge* lists the gap as a
 * missing segment, so that they are kept.
 */
import { mapConcurrently } from '@naru/async'
import { wasEmpty } from '@naru/metadata'
import {
  addSpan,
  bridgeGap,
  continuing,
  logsRoot,
  type Manifest,
  markUnreached,
  prefixOf,
  previewFold,
  type RemotePartition,
  type Span,
} from '@naru/remote-log'
import { retryOnRace } from '../errors.ts'
import { PartitionObjects } from '../partition-objects.ts'
import type { RestorePorts } from '../ports.ts'
import { foldSharedObjects, type Remainder, readIndexes } from './fold.ts'
import { listSharedObjects } from './shared-objects.ts'

const maxConcurrentWrites = 16

export interface SharedRecords {
  /** The highest leader epoch of a run that no manifest has received. */
  readonly leaderEpoch: number
  /** Amends a manifest that was read later. Throws CORRUPT if it needs a run that is corrupt. */
  complete(partition: PartitionObjects, manifest: Manifest): Manifest
}

/** Computes the result of a fold from the indexes alone, and writes nothing. */
export async function previewSharedRecords(ports: RestorePorts): Promise<SharedRecords> {
  const { store } = ports
  const spans = new Map<string, Span[]>()
  let leaderEpoch = 0
  for await (const { object, runs } of readIndexes(store, await listSharedObjects(store), ports)) {
    for (const run of runs) {
      const known = spans.get(prefixOf(run)) ?? []
      addSpan(known, { ...run, ownerEpoch: object.ownerEpoch })
      spans.set(prefixOf(run), known)
      leaderEpoch = Math.max(leaderEpoch, run.leaderEpoch)
    }
  }
  return {
    leaderEpoch,
    complete(partition, manifest) {
      const prefix = partition.keyOf('')
      const known = spans.get(prefix) ?? []
      let preview = manifest
      for (let next: Manifest | undefined = manifest; next !== undefined;) {
        preview = previewFold({ ...next, sequence: manifest.sequence }, known, ports.clock.now())
        next = bridge(ports, { prefix, manifest: preview, spans: known })
      }
      return preview
    },
  }
}

/** Must precede the takeover of the manifests, which then accept no runs of the old cluster. */
export async function foldSharedRecords(ports: RestorePorts): Promise<SharedRecords> {
  const { store } = ports
  const objects = await listSharedObjects(store)
  const targetOf = (partition: RemotePartition) => PartitionObjects.of(store, partition)
  const remainders = new Map(await foldSharedObjects(ports, { source: store, objects, targetOf }))
  for (let open = [...remainders.values()]; open.length > 0;) {
    const bridged = await storeBridges(ports, open)
    const keys = new Set(bridged.flatMap(({ keys }) => [...keys]))
    const prefixes = new Set(bridged.map(prefixOf))
    const rest = await foldSharedObjects(ports, {
      source: store,
      objects: objects.filter(({ key }) => keys.has(key)),
      targetOf: (partition) =>
        prefixes.has(prefixOf(partition)) ? targetOf(partition) : undefined,
    })
    for (const prefix of prefixes) remainders.delete(prefix)
    for (const [prefix, remainder] of rest) remainders.set(prefix, remainder)
    open = [...rest.values()]
  }
  return {
    leaderEpoch: 0,
    complete(partition, manifest) {
      const { failure, spans = [] } = remainders.get(partition.keyOf('')) ?? {}
      if (failure?.code === 'CORRUPT') throw failure
      return markUnreached(manifest, spans)
    },
  }
}

/** Resolves with those of `remainders` that another fold gets further with. */
async function storeBridges(
  ports: RestorePorts,
  remainders: readonly Remainder[],
): Promise<Remainder[]> {
  async function store({ spans, failure, ...partition }: Remainder): Promise<boolean> {
    const objects = PartitionObjects.of(ports.store, partition)
    const stored = failure === undefined ? await objects.readManifest() : undefined
    if (stored === undefined) return false
    const bridged = bridge(ports, { prefix: prefixOf(partition), ...stored, spans })
    if (bridged !== undefined) await objects.writeManifest(bridged, stored.version)
    // A concurrent restore, or a write that has timed out, may have stored the bridge already.
    return continuing(bridged ?? stored.manifest, spans).length > 0
  }
  const results = await mapConcurrently(remainders, maxConcurrentWrites, (remainder) =>
    retryOnRace(() => store(remainder)),
  )
  return remainders.filter((_, index) => results[index])
}

/**
 * Bridges a gap only in a new cluster, because old disks may still have the lost records. The
 * backup of a compacted topic ends at the gap instead: its later records without the lost ones
 * would be a state that never existed.
 */
function bridge(
  { metadata, clock, random }: RestorePorts,
  { prefix, manifest, spans }: { prefix: string; manifest: Manifest; spans: readonly Span[] },
): Manifest | undefined {
  if (!prefix.startsWith(logsRoot) || !wasEmpty(metadata.image)) return undefined
  return bridgeGap(manifest, spans, { nowMs: clock.now(), random })
}
