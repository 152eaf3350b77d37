/**
 * `naru storage copy`: copies an object store while its cluster is using it. A restore takes its
 * store away from the running cluster, so one that must leave that cluster alone needs a copy.
 *
 * The source keeps changing. Each partition is copied as one version of its manifest lists it, and
 * starts over if the source deletes one of those objects meanwhile. See rule B7 in
 * docs/internals/CLUSTER-RESTORE.md.
 */
import { mapConcurrently, pLimit } from '@naru/async'
import { type Clock, type ObjectStore, type Random, randomId } from '@naru/base'
import { type BackupTopic, type MetadataBackup, recordSourceOf } from '@naru/metadata'
import { schemasTopic, topicPartitionKey } from '@naru/model'
import {
  backupsRoot,
  logsRoot,
  type Manifest,
  manifestCodec,
  manifestName,
  remoteLogPrefix,
  sharedRoot,
} from '@naru/remote-log'
import { metadataKey, storedMetadataCodec } from '../backup/stored-metadata.ts'
import { retryOnRace, supersededError, withRemedy } from '../errors.ts'
import { listedExtents } from '../leader/garbage.ts'
import { assertManifestNotLost } from '../leader/manifest-writer.ts'
import { listPartitions } from '../listing.ts'
import { PartitionObjects } from '../partition-objects.ts'
import { holdsPositions } from '../restore/clamp-positions.ts'
import { listSharedObjects } from '../shared/shared-objects.ts'
import { CopyDestination } from './copy-destination.ts'
import {
  placeOf,
  readOnly,
  readSourceState,
  rejection,
  requireTopic,
  type SourceState,
  withRetries,
} from './source-store.ts'

/** Each holds an object in memory. */
const maxConcurrentObjects = 8
const maxConcurrentTasks = 8

export interface StoreCopyPorts {
  readonly source: ObjectStore
  readonly destination: ObjectStore
  readonly clock: Clock
  readonly random: Random
  /** Called after each object, with the totals of this attempt. */
  readonly onProgress?: (progress: CopyProgress) => void
}

export interface CopyProgress {
  readonly objectCount: number
  readonly sizeBytes: number
}

export interface StoreCopy extends CopyProgress {
  readonly clusterId: string
  readonly topics: readonly string[]
  /** The topics that were deleted, or lost their remote log, during the copy. It omits them. */
  readonly omittedTopics: readonly string[]
}

/**
 * Copies the metadata and `topics`, or all topics if there are none. The positions of groups and
 * the schemas are always copied. A repeated call skips the segments that the destination has.
 *
 * Rejects with ObjectStoreError or RemoteLogError.
 */
export async function copyStore(
  ports: StoreCopyPorts,
  topics: readonly string[] = [],
): Promise<StoreCopy> {
  const { clock, random } = ports
  const [from, to] = [`${ports.source.location}/`, `${ports.destination.location}/`]
  if (from.startsWith(to) || to.startsWith(from))
    throw rejection(`The destination must not overlap the source ${from}, got ${to}`)
  const source = readOnly(ports.source, clock)
  const state = await readSourceState(source)
  for (const name of topics) requireTopic(source, state.backup, name)
  const selected = state.backup.topics.filter(
    ({ name }) => topics.length === 0 || topics.includes(name) || isAlwaysCopied(name),
  )
  const store = withRetries(ports.destination, clock)
  const destination = await CopyDestination.claim(store, state.marker.storeId, random)
  return new StoreCopier(ports, source, destination).run(state, selected)
}

function isAlwaysCopied(topic: string): boolean {
  return holdsPositions(topic) || topic === schemasTopic
}

class StoreCopier {
  readonly #ports: StoreCopyPorts
  readonly #source: ObjectStore
  readonly #destination: CopyDestination
  readonly #limit = pLimit(maxConcurrentObjects)
  #progress: CopyProgress = { objectCount: 0, sizeBytes: 0 }

  constructor(ports: StoreCopyPorts, source: ObjectStore, destination: CopyDestination) {
    this.#ports = ports
    this.#source = source
    this.#destination = destination
  }

