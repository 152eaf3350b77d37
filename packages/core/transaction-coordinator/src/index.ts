export { type StoredListing, type TransactionListing, toListing } from './listing.ts'
export { type TransactionRecord, transactionRecordCodec } from './record-codec.ts'
export {
  noProducer,
  type ProducerIdAndEpoch,
  type Transaction,
  transactionStates,
} from './transaction.ts'
export { TransactionCoordinator, type TransactionSettings } from './transaction-coordinator.ts'
export type {
  AddPartitionsRequest,
  EndTransactionRequest,
  InitProducerRequest,
  ProducerRequest,
} from './transitions.ts'
