/** Finds the *fork* of a promoted partition: where its log on Naru departs from that on Kafka. */
import { max, min } from '@naru/base'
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

/**
 * Searches for the producer reset marker, which separates copied from local records. The stored end
 * is only a lower bound, because a forced promotion stores it while batches still arrive. Starting
 * there would append those batches to the log that they came from.
 */
export async function findFork(log: PromotedLog): Promise<Fork> {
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
  // Without a marker, all remaining records are local.
  const target = Number(storedEnd ?? min(kafkaEnd, max(0n, retained.from - 1n)))
  return { source: target === 0 ? 0 : target + 1, target }
}
