/**
 * Checks every change of the bucket, and remembers what its manifests have listed. The numbered
 * rules are in docs/internals/TIERED-STORAGE.md.
 */
import { max } from '@naru/base'
import type { ObjectChange, SimulatedObjectStore } from '@naru/fakes'
import { remoteLogIdOf, type TopicImage } from '@naru/metadata'
import { batchesOf, isControl, isTransactional, readBatchHeader } from '@naru/records'
import { type Extent, isPage, type Manifest, manifestCodec, pageCodec } from '@naru/remote-log'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { CommittedLog } from '../replication/committed-log.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { checkMerge } from './merge-audit.ts'
import { retains } from './retained-topics.ts'
import { runsIn, type SharedRun, storedEndOffset } from './stored-runs.ts'

const keyPattern = /^(logs\/([^/]+)\/(\d+)\/)(.+)$/

/** Why records of a topic may disappear without a DeleteRecords request. */
export type Expiry = 'retention' | 'disabled'

interface Location {
  readonly prefix: string
  readonly topic: string
  readonly committed: CommittedLog
  /** False once the topic is deleted or no longer tiered. */
  readonly isLive: boolean
}

export class BucketOracle {
  readonly coverage: string[] = []
  readonly #cluster: ReplicationCluster
  readonly #store: SimulatedObjectStore
  readonly #expiryOf: (topic: string) => Expiry | undefined
  /** By remote log id. */
  readonly #topics = new Map<string, TopicImage>()
  /** By prefix. */
  readonly #manifests = new Map<string, Manifest>()
  /** By prefix. */
  readonly #sharedEnds = new Map<string, bigint>()
  readonly #checkedSegments = new Set<string>()
  #violation: unknown

  constructor(
    cluster: ReplicationCluster,
    store: SimulatedObjectStore,
    expiryOf: (topic: string) => Expiry | undefined,
  ) {
    this.#cluster = cluster
    this.#expiryOf = expiryOf
    this.#store = store
    store.onChange = (change) => {
      try {
        this.#onChange(change)
        this.coverage.push(...checkMerge(store, change), ...kindOf(change))
      } catch (error) {
        this.#violation ??= error
      }
    }
  }

  /** Throws the first violation. */
  check(): void {
    if (this.#violation !== undefined) throw this.#violation
    const { image } = this.#cluster.committedMetadata
    for (const topic of image.topics.values()) {
      const id = remoteLogIdOf(image, topic.topicId)
      if (id !== undefined) this.#topics.set(id, topic)
    }
  }

  manifestAt(prefix: string): Manifest | undefined {
    return this.#manifests.get(prefix)
  }

  /** The keys that the manifest at `prefix` needs, including its own. */
  neededKeys(prefix: string): Set<string> {
    const manifest = this.#manifests.get(prefix)
    const extents = manifest ? [...manifest.extents, ...this.#segments(prefix, manifest)] : []
    return new Set([`${prefix}manifest`, ...extents.map(({ name }) => prefix + name)])
  }

  #onChange({ key, before, after }: ObjectChange): void {
    this.check()
    for (const run of runsIn(key, after)) this.#onRun(key, run)
    if (after === undefined) for (const run of runsIn(key, before)) this.#checkKept(run)
    const [, prefix = '', id = '', partition, name] = keyPattern.exec(key) ?? []
    const topic = this.#topics.get(id)
    if (topic === undefined) return
    const { committedMetadata, invariants } = this.#cluster
    const isLive = remoteLogIdOf(committedMetadata.image, topic.topicId) === id
    if (after === undefined) {
      const isKept = isLive || retains(committedMetadata.image, id)
      const isNeeded = isKept && this.neededKeys(prefix).has(key)
      checkInvariant(!isNeeded, 'an object is deleted only when no manifest needs it', () => key)
      if (name === 'manifest') this.#manifests.delete(prefix)
    } else if (name === 'manifest') {
      const committed = invariants.committedOf(topic.topicId, Number(partition))
      this.#onManifest(
        { prefix, topic: topic.name, committed, isLive },
        manifestCodec.decode(after),
      )
      this.#checkKept({ id, prefix })
    } else checkInvariant(before?.equals(after) ?? true, 'objects are immutable', () => key)
  }

