/**
 * Checks whether a service can continue in a partition after the cluster was restored.
 *
 * The service would lose records if the restored log ends before a mark, or lacks the commit of a
 * marked write. It would repeat records if the *tail*, the restored part beyond its marks, has
 * writes of its own.
 */
import { assert, max } from '@naru/base'
import { firstLeaderEpochOf, historyOf, kafkaErrors } from '@naru/model'
import {
  type BatchHeader,
  decodeMarker,
  isControl,
  isTransactional,
  recordsOf,
} from '@naru/records'
import type { StoredBatch } from '../consumer/range-reader.ts'
import { NaruError } from '../errors.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { batchesFrom, type Logs } from './logs.ts'
import type { Mark } from './marks.ts'

/**
 * Which records of a partition may be the service's own, which it must not write again:
 * - `none`: the service delivers at least once, so only a loss matters.
 * - `transactions`: all transactional records, and all without a producer id, because the backup of
 *   a compacted topic drops producer ids.
 * - A function: the records whose key it accepts, in a topic that several services share.
 */
export type OwnRecords = 'none' | 'transactions' | ((key: Buffer | null) => boolean)

/** A partition that is in a later history than all its marks. */
export interface RestoredPartition extends TopicPartition {
  readonly history: number
  /** At least one, and all of the same history. */
  readonly marks: readonly Mark[]
  readonly ownRecords: OwnRecords
}

/**
 * The transaction of the last record before a mark. The producer id is absent if that record is not
 * transactional, or is no longer in the log.
 */
interface MarkedTransaction {
  readonly producerId?: bigint
  readonly markerOffset?: bigint
  readonly isLost?: true
}

/**
 * Describes how the log contradicts the marks, if it does.
 *
 * @throws NaruError, which is retriable, while that depends on an open transaction.
 */
export async function compare(logs: Logs, log: RestoredPartition): Promise<string | undefined> {
  const { topic, partition, marks, ownRecords } = log
  const name = formatPartition(log)
  const starts = await logs.offsets({ topic, partitions: [partition] }, 'earliest')
  const start = starts.get(partition) as bigint
  /** Where a history ends in the log. If the log has no epoch that old, that is its start. */
  const endOfHistory = async (history: number) =>
    max(start, (await logs.epochEnd(log, firstLeaderEpochOf(history + 1) - 1)).endOffset)

  const furthest = furthestOf(marks)
  assert(
    marks.every(({ history }) => history === furthest.history && history < log.history),
    `The marks of ${name} must be of one history before ${log.history}`,
  )
  const restoredEnd = await endOfHistory(furthest.history)
  if (restoredEnd < furthest.offset) {
    const verb = furthest.kind === 'read' ? 'read' : 'written'
    return `${name} was ${verb} up to offset ${furthest.offset}, but restored only up to offset ${restoredEnd}`
  }
  const outputs = marks.filter(({ kind }) => kind !== 'read')
  if (outputs.length === 0) return undefined

  const { offset: markedEnd } = furthestOf(outputs)
  const unfinished: MarkedTransaction[] = []
  for (const mark of outputs.filter(({ kind }) => kind === 'written')) {
    const transaction = mark.offset > start ? await transactionOf(logs, mark) : {}
    if (transaction.isLost)
      return `${name} was written up to offset ${mark.offset}, but restored without the commit of offset ${mark.offset - 1n}`
    if ((transaction.markerOffset ?? mark.offset) >= markedEnd) unfinished.push(transaction)
  }
  if (ownRecords === 'none') return undefined
  const tail = { from: max(start, markedEnd), to: await endOfHistory(log.history - 1) }
  const extra = await firstUnmarked(logs, log, tail, unfinished)
  if (extra === undefined) return undefined
  return `${name} was written up to offset ${markedEnd} according to the positions, but restored with a later commit at offset ${extra}`
}

function furthestOf(marks: readonly Mark[]): Mark {
  return marks.reduce((a, b) => (b.offset > a.offset ? b : a))
}

/** Follows the last record before a mark to the marker that ends its transaction. */
async function transactionOf(logs: Logs, mark: Mark): Promise<MarkedTransaction> {
  const offset = mark.offset - 1n
  let marked: BatchHeader | undefined
  for await (const batch of batchesFrom(logs, { ...mark, offset })) {
    const { header } = batch
    const { producerId, baseOffset } = header
    if (marked === undefined) {
      if (baseOffset > offset) return {}
      // The log is from a copy that is older than the mark's history, and has another record here.
      if (historyOf(header.leaderEpoch) < mark.history) return { isLost: true }
      if (!isTransactional(header.attributes)) return {}
      marked = header
    } else if (producerId === marked.producerId) {
      if (isCommit(batch)) return { producerId, markerOffset: baseOffset }
      // An abort marker or a new producer epoch means that the transaction did not commit. Further
      // records of the same epoch are still part of it, such as those that store the marks.
      if (isControl(header.attributes) || header.producerEpoch !== marked.producerEpoch)
        return { isLost: true }
    }
  }
  if (marked === undefined) return {}
  throw openTransactionError(mark, offset)
}

/**
 * The offset of the first own record or commit marker in the tail that no mark accounts for. Such
 * a marker also reveals records below the marks, which a concurrent transaction has written.
 *
 * @param unfinished The marked transactions whose markers may be in the tail.
 */
async function firstUnmarked(
  logs: Logs,
  log: RestoredPartition,
  tail: { readonly from: bigint; readonly to: bigint },
  unfinished: readonly MarkedTransaction[],
): Promise<bigint | undefined> {
  const marked = new Set(unfinished.map(({ producerId }) => producerId))
  /** By producer id, the first own record of each open transaction. */
  const open = new Map<bigint, bigint>()
  for await (const batch of batchesFrom(logs, { ...log, offset: tail.from })) {
    const { baseOffset, producerId, attributes } = batch.header
    const isInTail = baseOffset < tail.to
    if (!isInTail && open.size === 0) return undefined
    if (isControl(attributes)) {
      const first = open.get(producerId)
      open.delete(producerId)
      if (!isCommit(batch)) continue
      if (first !== undefined) return first
      if (!isInTail || log.ownRecords !== 'transactions' || marked.has(producerId)) continue
      // If a marked record is no longer in the log, its producer is unknown, but its commit marker
      // may remain. One marker of an unknown producer is therefore accepted.
      if (!marked.delete(undefined)) return baseOffset
    } else if (isInTail && isOwn(batch, log.ownRecords)) {
      if (!isTransactional(attributes)) return baseOffset
      if (!open.has(producerId)) open.set(producerId, baseOffset)
    }
  }
  for (const first of open.values()) throw openTransactionError(log, first)
  return undefined
}

function isOwn({ bytes, header }: StoredBatch, ownRecords: OwnRecords): boolean {
  if (typeof ownRecords === 'function') return recordsOf(bytes).some(({ key }) => ownRecords(key))
  return isTransactional(header.attributes) || header.producerId === -1n
}

function isCommit({ bytes, header }: StoredBatch): boolean {
  return isControl(header.attributes) && decodeMarker(bytes, header)?.isCommit === true
}

function openTransactionError(at: TopicPartition, offset: bigint): NaruError {
  return new NaruError(
    'NARU_BROKER',
    `${formatPartition(at)} was restored with an open transaction at offset ${offset}. If it does not end, abort it with naru txn abort --partition`,
    { kafka: kafkaErrors.UNSTABLE_OFFSET_COMMIT },
  )
}
