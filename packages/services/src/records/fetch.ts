/** Reads many partitions at once. The answer waits until there are enough records, or until its time is over. */
import type { Clock } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { type KafkaError, kafkaErrors, type NodeId } from '@naru/model'
import type { PartitionLeader } from '@naru/partition'
import { endOffsetOf } from '@naru/records'
import type { PartitionHost } from '../partitions/partition-host.ts'
import {
  type ReadableReplica,
  type ReadPosition,
  readObstacle,
} from '../partitions/readable-replica.ts'
import { storageError } from '../storage-error.ts'
import type { FetchMemory } from './fetch-memory.ts'
import { hasRecords, readRecords } from './readable-records.ts'

export interface FetchPartition extends ReadPosition {
  /** Undefined when this broker does not have the partition: then `missing` is the error. */
  readonly host: PartitionHost | undefined
  readonly missing?: KafkaError
  readonly maxBytes: number
}

/** For clients that can read from followers (KIP-392). */
export interface FollowerReads {
  /** The follower to which the leader sends the client, if any. */
  nearest(leader: PartitionLeader, fetchOffset: bigint): NodeId | undefined
}

export interface FetchRequest {
  readonly partitions: readonly FetchPartition[]
  readonly maxWaitMs: number
  readonly minBytes: number
  readonly maxBytes: number
  readonly isReadCommitted: boolean
  /** Undefined for a client that reads from leaders only. */
  readonly followers?: FollowerReads | undefined
  /** Registers a callback for the end of the connection. */
  readonly onClose: (callback: () => void) => void
  readonly memory: FetchMemory
}

export interface FetchedPartition {
  readonly error: KafkaError
  readonly highWatermark: bigint
  readonly lastStableOffset: bigint
  readonly logStartOffset: bigint
  readonly records: Buffer
  readonly divergingEpoch: { epoch: number; endOffset: bigint } | null
  /** The client is to go on there. */
  readonly preferredReplica?: NodeId | undefined
}

const noRecords = Buffer.alloc(0)
/** Caps what is reserved for a first batch of unknown size. A larger one overdraws the pool. */
const maxFirstBatchBytes = 16 << 20

export interface FetchPorts {
  readonly clock: Clock
  readonly metadata: Pick<MetadataRuntime, 'isCurrent'>
}

export async function fetch(
  { clock, metadata }: FetchPorts,
  request: FetchRequest,
): Promise<FetchedPartition[]> {
  const deadline = clock.monotonic() + request.maxWaitMs
  // An answer cannot hold more than `maxBytes`.
  const minBytes = Math.min(request.minBytes, request.maxBytes)
  const waiter: { isOver: boolean; wake: (() => void) | undefined } = {
    isOver: false,
    wake: undefined,
  }
  request.onClose(() => {
    waiter.isOver = true
    request.memory.cancel()
    waiter.wake?.()
  })
  for (const { host } of request.partitions) if (host?.leader === undefined) await opened(host)
  let isCurrent = false
  for (;;) {
    const results: FetchedPartition[] = []
    let bytes = 0
    let isAnswer = false
    for (const partition of request.partitions) {
      const slicer = partition.host?.around.streamer.slicer
      if (slicer?.shouldYield()) await slicer.yield()
      const maxBytes = Math.min(partition.maxBytes, request.maxBytes - bytes)
      const limits = { maxBytes, atLeastOne: bytes === 0 }
      const result = await readPartition(partition, request, limits)
      if (hasRecords(result.records)) bytes += result.records.length
      isAnswer ||= !canWait(result)
      results.push(result)
    }
    if (!isCurrent && results.some(isOutOfRange)) {
      // A replaced leader that does not know it yet lacks the records of its successor. Some clients would start over at the log's start.
      isCurrent = await metadata.isCurrent()
      if (!isCurrent) return results.map((result) => (isOutOfRange(result) ? doubted : result))
      request.memory.release()
      continue
    }
    const remainingMs = deadline - clock.monotonic()
    const isEnough = bytes >= minBytes || results.length === 0
    if (isEnough || isAnswer || remainingMs <= 0 || waiter.isOver) return results
    // Waiting does not help where records were left out for lack of room.
    if (bytes > 0 && results.some((each, i) => isCutShort(each, request.partitions[i])))
      return results
    // A parked fetch holds no records.
    const highWatermarks = results.splice(0).map(({ highWatermark }) => highWatermark)
    request.memory.release()
    await advance(clock, request, highWatermarks, { remainingMs, waiter })
  }
}

function isOutOfRange({ error }: FetchedPartition): boolean {
  return error === kafkaErrors.OFFSET_OUT_OF_RANGE
}

