export interface AppendedBatch {
  readonly baseSequence: number
  readonly lastSequence: number
  readonly baseOffset: bigint
  readonly lastOffset: bigint
  readonly timestamp: bigint
}

export interface ProducerEntry {
  readonly producerId: bigint
  epoch: number
  /** Oldest first. Empty after a new epoch until its first batch. */
  batches: AppendedBatch[]
  /** Maximum record timestamp of the latest batch. */
  lastTimestamp: bigint
  /** The coordinator epoch of the latest marker, or -1. */
  coordinatorEpoch: number
  /** Undefined unless the producer has an open transaction in this partition. */
  transactionFirstOffset: bigint | undefined
}
