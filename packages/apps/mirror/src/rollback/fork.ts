/**
 * Finds where the rollback of a migration must start to copy a partition back to Apache Kafka.
 *
 * A migration copies Kafka's log to Naru at the same offsets. The promotion ends the copying and
 * makes the topic writable. It aborts open transactions, and appends a *producer reset marker*, a
 * control record that separates the copied records from those written on Naru. The fork's `source`
 * is the first offset on Naru to copy back, and its `target` is the offset on Kafka at which the
 * common records end.
 *
 * Invariant: `source` is after `target`, because the promotion's markers lie between them. The
 * exception is a partition that was empty at the promotion: it has no marker, and both are 0.
 *
 * For example, this log has the fork `{ source: 4, target: 2 }`:
 *
 *     offset   0        1        2       3       4
 *     Naru     copied   copied   abort   reset   written on Naru
 *
 * Starting before offset 2 would duplicate records on Kafka, and starting after 4 would lose some.
 */
import { assert, max, min } from '@naru/base'
import { decodeMarker, isControl, producerResetMarker } from '@naru/records'
import type { Batch, Range } from '../logs.ts'
import type { Fork } from '../store.ts'

export interface PromotedLog {
  /** The offsets that Naru retains. */
  readonly retained: Range
  /** The end offset that the promotion has stored. Undefined if it ran without a worker. */
  readonly storedEnd: bigint | undefined
  readonly kafkaEnd: bigint
  batchesIn(range: Range): AsyncIterable<Batch>
}

/** Rejects if the log should have a reset marker but has none, as after a restore. */
export async function findFork(log: PromotedLog): Promise<Fork> {
  const { source, target } = await searchLog(log)
  assert(
    source > target || (source === 0 && target === 0),
    `A rollback must start after the common records end at ${target}, got ${source}`,
  )
  return { source, target }
}

/**
 * Searches for the producer reset marker. The stored end is only a lower bound of the fork, because
 * a forced promotion stores it while batches still arrive. A rollback from there would append those
 * batches to the log that they came from.
 */
async function searchLog(log: PromotedLog): Promise<Fork> {
  const { retained, storedEnd, kafkaEnd } = log
  const from = max(storedEnd ?? 0n, retained.from)
  const mayBeDeleted = retained.from > (storedEnd ?? 0n)
  // A promotion writes no marker to a partition that has never had a record.
  const mayLackMarker = mayBeDeleted || (storedEnd ?? kafkaEnd) === 0n
  /** The latest consecutive abort markers. A promotion writes some just before its reset marker. */
  let aborts: Range | undefined
  for await (const { bytes, header } of log.batchesIn({ from, to: retained.to })) {
    const { baseOffset, producerId, attributes } = header
    const firstMarker = aborts?.to === baseOffset ? aborts.from : baseOffset
    if (producerId === producerResetMarker.producerId)
      return { source: Number(baseOffset + 1n), target: Number(firstMarker) }
    if (isControl(attributes) && !decodeMarker(bytes, header)?.isCommit)
      aborts = { from: firstMarker, to: baseOffset + 1n }
    else if (mayLackMarker && baseOffset >= kafkaEnd) break
  }
  if (!mayLackMarker) throw new Error(`The log has no promotion marker from offset ${from} on`)
  // Retention has deleted the marker, or there never was one. Either way, all remaining records
  // were written on Naru.
  const target = Number(storedEnd ?? min(kafkaEnd, max(0n, retained.from - 1n)))
  return { source: target === 0 ? 0 : target + 1, target }
}
