/** The state of one transactional id. Immutable: every transition is a new record in the log. */

/** The transaction states, in the order of their ids in the log. */
export const transactionStates = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
] as const
export type TransactionState = (typeof transactionStates)[number]

export interface ProducerIdAndEpoch {
  readonly producerId: bigint
  readonly producerEpoch: number
}

/** Partition indexes by topic name. */
export type PartitionSet = ReadonlyMap<string, ReadonlySet<number>>

export interface Transaction extends ProducerIdAndEpoch {
  readonly transactionalId: string
  readonly state: TransactionState
  readonly partitions: PartitionSet
  /** The epoch before a bump that the producer may not have seen yet, or -1. */
  readonly lastProducerEpoch: number
  /** The id before the epochs were last exhausted, or -1. */
  readonly previousProducerId: bigint
  /** The id that replaces an exhausted one once the markers are written, or -1. */
  readonly nextProducerId: bigint
  /** 2 if the transaction ends with an epoch bump (KIP-890), otherwise 0. */
  readonly transactionVersion: number
  readonly timeoutMs: number
  /** Wall-clock time, or -1 before the producer's first transaction. */
  readonly startTimestampMs: number
  readonly updateTimestampMs: number
}

export const noProducer: ProducerIdAndEpoch = { producerId: -1n, producerEpoch: -1 }
export const noPartitions: PartitionSet = new Map()
/** The last epoch given to a producer. The one after it is reserved for fencing that producer. */
export const maxProducerEpoch = 0x7ffe

/** Whether the outcome is decided, but markers may be missing. */
export function isPrepared({ state }: Transaction): boolean {
  return state === 'PrepareCommit' || state === 'PrepareAbort'
}

/** Whether the transaction has begun, and its markers are not all written. */
export function isOpen(transaction: Transaction): boolean {
  return transaction.state === 'Ongoing' || isPrepared(transaction)
}

/** The state once all markers are written. The identity for a transaction that is not prepared. */
export function completed(transaction: Transaction): Transaction {
  if (!isPrepared(transaction)) return transaction
  const { state, nextProducerId } = transaction
  return {
    ...(nextProducerId < 0n ? transaction : withProducerId(transaction, nextProducerId)),
    state: state === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort',
    partitions: noPartitions,
  }
}

export function withProducerId(transaction: Transaction, producerId: bigint): Transaction {
  const previousProducerId = transaction.producerId
  return { ...transaction, producerId, producerEpoch: 0, previousProducerId, nextProducerId: -1n }
}

/** Decides the outcome with an epoch bump, so that the markers fence late writes. */
export function preparedWithBump(
  transaction: Transaction,
  state: 'PrepareCommit' | 'PrepareAbort',
): Transaction {
  const lastProducerEpoch = transaction.producerEpoch
  return {
    ...transaction,
    state,
    producerEpoch: lastProducerEpoch + 1,
    lastProducerEpoch,
    transactionVersion: 2,
  }
}

/**
 * Exhausts the epochs of a transaction that is not prepared, and aborts it if it is ongoing. That
 * fences every instance of the producer, and gives the next one a new id.
 */
export function retired(transaction: Transaction): Transaction {
  const isOngoing = transaction.state === 'Ongoing'
  return {
    ...(isOngoing ? preparedWithBump(transaction, 'PrepareAbort') : transaction),
    producerEpoch: maxProducerEpoch + 1,
    lastProducerEpoch: -1,
  }
}

/** An estimate of the memory that a transaction occupies. */
export function sizeOf(transaction: Transaction | undefined): number {
  if (transaction === undefined) return 0
  let bytes = 320 + 2 * transaction.transactionalId.length
  for (const [topic, { size }] of transaction.partitions) bytes += 256 + topic.length + 32 * size
  return bytes
}