/** Whether waiting may bring records. */
function canWait({ error, divergingEpoch, preferredReplica }: FetchedPartition): boolean {
  // A follower will soon know the new end. An error would send the client back and forth.
  const isEarly = error === kafkaErrors.OFFSET_NOT_AVAILABLE
  const hasFailed = error !== kafkaErrors.NONE && !isEarly
  return !hasFailed && divergingEpoch === null && preferredReplica === undefined
}

/** Whether the limits have left out records. Batches are whole, so limits are rarely met exactly. */
function isCutShort(
  { records, highWatermark }: FetchedPartition,
  partition: FetchPartition | undefined,
): boolean {
  const next = endOffsetOf(records) ?? partition?.fetchOffset ?? highWatermark
  return next < highWatermark
}

/** A log that cannot be loaded fails its partition, not the whole request. */
async function opened(host: PartitionHost | undefined): Promise<void> {
  try {
    await host?.open()
  } catch (error) {
    storageError(error)
  }
}

async function readPartition(
  partition: FetchPartition,
  request: FetchRequest,
  limits: { maxBytes: number; atLeastOne: boolean },
): Promise<FetchedPartition> {
  const { host, fetchOffset } = partition
  const { followers, memory } = request
  if (host === undefined) return failed(partition.missing ?? kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION)
  const replica = host.readable({ ofFollowers: followers !== undefined })
  if (!('isLeader' in replica)) return failed(replica)
  const { highWatermark } = replica
  const base = nothingOf(replica)
  const obstacle = readObstacle(replica, partition)
  if (obstacle?.kind === 'diverging') {
    const { epoch, endOffset } = obstacle
    return { ...base, divergingEpoch: { epoch, endOffset } }
  }
  if (obstacle?.error === kafkaErrors.OFFSET_NOT_AVAILABLE) {
    return { ...base, error: obstacle.error }
  }
  if (obstacle !== undefined) return failed(obstacle.error)
  if (host.leader !== undefined) {
    const preferredReplica = followers?.nearest(host.leader, fetchOffset)
    if (preferredReplica !== undefined) return { ...base, preferredReplica }
  }
  if (fetchOffset >= highWatermark || (limits.maxBytes <= 0 && !limits.atLeastOne)) return base
  const firstBatchBytes = Math.min(host.config.maxMessageBytes, maxFirstBatchBytes)
  if (!memory.tryAcquire(firstBatchBytes)) {
    // The replica may change during the wait.
    return (await memory.acquire(firstBatchBytes))
      ? readPartition(partition, request, limits)
      : base
  }
  const maxBytes = memory.extend(Math.max(1, limits.maxBytes))
  if (maxBytes === 0) return base
  try {
    const records = await readRecords(host.log, {
      offset: fetchOffset,
      maxBytes,
      upTo: highWatermark,
      atLeastOne: limits.atLeastOne,
      allocate: memory.allocate,
    })
    return { ...base, records }
  } catch (error) {
    return failed(host.failureOf(error))
  }
}

function nothingOf({
  highWatermark,
  lastStableOffset,
  logStartOffset,
}: ReadableReplica): FetchedPartition {
  const state = { highWatermark, lastStableOffset, logStartOffset }
  return { error: kafkaErrors.NONE, ...state, records: noRecords, divergingEpoch: null }
}

function failed(error: KafkaError): FetchedPartition {
  return {
    error,
    highWatermark: -1n,
    lastStableOffset: -1n,
    logStartOffset: -1n,
    records: noRecords,
    divergingEpoch: null,
  }
}

const doubted = failed(kafkaErrors.OFFSET_NOT_AVAILABLE)

/** Waits until a partition has new records, the time is over or the connection has ended. */
function advance(
  clock: Clock,
  request: FetchRequest,
  highWatermarks: readonly bigint[],
  { remainingMs, waiter }: { remainingMs: number; waiter: { wake: (() => void) | undefined } },
): Promise<void> {
  return new Promise((resolve) => {
    const stops: (() => void)[] = []
    const wake = () => {
      timer.cancel()
      for (const stop of stops.splice(0)) stop()
      waiter.wake = undefined
      resolve()
    }
    const timer = clock.setTimer(remainingMs, wake)
    waiter.wake = wake
    for (const [index, { host }] of request.partitions.entries()) {
      if (host === undefined) continue
      stops.push(host.watch(wake))
      // The partition may have changed while others were read.
      const replica = host.readable({ ofFollowers: request.followers !== undefined })
      const hasMoved = !('isLeader' in replica) || replica.highWatermark !== highWatermarks[index]
      if (hasMoved) queueMicrotask(wake)
    }
  })
}
