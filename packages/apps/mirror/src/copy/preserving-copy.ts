/**
 * Copies whole batches, including transaction markers, to the same offsets on the target. No
 * progress is stored: copying resumes at the target's log end, and the broker rejects an append
 * that starts elsewhere. append-planner.ts explains orphans.
 */

import { assert, max, min } from '@naru/base'
import type { Client, ProducerView, TopicPartition } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { recordsOf } from '@naru/records'
import { DivergenceError } from '../errors.ts'
import { batchAt, batchesIn, isSameRecord, lastBatchIn, offsetOf, type Range } from '../logs.ts'
import type { WorkerContext } from '../mirror.ts'
import { AppendPlanner } from './append-planner.ts'
import {
  type CopyStrategy,
  initialOffsetOf,
  type MirroredPartition,
  type PartitionCopy,
} from './strategy.ts'

/** The other partitions of the mirror wait while an append is retried. */
const appendRetryMs = 2000

export class PreservingCopy implements CopyStrategy {
  readonly isolationLevel = 'read_uncommitted'
  readonly #target: Client

  constructor({ target }: WorkerContext) {
    this.#target = target
  }

  async resume(
    { link, partition }: MirroredPartition,
    source: Client,
    sourceStart: bigint,
  ): Promise<PartitionCopy> {
    const target = this.#target
    const { topic } = link
    const at = { topic, partition }
    const start = await offsetOf(target, at, 'earliest')
    const end = await offsetOf(target, at, 'latest')
    const copied = { from: max(start, sourceStart), to: end }
    const leaderEpoch = copied.from < end ? await compareLastBatch(source, target, at, copied) : -1
    const planner = new AppendPlanner(end, await this.#orphans(source, at, sourceStart, end))
    if (end < sourceStart) {
      // The log start offset may be inside a batch.
      const { baseOffset = sourceStart } = (await batchAt(source, at, sourceStart))?.header ?? {}
      await this.#append(at, planner.skipTo(baseOffset))
    }
    const position = end === 0n ? initialOffsetOf({ link, partition }) : end
    return {
      offset: max(end, sourceStart),
      leaderEpoch,
      skippedOffsets: max(0n, sourceStart - position),
      isEmpty: end === 0n,
      write: async (fetched) => {
        for (const { bytes, nextOffset } of fetched) {
          await this.#append(at, planner.copy(bytes))
          // If the plan fell short, the next append would cover the missing records with a gap.
          assert(
            planner.endOffset >= nextOffset,
            `The copy of ${topic}-${partition} must reach the fetched offset ${nextOffset}, got ${planner.endOffset}`,
          )
        }
      },
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {}

  async #append(at: TopicPartition, appends: Iterable<Buffer>): Promise<void> {
    for (const batches of appends)
      await this.#target
        .withSignal(AbortSignal.timeout(appendRetryMs))
        [batchApi].writeMirrored(at, batches)
  }

  /** The open transactions of the target, of which the source has no records below `end`. */
  async #orphans(
    source: Client,
    at: TopicPartition,
    sourceStart: bigint,
    end: bigint,
  ): Promise<ProducerView[]> {
    const orphans: ProducerView[] = []
    for (const producer of await this.#target.admin.transactions.describeProducers(at)) {
      const { producerId, transactionStartOffset: first } = producer
      if (first === undefined) continue
      const range = { from: max(first, sourceStart), to: end }
      if (await hasRecordsOf(producerId, source, at, range)) continue
      await this.#requireRemoved(producerId, source, at, range)
      orphans.push(producer)
    }
    return orphans
  }

  /**
   * Checks that the source has really removed an orphan's records. A compacted topic that was
   * restored from a backup still has them, but without their producer id. Aborting the orphan would
   * then hide committed records in the copy.
   */
  async #requireRemoved(producerId: bigint, source: Client, at: TopicPartition, range: Range) {
    for await (const { header } of batchesIn(this.#target, at, range)) {
      const offset = max(header.baseOffset, range.from)
      if (header.producerId !== producerId || !(await batchAt(source, at, offset))) continue
      throw new DivergenceError(
        `The source was restored without the transaction that is open in the copy at offset ${offset}`,
      )
    }
  }
}

/**
 * Detects a source that was truncated and has grown again, since the target does not store the
 * source's leader epochs. Returns the source's epoch at that batch, or -1.
 */
async function compareLastBatch(
  source: Client,
  target: Client,
  at: TopicPartition,
  { from, to: end }: Range,
): Promise<number> {
  if ((await offsetOf(source, at, 'latest')) < end) return -1
  // Compaction may have removed the last records, and the backup of a compacted topic its markers.
  const original = await lastBatchIn(source, at, { from, to: end })
  if (original === undefined) return -1
  const { baseOffset, lastOffset, leaderEpoch } = original.header
  const offset = min(lastOffset, end - 1n)
  const copy = await batchAt(target, at, offset)
  const copied = new Map(copy && recordsOf(copy.bytes).map((record) => [record.offset, record]))
  const isSame =
    lastOffset < end &&
    baseOffset === (copy?.header.baseOffset ?? baseOffset) &&
    recordsOf(original.bytes).every((record) =>
      isSameRecord(record, copied.get(record.offset) ?? record),
    )
  if (isSame) return offset === end - 1n ? leaderEpoch : -1
  throw new DivergenceError(
    `The source was truncated: its batch at offset ${offset} differs from the copy`,
  )
}

async function hasRecordsOf(
  producerId: bigint,
  client: Client,
  at: TopicPartition,
  range: Range,
): Promise<boolean> {
  for await (const { header } of batchesIn(client, at, range))
    if (header.producerId === producerId) return true
  return false
}
