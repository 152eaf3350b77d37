import type { Transaction, TransactionState } from './transaction.ts'

/** What ListTransactions needs of an id. */
export type TransactionListing = Pick<
  Transaction,
  'transactionalId' | 'producerId' | 'state' | 'startTimestampMs'
>

/** A listing as JSON, without its id. */
export type StoredListing = readonly [
  producerId: string,
  state: TransactionState,
  startTimestampMs: number,
]

export function toStoredListing(listing: TransactionListing): StoredListing {
  return [String(listing.producerId), listing.state, listing.startTimestampMs]
}

export function toListing(transactionalId: string, stored: StoredListing): TransactionListing {
  const [producerId, state, startTimestampMs] = stored
  return { transactionalId, producerId: BigInt(producerId), state, startTimestampMs }
}
