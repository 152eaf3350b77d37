/** Batches retained per producer: the maximum that a client may have in flight. */
export const retainedBatches = 5

export interface AppendedBatch {
  readonly baseSequence: number
  readonly lastSequence: number
  readonly baseOffset: bigint
  readonly lastOffset: bigint
  readonly timestamp: bigint
}

export interface ProducerEntry {
  readonly producerId: bigint
  readonly epoch: number
  /** Oldest first. Empty after a new epoch until its first batch. */
  readonly batches: readonly AppendedBatch[]
  /** Maximum record timestamp of the latest batch. */
  readonly lastTimestamp: bigint
  /** The coordinator epoch of the latest marker, or -1. */
  readonly coordinatorEpoch: number
  /** Undefined unless the producer has an open transaction in this partition. */
  readonly transactionFirstOffset: bigint | undefined
}