  /**
   * What is copied later is newer, which determines the order. Shared objects, which have the
   * latest records of many partitions, go first: if one is deleted meanwhile, the manifests have
   * its records by then. The positions of groups precede the records that they point to, and the
   * schemas follow the records that use them.
   */
  async run(state: SourceState, selected: readonly BackupTopic[]): Promise<StoreCopy> {
    const stored = selected.filter((topic) => recordSourceOf(state.backup, topic) !== 'none')
    await this.#copySharedObjects()
    await this.#copyTopics(stored.filter(({ name }) => holdsPositions(name)))
    await this.#copyTopics(stored.filter(({ name }) => !isAlwaysCopied(name)))
    await this.#copyTopics(stored.filter(({ name }) => name === schemasTopic))
    const latest = await readSourceState(this.#source)
    if (latest.marker.ownerEpoch !== state.marker.ownerEpoch) throw supersededError()
    // A topic's objects are deleted only after the backup of the metadata has dropped it. A topic
    // that the latest backup still has was therefore not being deleted during the copy.
    const remainingIds = new Set(latest.backup.topics.flatMap((it) => [it.topicId, it.remoteLogId]))
    const isRemaining = (topic: BackupTopic) => remainingIds.has(placeOf(topic).id)
    const topics = selected.filter(isRemaining)
    // The copied records may have producer ids and leader epochs that were issued meanwhile.
    const { nextProducerId, leaderEpoch, features } = latest.backup
    // The objects of deleted topics are not copied, so the copy must not offer to restore them.
    const deletedRemoteLogs = state.backup.deletedRemoteLogs.map((it) => ({
      ...it,
      retained: null,
    }))
    const backup = {
      ...state.backup,
      topics,
      deletedRemoteLogs,
      nextProducerId,
      leaderEpoch,
      features,
    }
    await this.#commit(state, backup as MetadataBackup)
    return {
      ...this.#progress,
      clusterId: state.backup.clusterId,
      topics: topics.map(({ name }) => name),
      omittedTopics: selected.filter((topic) => !isRemaining(topic)).map(({ name }) => name),
    }
  }

  /** Gives the copy a store id of its own, so that the brokers of the source never use it. */
  async #commit(state: SourceState, backup: MetadataBackup): Promise<void> {
    const prefixes = new Set(
      backup.topics.map(placeOf).map((it) => remoteLogPrefix(it.id, it.root)),
    )
    for (const root of [logsRoot, backupsRoot]) {
      const prefixOf = (key: string) => key.slice(0, key.indexOf('/', root.length) + 1)
      await this.#destination.prune(root, (key) => prefixes.has(prefixOf(key)))
    }
    await this.#destination.overwrite(metadataKey, storedMetadataCodec.encode({ ...state, backup }))
    await this.#destination.commit({ ...state.marker, storeId: randomId(this.#ports.random) })
  }

  async #copySharedObjects(): Promise<void> {
    const keys = new Set((await listSharedObjects(this.#source)).map(({ key }) => key))
    await this.#copyObjects([...keys.difference(await this.#destination.keys(sharedRoot))])
    await this.#destination.prune(sharedRoot, (key) => keys.has(key))
  }

  async #copyTopics(topics: readonly BackupTopic[]): Promise<void> {
    const partitions = await forEach(topics, async (topic) => {
      const { id, root } = placeOf(topic)
      const listed = await listPartitions(this.#source, id, root)
      return listed.map((partition) => ({
        name: topicPartitionKey(topic.name, partition),
        objects: new PartitionObjects(this.#source, id, partition, root),
      }))
    })
    await forEach(partitions.flat(), ({ name, objects }) =>
      retryOnRace(() => this.#copyPartition(objects)).catch((error: unknown) => {
        throw withRemedy(error, `Repair ${name} or put back an intact copy, or select other topics`)
      }),
    )
  }

  /** Rejects with MISSING if the source has moved on from the manifest that this pass has read. */
  async #copyPartition(objects: PartitionObjects): Promise<void> {
    const { manifest } = (await objects.readManifest()) ?? {}
    if (manifest === undefined) return assertManifestNotLost(objects)
    const needed = manifest.isDeleted ? [] : await this.#copyExtents(objects, manifest)
    const manifestKey = objects.keyOf(manifestName)
    await this.#destination.overwrite(manifestKey, manifestCodec.encode(manifest))
    const keys = new Set([...needed, manifestKey])
    await this.#destination.prune(objects.keyOf(''), (key) => keys.has(key))
  }

  /** Resolves with the keys that `manifest` needs. The oldest expire first, so they go first. */
  async #copyExtents(objects: PartitionObjects, manifest: Manifest): Promise<string[]> {
    const extents = [...(await listedExtents(objects, manifest)).values()]
    const keys = extents.map(({ name }) => objects.keyOf(name))
    const present = await this.#destination.keys(objects.keyOf(''))
    const absent = new Set(await this.#copyObjects(keys.filter((key) => !present.has(key))))
    // An absent segment that the source still lists is lost. It stays in the copy's manifest, so
    // that a restore reports it. Any other was deleted meanwhile, and the pass starts over.
    for (const extent of extents.filter(({ name }) => absent.has(objects.keyOf(name))))
      if (!(await objects.isListed(extent))) throw objects.missing(extent.name)
    return keys
  }

  /** Resolves with the keys that the source does not have. */
  async #copyObjects(keys: readonly string[]): Promise<string[]> {
    const copy = async (key: string) => {
      const { bytes } = (await this.#source.get(key)) ?? {}
      if (bytes === undefined) return [key]
      const { length } = bytes
      await this.#destination.store.put(key, [bytes])
      const { objectCount, sizeBytes } = this.#progress
      this.#progress = { objectCount: objectCount + 1, sizeBytes: sizeBytes + length }
      this.#ports.onProgress?.(this.#progress)
      return []
    }
    return (await forEach(keys, (key) => this.#limit(() => copy(key)))).flat()
  }
}

function forEach<Item, Result>(items: readonly Item[], task: (item: Item) => Promise<Result>) {
  return mapConcurrently(items, maxConcurrentTasks, task, { stopsOnFailure: true })
}
