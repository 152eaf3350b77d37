/** The acknowledged records of producers, checked against the committed log. */
import { readBatchHeader, recordsOf } from '@naru/records'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { CommittedLog } from './committed-log.ts'

export interface Acknowledgement {
  readonly producer: number
  /** The sequence number of the first record. */
  readonly first: number
  readonly count: number
  readonly baseOffset: bigint
}

interface RecordId {
  readonly producer: number
  readonly sequence: number
}

export class RecordOracle {
  readonly #committedOf: (topicId: string, partition: number) => CommittedLog
  /** The ids of the idempotent producers, which retry until acknowledged. */
  readonly idempotent = new Set<number>()
  readonly #timedOut = new Set<string>()
  acknowledgedCount = 0

  constructor(committedOf: (topicId: string, partition: number) => CommittedLog) {
    this.#committedOf = committedOf
  }

  /** Checks that an acknowledged batch is committed at the offset returned to the producer. */
  recordAck(topicId: string, partition: number, ack: Acknowledgement): void {
    const { producer, first, count, baseOffset } = ack
    this.acknowledgedCount += count
    const committed = this.#committedOf(topicId, partition)
    const batch = committed.batches.findLast((entry) => entry.baseOffset === baseOffset)
    const detail = () =>
      `${producer}: ${first} to ${first + count} of ${topicId}-${partition} at ${baseOffset}, committed ${committed.endOffset}`
    checkInvariant(batch !== undefined, 'acknowledged records are committed', detail)
    const stored = batch === undefined ? [] : [...recordIdsIn(batch.bytes)]
    const isSame =
      stored.length === count &&
      stored.every(
        (entry, index) => entry.producer === producer && entry.sequence === first + index,
      )
    checkInvariant(isSame, 'acknowledged records match the records sent', detail)
  }

  /** Tracks timed-out non-idempotent records, which may still be appended, even out of order. */
  recordTimeout(producer: number, { first, count }: { first: number; count: number }): void {
    for (let index = 0; index < count; index++) this.#timedOut.add(`${producer}:${first + index}`)
  }

  /**
   * Checks that each record appears once, in producer order. As an exception, a replica that reset
   * its log has no producer state for deleted records and may accept them again.
   */
  check(committed: CommittedLog): void {
    const next = new Map<number, number>()
    const deleted = new Set<string>()
    for (const { bytes, baseOffset } of committed.batches) {
      for (const { producer, sequence } of recordIdsIn(bytes)) {
        const expected = next.get(producer) ?? 0
        const mayRepeat = sequence < expected && deleted.has(`${producer}:${sequence}`)
        if (baseOffset < committed.deletedBefore) deleted.add(`${producer}:${sequence}`)
        const isValid = this.idempotent.has(producer)
          ? sequence === expected || mayRepeat
          : sequence >= expected || this.#timedOut.has(`${producer}:${sequence}`)
        checkInvariant(
          isValid,
          'records are neither duplicated nor reordered',
          () =>
            `producer ${producer} in ${committed.name}: got sequence ${sequence}, expected ${expected}`,
        )
        next.set(producer, sequence + 1)
      }
    }
  }
}

function* recordIdsIn(bytes: Buffer): Generator<RecordId> {
  for (const { value } of recordsOf(bytes, readBatchHeader(bytes))) {
    const [producer, sequence] = String(value).split(':')
    yield { producer: Number(producer), sequence: Number(sequence) }
  }
}
