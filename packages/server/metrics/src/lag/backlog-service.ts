/** The leader's side of the backlog operation. */
import { type Clock, max, type TimeSlicer } from '@naru/base'
import { isError } from '@naru/model'
import { batchesOf, isControl, readBatchHeader } from '@naru/records'
import {
  isRemoteOffset,
  type LocalReplica,
  logStartOffsetOf,
  type Partitions,
  readBatchesAt,
  storageError,
} from '@naru/replicas'
import {
  type BacklogQuery,
  type BoundedBacklog,
  noRecords,
  noTimestamp,
  unknown,
} from './backlog-protocol.ts'

/** Per request. Timestamps beyond these limits are `unknown`, and the coordinator asks again. */
const readLimits = { timeMs: 200, bytes: 16 << 20 }
/** Covers a run of markers. A larger first batch is read whole. */
const readBytes = 4_096
/** What a read of the remote log may download. */
const remoteReadBytes = 1 << 20

export interface BacklogServiceOptions {
  readonly partitions: Pick<Partitions, 'getTrustedLeader' | 'topicName'>
  readonly clock: Pick<Clock, 'monotonic' | 'setTimer'>
  readonly slicer: TimeSlicer
}

interface Budget {
  readonly deadlineMs: number
  bytes: number
}

/** The high watermark of a led partition. Only an unreplicated log stays unloaded. */
export function committedEnd({ leader, log }: LocalReplica): bigint {
  return leader?.highWatermark ?? log.logEndOffset
}

export class BacklogService {
  readonly #options: BacklogServiceOptions

  constructor(options: BacklogServiceOptions) {
    this.#options = options
  }

  /** Returns the backlog of each query, in order. */
  async describe(queries: readonly BacklogQuery[]): Promise<BoundedBacklog[]> {
    const { partitions, clock, slicer } = this.#options
    const budget = { deadlineMs: clock.monotonic() + readLimits.timeMs, bytes: readLimits.bytes }
    const backlogs: BoundedBacklog[] = []
    for (const { topicId, partition, offset } of queries) {
      if (slicer.shouldYield()) await slicer.yield()
      const replica = partitions.getTrustedLeader(partitions.topicName(topicId) ?? '', partition)
      if (isError(replica)) {
        backlogs.push({ highWatermark: unknown, timestamp: unknown, logStartOffset: unknown })
        continue
      }
      const highWatermark = committedEnd(replica)
      const timestamp =
        offset < 0n ? unknown : await this.#firstTimestamp(replica, offset, highWatermark, budget)
      backlogs.push({ highWatermark, timestamp, logStartOffset: logStartOffsetOf(replica) })
    }
    return backlogs
  }

  /** Skips markers: consumers commit the offset before a final one, and have nothing to read. */
  async #firstTimestamp(replica: LocalReplica, from: bigint, upTo: bigint, budget: Budget) {
    let offset = max(from, logStartOffsetOf(replica))
    try {
      while (offset < upTo) {
        if (budget.bytes <= 0 || this.#options.clock.monotonic() > budget.deadlineMs) return unknown
        await replica.open()
        const isRemote = isRemoteOffset(replica, offset)
        const read = readBatchesAt(replica, {
          offset,
          upTo,
          maxBytes: readBytes,
          minOneBatch: true,
        })
        if (isRemote) budget.bytes -= remoteReadBytes
        const bytes = await (isRemote ? this.#withinBudget(read, budget) : read)
        if (bytes === undefined || isError(bytes) || bytes.length === 0) return unknown
        budget.bytes -= bytes.length
        for (const batch of batchesOf(bytes)) {
          const { attributes, recordCount, maxTimestamp, lastOffset } = readBatchHeader(batch)
          if (recordCount > 0 && !isControl(attributes))
            return maxTimestamp < 0n ? noTimestamp : maxTimestamp
          offset = lastOffset + 1n
        }
      }
      return noRecords
    } catch (error) {
      storageError(error)
      return unknown
    }
  }

  /** Leaves half of the remaining time to other partitions. A later request finds the download. */
  #withinBudget<T>(read: Promise<T>, { deadlineMs }: Budget): Promise<T | undefined> {
    const { clock } = this.#options
    const timeout = Promise.withResolvers<undefined>()
    const delayMs = Math.max(0, deadlineMs - clock.monotonic()) / 2
    const timer = clock.setTimer(delayMs, () => timeout.resolve(undefined))
    return Promise.race([read, timeout.promise]).finally(() => timer.cancel())
  }
}
