/**
 * Counts the foreign records of a rollback, which Naru lacks.
 *
 * The mirror notes each gap between its own batches that its commit marker does not explain. A gap
 * may also hold aborted records or an open transaction, so it is read only once it is below the
 * last stable offset.
 */
import { type Client, formatPartition, type TopicPartition } from '@naru/client'
import { targetEndOf } from '../copy/offset-runs.ts'
import type { MirroredPartition } from '../copy/strategy.ts'
import { committedIn, offsetOf } from '../logs.ts'
import type { WorkerContext } from '../mirror.ts'
import { checkpointOf, type ForeignRecords, forkOf } from '../store.ts'

/** Counting stops here, which bounds the cost of a producer that has stayed on Kafka. */
export const maxForeignRecords = 10_000
/** The gaps are stored in the partition's checkpoint, which must fit in one record. */
const maxGaps = 1000
const isolationLevel = 'read_committed'

export const noForeignRecords: ForeignRecords = { count: 0, first: -1, last: -1, gaps: [] }

export function withGap(foreign: ForeignRecords, from: number, to: number): ForeignRecords {
  return from < to && foreign.count < maxForeignRecords
    ? { ...foreign, gaps: [...foreign.gaps, [from, to]] }
    : foreign
}

/** Replaces the stable gaps by the count of their records. */
export async function countGaps(
  kafka: Client,
  at: TopicPartition,
  foreign: ForeignRecords,
): Promise<ForeignRecords> {
  if (foreign.gaps.length === 0) return foreign
  const stableEnd = await offsetOf(kafka, at, 'latest', isolationLevel)
  const gaps = foreign.gaps.filter(([, to]) => to > stableEnd)
  if (gaps.length > maxGaps) {
    throw new Error(
      `Target partition ${formatPartition(at)} is blocked by an open transaction at offset ${stableEnd}`,
    )
  }
  let { count, first, last } = foreign
  for (const gap of foreign.gaps.filter(([, to]) => to <= stableEnd)) {
    for await (const { offset } of committedIn(kafka, at, gap)) {
      last = Number(offset)
      if (count++ === 0) first = last
      if (count >= maxForeignRecords) return { count, first, last, gaps: [] }
    }
  }
  return { count, first, last, gaps }
}

/**
 * Includes the records between the last copy and `stableEnd`, unless applications have returned to
 * Kafka. Makes no request for a partition that only the copy has written.
 */
export async function foreignRecordsOf(
  { target, store }: WorkerContext,
  { link, partition, stableEnd }: MirroredPartition & { readonly stableEnd: bigint },
  signal: AbortSignal,
): Promise<ForeignRecords> {
  const uncounted = () => {
    const { runs = [], foreign = noForeignRecords } = checkpointOf(store, link, partition) ?? {}
    const end = targetEndOf(runs, forkOf(link, partition)?.target)
    const markers = runs.length > 0 ? 1 : 0
    const hasTail = !link.isPromoted && stableEnd > end + markers
    return hasTail ? withGap(foreign, end, Number(stableEnd)) : foreign
  }
  // The last records may be the mirror's own, whose checkpoint this worker has yet to read.
  if (uncounted().gaps.length > 0) await store.state.awaitTransactions(signal)
  return countGaps(target.withSignal(signal), { topic: link.topic, partition }, uncounted())
}

export function describeForeignRecords(at: TopicPartition, { count, first, last }: ForeignRecords) {
  const records =
    count >= maxForeignRecords
      ? `at least ${count} records from offset ${first} on`
      : count === 1
        ? `1 record at offset ${first}`
        : `${count} records between offsets ${first} and ${last}`
  return `Other producers have written ${records} to ${formatPartition(at)} on Kafka, which Naru lacks`
}
