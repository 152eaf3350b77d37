export { BatchConsumer } from './batch-consumer.ts'
export type { ConsumedBatch, ConsumedRecord } from './consumed.ts'
export { type ConsumeOptions, consume, consumeBatches } from './consumer.ts'
export { PartitionConsumer, type PartitionConsumerOptions } from './partition-consumer.ts'
export type { FetchOptions } from './read-options.ts'
export {
  type FetchedRecords,
  type FetchFrom,
  type FetchLimits,
  fetchBatches,
  fetchOnce,
} from './single-fetch.ts'
