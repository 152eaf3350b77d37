import { type KafkaError, kafkaErrors } from '@naru/model'
import type { BatchHeader, ProducerIdAndEpoch, TransactionMarker } from '@naru/records'

/** One verification. Compared by identity. */
type VerificationGuard = ProducerIdAndEpoch

const maxFirstBatches = 256

/**
 * A leader's in-flight checks that the partition belongs to a producer's transaction (KIP-890). The
 * transaction may end during the check, and a write after its marker would never be completed.
 */
export class Verifications {
  readonly #guards = new Map<bigint, Set<VerificationGuard>>()
  /** The lowest sequence that each unknown producer has attempted, oldest producer first. */
  readonly #firstBatches = new Map<bigint, Pick<BatchHeader, 'producerEpoch' | 'baseSequence'>>()

  begin({ producerId, producerEpoch }: ProducerIdAndEpoch): VerificationGuard {
    const guard = { producerId, producerEpoch }
    this.#guards.set(producerId, (this.#guards.get(producerId) ?? new Set()).add(guard))
    return guard
  }

  isValid(guard: VerificationGuard): boolean {
    return this.#guards.get(guard.producerId)?.has(guard) ?? false
  }

  end(guard: VerificationGuard): void {
    const guards = this.#guards.get(guard.producerId)
    guards?.delete(guard)
    if (guards?.size === 0) this.#guards.delete(guard.producerId)
  }

  onMarker({ producerId, producerEpoch, transactionVersion }: TransactionMarker): void {
    this.#firstBatches.delete(producerId)
    for (const guard of this.#guards.get(producerId) ?? []) {
      // In version 2, a marker carries the epoch of the next transaction.
      const isNext = transactionVersion >= 2 && guard.producerEpoch >= producerEpoch
      if (!isNext) this.end(guard)
    }
  }

  /**
   * Validates a batch of an unknown producer. Any sequence may be its first, but a pipelined batch
   * must not overtake one whose verification failed and that will be retried.
   */
  checkFirstBatch({
    producerId,
    producerEpoch,
    baseSequence,
  }: BatchHeader): KafkaError | undefined {
    const batches = this.#firstBatches
    const first = batches.get(producerId)
    if (first?.producerEpoch === producerEpoch && baseSequence > first.baseSequence) {
      return kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER.withMessage(
        `Out of order sequence for producer ${producerId}: expected ${first.baseSequence}, got ${baseSequence}`,
      )
    }
    if (producerEpoch >= (first?.producerEpoch ?? 0))
      batches.set(producerId, { producerEpoch, baseSequence })
    if (batches.size > maxFirstBatches) batches.delete(batches.keys().next().value as bigint)
    return undefined
  }
}
