/**
 * Serves a consumer's fetch of several partitions. If fewer than `minBytes` are available, the
 * fetch *parks*: it waits until a replica changes or `maxWaitMs` expires, and then reads again.
 *
 * Old records of a tiered partition are only in its remote log. Reading them returns nothing at
 * first and starts a download, whose end wakes the fetch.
 */
import { type Clock, max, TimeSlicer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { isError, type KafkaError, kafkaErrors, type NodeId } from '@naru/model'
import type { PartitionLeader } from '@naru/partition'
import { endOffsetOf, type TransactionRange } from '@naru/records'
import type { LocalReplica } from '../partitions/local-replica.ts'
import {
  type ReadableReplica,
  type ReadPosition,
  validatePosition,
} from '../partitions/readable-replica.ts'
import type { RemoteClient } from '../partitions/remote-log.ts'
import { isRemoteOffset } from '../partitions/tiered-offsets.ts'
import { storageError } from '../storage-error.ts'
import type { FetchMemory } from './fetch-memory.ts'
import { hasRecords, readRecords, readStableRecords } from './readable-records.ts'
import { type ClientRead, readAvailableRecords } from './remote-records.ts'
import { ReplicaWatch } from './replica-watch.ts'
import { readUnlessStalled } from './stalled-reads.ts'

export interface FetchPartition extends ReadPosition {
  /**
   * Undefined if this broker cannot serve the partition, in which case `missing` holds the error.
   */
  readonly replica: LocalReplica | undefined
  readonly missing?: KafkaError | undefined
  readonly maxBytes: number
}

/** The rules for clients that can read from followers (KIP-392). */
export interface FollowerReads {
  /** The preferred read replica for the client, if any. */
  selectReadReplica(leader: PartitionLeader, fetchOffset: bigint): NodeId | undefined
}

export interface FetchRequest {
  readonly partitions: readonly FetchPartition[]
  readonly maxWaitMs: number
  readonly minBytes: number
  readonly maxBytes: number
  readonly isReadCommitted: boolean
  /** Undefined for a client that reads from leaders only. */
  readonly followers?: FollowerReads | undefined
  /** Registers a callback for connection close. */
  readonly onClose: (callback: () => void) => void
  readonly memory: FetchMemory
  /** By default, all fetches of the principal count as one client of the remote logs. */
  readonly client?: RemoteClient
}

export interface FetchedPartition {
  readonly error: KafkaError
  readonly highWatermark: bigint
  readonly lastStableOffset: bigint
  readonly logStartOffset: bigint
  readonly records: Buffer
  /** For read_committed: the transactions in `records` that the consumer must discard. */
  readonly abortedTransactions?: readonly TransactionRange[]
  readonly divergingEpoch: { epoch: number; endOffset: bigint } | null
  /** The replica that the client should fetch from instead. */
  readonly preferredReplica?: NodeId | undefined
  /**
   * Set while the records are awaited from the bucket, to the `version` of the partition's
   * `RemoteReader`. A change of that version means that the read is worth repeating.
   */
  readonly remoteVersion?: number | undefined
  /** Whether the read began in the remote log. */
  readonly isRemote?: boolean
}

const noRecords = Buffer.alloc(0)
/** Caps what is reserved for a first batch of unknown size. A larger one overdraws the pool. */
const maxFirstBatchBytes = 16 << 20
/** Exceeds the time after which a remote read fails. */
const maxRemoteWaitMs = 6_000

/** Two queues, so that consumers with records do not wait behind thousands of idle ones. */
export class FetchSlicers {
  readonly reads: TimeSlicer
  readonly timeouts: TimeSlicer

  constructor(clock: Clock) {
    this.reads = new TimeSlicer(clock)
    this.timeouts = new TimeSlicer(clock)
  }

  /** The slicer with which a fetch continues after it has waited on `watch`. */
  after(watch: ReplicaWatch): TimeSlicer {
    return watch.hasEnded ? this.reads : this.timeouts
  }
}

export interface FetchPorts {
  readonly clock: Clock
  readonly fetchSlicers: FetchSlicers
  readonly metadata: Pick<MetadataRuntime, 'isCurrent'>
}

export async function fetch(
  { clock, fetchSlicers, metadata }: FetchPorts,
  request: FetchRequest,
): Promise<FetchedPartition[]> {
  const deadline = clock.monotonic() + request.maxWaitMs
  // A response cannot exceed `maxBytes`.
  const minBytes = Math.min(request.minBytes, request.maxBytes)
  let isClosed = false
  let watch: ReplicaWatch | undefined
  request.onClose(() => {
    isClosed = true
    request.memory.cancel()
    watch?.end()
  })
  for (const { replica } of request.partitions)
    if (replica?.leader === undefined) await tryOpen(replica)
  let isCurrent = false
  let slicer = fetchSlicers.reads
  for (;;) {
    const results: FetchedPartition[] = []
    let bytes = 0
    let mustComplete = false
    for (const partition of request.partitions) {
      if (slicer.shouldYield()) await slicer.yield()
      const maxBytes = Math.min(partition.maxBytes, request.maxBytes - bytes)
      const limits = { maxBytes, minOneBatch: bytes === 0 }
      const read = readPartition(partition, request, limits)
      const result = read instanceof Promise ? await read : read
      if (hasRecords(result.records)) bytes += result.records.length
      mustComplete ||= !canWait(result)
      results.push(result)
    }
    if (!isCurrent && results.some(isOutOfRange)) {
      // A deposed leader is missing its successor's records, and a spurious OFFSET_OUT_OF_RANGE
      // would make clients reset their position. Confirm leadership first.
      isCurrent = await metadata.isCurrent()
      if (!isCurrent)
        return results.map((result) => (isOutOfRange(result) ? unconfirmedLeaderResult : result))
      request.memory.release()
      continue
    }
    // A client that reads once, without a long poll, would take an empty response for the end.
    const awaitsDownload = request.maxWaitMs === 0 && results.every(isDownloading)
    const remainingMs = deadline + (awaitsDownload ? maxRemoteWaitMs : 0) - clock.monotonic()
    const isSatisfied = bytes >= minBytes || results.length === 0
    if (isSatisfied || mustComplete || remainingMs <= 0 || isClosed)
      return recordReads(request, results)
    // Waiting does not help if the size limits already excluded records.
    if (bytes > 0 && results.some((result, i) => isSizeLimited(result, request, i)))
      return recordReads(request, results)
    // The records read so far are dropped, so that a parked fetch occupies no memory of the pool.
    watch = watchSince(request, results.splice(0))
    request.memory.release()
    await watch.wait(clock, remainingMs)
    slicer = fetchSlicers.after(watch)
    watch.end()
  }
}

/** Whether the consumer has read all that it may read of every partition. */
export function isCaughtUp(request: FetchRequest, results: readonly FetchedPartition[]): boolean {
  return results.every(
    (result, index) => request.partitions[index]?.fetchOffset === readableEnd(result, request),
  )
}

/** Counts the traffic, and tells the leaders' caches where the consumer will fetch next. */
function recordReads(request: FetchRequest, results: FetchedPartition[]): FetchedPartition[] {
  for (const [index, result] of results.entries()) {
    const nextOffset = endOffsetOf(result.records)
    if (nextOffset === undefined) continue
    const { replica, fetchOffset } = request.partitions[index] as FetchPartition
    replica?.deps.traffic?.onFetch(replica.topic, result.records.length)
    const isAtEnd = nextOffset >= readableEnd(result, request)
    replica?.leaderReplica?.recent.onConsumerRead(fetchOffset, nextOffset, isAtEnd)
  }
  return results
}

/**
 * A running consumer commits past a gap within seconds. Its committed offsets then look like those
 * of one that read the records just in time, so the failed fetch is the only evidence of the gap.
 */
function recordMiss(replica: LocalReplica, view: ReadableReplica, fetchOffset: bigint): void {
  // A consumer that has read everything may have committed the offset of a final transaction
  // marker.
  const mayBeFinalMarker = fetchOffset === view.highWatermark - 1n
  if (fetchOffset < view.logStartOffset && !mayBeFinalMarker)
    replica.missedOffset = max(replica.missedOffset, fetchOffset)
}

function isOutOfRange({ error }: FetchedPartition): boolean {
  return isError(error, kafkaErrors.OFFSET_OUT_OF_RANGE)
}

/** Whether waiting may yield records. */
function canWait(result: FetchedPartition): boolean {
  const { error, divergingEpoch, preferredReplica, remoteVersion } = result
  // Clients retry at once, so an outage of the bucket is reported at the end of the long poll.
  if (remoteVersion !== undefined) return true
  // The cache may evict remote batches during the wait, so even an empty one is sent at once.
  if (result.isRemote && result.records.length > 0) return false
  // The follower's high watermark will catch up soon. An error would bounce the client between
  // replicas.
  const isEarly = isError(error, kafkaErrors.OFFSET_NOT_AVAILABLE)
  const hasFailed = error !== kafkaErrors.NONE && !isEarly
  return !hasFailed && divergingEpoch === null && preferredReplica === undefined
}

function isDownloading({ error, remoteVersion }: FetchedPartition): boolean {
  return remoteVersion !== undefined && error === kafkaErrors.NONE
}

/** Whether a download has ended while other partitions were read. */
function hasRemoteNews(
  { partitions }: FetchRequest,
  results: readonly FetchedPartition[],
): boolean {
  for (let index = 0; index < results.length; index++) {
    const version = results[index]?.remoteVersion
    if (version !== undefined && version !== partitions[index]?.replica?.remoteLog?.reader.version)
      return true
  }
  return false
}

/**
 * Whether the size limits excluded records. Batches are never split, so limits are rarely met
 * exactly.
 */
function isSizeLimited(result: FetchedPartition, request: FetchRequest, index: number): boolean {
  const end = readableEnd(result, request)
  return (endOffsetOf(result.records) ?? request.partitions[index]?.fetchOffset ?? end) < end
}

function readableEnd(result: FetchedPartition, { isReadCommitted }: FetchRequest): bigint {
  return isReadCommitted ? result.lastStableOffset : result.highWatermark
}

/** A log that cannot be loaded fails its partition, not the whole request. */
async function tryOpen(replica: LocalReplica | undefined): Promise<void> {
  if (replica?.directory.disk.isStalled) return
  try {
    await replica?.directory.disk.unlessStalled(replica.open())
  } catch (error) {
    storageError(error)
  }
}

interface ReadLimits {
  readonly maxBytes: number
  readonly minOneBatch: boolean
}

/** Synchronous unless there are records to read, as for most partitions of most fetches. */
function readPartition(
  partition: FetchPartition,
  request: FetchRequest,
  limits: ReadLimits,
): FetchedPartition | Promise<FetchedPartition> {
  const { replica, fetchOffset } = partition
  const { followers } = request
  if (replica === undefined)
    return fetchError(partition.missing ?? kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION)
  const view = replica.readable({ allowFollower: followers !== undefined })
  if (isError(view)) return fetchError(view)
  const base = emptyResult(view)
  const divergence = validatePosition(view, partition)
  if (isError(divergence)) {
    if (isError(divergence, kafkaErrors.OFFSET_OUT_OF_RANGE)) recordMiss(replica, view, fetchOffset)
    const isEarly = isError(divergence, kafkaErrors.OFFSET_NOT_AVAILABLE)
    return isEarly ? { ...base, error: divergence } : fetchError(divergence)
  }
  if (divergence !== undefined) return { ...base, divergingEpoch: divergence }
  // Only the leader reads the remote log, so a fetch of a remote offset is not sent to a follower.
  if (replica.leader !== undefined && !isRemoteOffset(replica, fetchOffset)) {
    const preferredReplica = followers?.selectReadReplica(replica.leader, fetchOffset)
    if (preferredReplica !== undefined) return { ...base, preferredReplica }
  }
  if (fetchOffset >= readableEnd(base, request)) {
    replica.leaderReplica?.recent.onConsumerWaiting(fetchOffset)
    return base
  }
  if (limits.maxBytes <= 0 && !limits.minOneBatch) return base
  return readLog(partition, request, limits, { replica, base })
}

/** Adds the records to `base`, the result without them. */
async function readLog(
  partition: FetchPartition,
  request: FetchRequest,
  limits: ReadLimits,
  { replica, base }: { replica: LocalReplica; base: FetchedPartition },
): Promise<FetchedPartition> {
  const { fetchOffset } = partition
  const { memory } = request
  const firstBatchBytes = Math.min(replica.config.maxMessageBytes, maxFirstBatchBytes)
  if (!memory.tryAcquire(firstBatchBytes)) {
    // The replica may change during the wait.
    return (await memory.acquire(firstBatchBytes))
      ? readPartition(partition, request, limits)
      : base
  }
  const maxBytes = memory.extend(Math.max(1, limits.maxBytes))
  if (maxBytes === 0) return base
  try {
    const { log, state } = replica
    const source = replica.leaderReplica ?? log
    const read = {
      offset: fetchOffset,
      maxBytes,
      upTo: readableEnd(base, request),
      minOneBatch: limits.minOneBatch,
      allocate: memory.allocate,
    }
    if (isRemoteOffset(replica, fetchOffset)) {
      const { isReadCommitted } = request
      const remoteRead = { ...read, isReadCommitted, client: request.client ?? memory }
      return await readRemote(replica, base, remoteRead)
    }
    const result = await readUnlessStalled(replica, read, memory, async (bounds) =>
      request.isReadCommitted
        ? {
            ...base,
            ...(await readStableRecords(log, state.aborted, { ...read, ...bounds }, source)),
          }
        : { ...base, records: await readRecords(source, { ...read, ...bounds }) },
    )
    // A client that reads once, without a long poll, would take an empty response for the end.
    if (result === undefined)
      return request.maxWaitMs > 0 ? base : fetchError(kafkaErrors.KAFKA_STORAGE_ERROR)
    if (result.records.length > 0) return result
    // During the read, local retention may have deleted the records, or a removal the whole log.
    if (isRemoteOffset(replica, fetchOffset) || replica.isRemoved)
      return await readPartition(partition, request, limits)
    // A deletion makes records unreadable at once, but clients see the new start offset only when
    // it is durable. Until then, a client that reads once must retry, for the same reason as above.
    const isBeingDeleted = fetchOffset < log.logStartOffset
    if (!isBeingDeleted || request.maxWaitMs > 0) return result
    return { ...base, error: kafkaErrors.OFFSET_NOT_AVAILABLE }
  } catch (error) {
    return fetchError(replica.toClientError(error))
  }
}

async function readRemote(
  replica: LocalReplica,
  base: FetchedPartition,
  read: ClientRead,
): Promise<FetchedPartition> {
  const remoteVersion = replica.remoteLog?.reader.version
  const result = await readAvailableRecords(replica, read)
  if (result === undefined) return { ...base, remoteVersion }
  if (!isError(result)) return { ...base, ...result, isRemote: true }
  const isOutage = isError(result, kafkaErrors.KAFKA_STORAGE_ERROR)
  return isOutage ? { ...base, error: result, remoteVersion } : fetchError(result)
}

function emptyResult({
  highWatermark,
  lastStableOffset,
  logStartOffset,
}: ReadableReplica): FetchedPartition {
  return {
    error: kafkaErrors.NONE,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    records: noRecords,
    divergingEpoch: null,
  }
}

export function fetchError(error: KafkaError): FetchedPartition {
  return {
    error,
    highWatermark: -1n,
    lastStableOffset: -1n,
    logStartOffset: -1n,
    records: noRecords,
    divergingEpoch: null,
  }
}

const unconfirmedLeaderResult = fetchError(kafkaErrors.OFFSET_NOT_AVAILABLE)

/** Watches the partitions. Ends at once if one has changed while the others were read. */
function watchSince(request: FetchRequest, results: readonly FetchedPartition[]): ReplicaWatch {
  const watch = new ReplicaWatch(request.partitions)
  const allowFollower = request.followers !== undefined
  const hasChanged = request.partitions.some(({ replica }, index) => {
    const view = replica?.readable({ allowFollower })
    if (view === undefined) return false
    return isError(view) || view.highWatermark !== results[index]?.highWatermark
  })
  if (hasChanged || hasRemoteNews(request, results)) watch.end()
  return watch
}