  #onRun(key: string, run: SharedRun): void {
    const { committedMetadata, invariants, dataOptions } = this.#cluster
    const { topicId = '' } = this.#topics.get(run.id) ?? {}
    const manifest = this.#manifests.get(run.prefix)
    if (remoteLogIdOf(committedMetadata.image, topicId) !== run.id || !manifest) return
    const committed = invariants.committedOf(topicId, run.partition)
    checkStable(committed, run)
    for (const batch of dataOptions.revokesCommits ? [] : batchesOf(run.batches))
      committed.checkConsumed(key, batch, readBatchHeader(batch).baseOffset)
    // The successor of a deposed leader may have looked for runs already.
    const state = committedMetadata.image.topicsById.get(topicId)?.partitions[run.partition]
    if (state?.leaderEpoch !== run.leaderEpoch) return
    committed.sharedBefore = max(committed.sharedBefore, run.endOffset)
    this.#sharedEnds.set(run.prefix, run.endOffset)
    this.#checkKept(run)
  }

  /** Rules S1, S3 and S4: a restore would reach the end of the last run of a current leader. */
  #checkKept({ id, prefix }: Pick<SharedRun, 'id' | 'prefix'>): void {
    const { topicId = '' } = this.#topics.get(id) ?? {}
    const manifest = this.#manifests.get(prefix)
    const { image } = this.#cluster.committedMetadata
    const isKept = remoteLogIdOf(image, topicId) === id || retains(image, id)
    if (!isKept || manifest === undefined) return
    const [endOffset, expected = 0n] = [
      storedEndOffset(this.#store, prefix, manifest),
      this.#sharedEnds.get(prefix),
    ]
    checkInvariant(
      endOffset >= expected,
      'the store keeps the records of a run',
      () => `${prefix} reaches ${endOffset}, expected >= ${expected}`,
    )
  }

  #onManifest(location: Location, manifest: Manifest): void {
    const { prefix, topic, committed, isLive } = location
    const previous = this.#manifests.get(prefix)
    this.#manifests.set(prefix, manifest)
    const fields = ['sequence', 'leaderEpoch', 'startOffset', 'endOffset'] as const
    const lowered = fields.find((field) => previous && manifest[field] < previous[field])
    checkInvariant(
      lowered === undefined,
      'a manifest only advances',
      () => `${lowered} of ${prefix}`,
    )
    committed.uploadedBefore = max(committed.uploadedBefore, manifest.endOffset)
    const expiry = this.#expiryOf(topic)
    if (expiry !== undefined) {
      const offset = expiry === 'retention' ? manifest.startOffset : manifest.endOffset
      committed.deletedBefore = max(committed.deletedBefore, offset)
    }
    // A leader that has not yet seen the deletion may start another manifest after the purge.
    if (!isLive) return
    committed.checkStartOffset(`manifest at ${prefix}`, manifest.startOffset)
    checkStable(committed, manifest)
    let offset = manifest.startOffset
    for (const segment of this.#segments(prefix, manifest)) {
      const isNext = max(segment.baseOffset, manifest.startOffset) === offset
      checkInvariant(isNext, 'remote segments are contiguous', () => prefix + segment.name)
      offset = segment.endOffset
      this.#checkSegment(location, segment)
    }
    checkInvariant(offset === manifest.endOffset, 'a manifest ends with a segment', () => prefix)
  }

  #checkSegment({ prefix, committed }: Location, segment: Extent): void {
    const key = prefix + segment.name
    const bytes = this.#read(key)
    if (this.#checkedSegments.has(key) || this.#cluster.dataOptions.revokesCommits) return
    this.#checkedSegments.add(key)
    let offset = segment.baseOffset
    for (const batch of batchesOf(bytes.subarray(0, Number(segment.sizeBytes)))) {
      const { baseOffset, lastOffset } = readBatchHeader(batch)
      committed.checkConsumed(key, batch, baseOffset)
      if (baseOffset <= offset) offset = lastOffset + 1n
    }
    checkInvariant(offset === segment.endOffset, 'a segment has all its batches', () => key)
  }

  /** The retained segments of a manifest, including those in pages. */
  #segments(prefix: string, { extents, startOffset }: Manifest): Extent[] {
    return extents
      .flatMap((extent) =>
        isPage(extent) ? pageCodec.decode(this.#read(prefix + extent.name)).extents : [extent],
      )
      .filter(({ endOffset }) => endOffset > startOffset)
  }

  #read(key: string): Buffer {
    const bytes = this.#store.read(key)
    checkInvariant(bytes !== undefined, 'every listed object exists', () => key)
    return bytes as Buffer
  }
}

/** Rule T3: the transaction of every uploaded batch has a committed marker. */
function checkStable(committed: CommittedLog, { endOffset }: Pick<Manifest, 'endOffset'>): void {
  const open = new Set<bigint>()
  for (const { bytes, baseOffset } of committed.batches) {
    const { attributes, producerId } = readBatchHeader(bytes)
    const isUploaded = baseOffset < endOffset && baseOffset >= committed.deletedBefore
    if (isControl(attributes)) open.delete(producerId)
    else if (isUploaded && isTransactional(attributes)) open.add(producerId)
  }
  const detail = () => `${committed.name} below ${endOffset}: producers ${[...open]}`
  checkInvariant(open.size === 0, 'no open transaction is uploaded', detail)
}

/** The kind of object that a write has added, for the coverage. */
function kindOf({ key, after }: ObjectChange): string[] {
  const kinds = { '.segment': 'segment', '.page': 'page', '.runs': 'shared object' }
  const isAdded = after !== undefined && !key.startsWith('backups/')
  return Object.entries(kinds).flatMap(([end, kind]) => (isAdded && key.endsWith(end) ? kind : []))
}
