/**
 * Stateful stream processing with the names and semantics of Kafka Streams.
 *
 * Describe a computation with a {@link StreamsBuilder} or a {@link Topology}, test it with a {@link
 * TopologyTestDriver}, and run it with {@link KafkaStreams}. Timestamps are epoch milliseconds.
 *
 * @example
 * ```ts
 * import { KafkaStreams, StreamsBuilder } from '@naru/streams'
 *
 * const builder = new StreamsBuilder()
 * builder.stream('clicks').groupByKey().count().toStream().to('click-counts')
 * const bootstrap = 'localhost:9092,localhost:9093,localhost:9094'
 * const options = { applicationId: 'click-counter', bootstrap }
 * await new KafkaStreams(builder.build(), options).start()
 * ```
 *
 * @packageDocumentation
 */

export type { KGroupedStream, KGroupedTable, KStream, KTable } from './dsl/fluent.ts'
export type { GlobalKTable } from './dsl/global-table.ts'
export type {
  Aggregated,
  AsyncOptions,
  Consumed,
  ForeignKeyJoined,
  GlobalJoined,
  Grouped,
  JoinWindow,
  Materialized,
  Named,
  Processed,
  Produced,
  Repartitioned,
  StreamJoined,
  Suppressed,
  TableJoined,
  WindowOptions,
} from './dsl/options.ts'
export { StreamsBuilder } from './dsl/streams-builder.ts'
export type { ProcessingStage, RecordPosition } from './errors.ts'
export {
  ProcessingError,
  StateStoreError,
  StoreUnavailableError,
  TopologyError,
} from './errors.ts'
export { KafkaStreams, type StreamsEvents, type StreamsState } from './kafka-streams.ts'
export type {
  DroppedRecord,
  IdleOptions,
  InputStatus,
  LateRecord,
  ProcessingOptions,
  TaskMetrics,
  UpstreamApplication,
} from './processor/ports.ts'
export type { DistributedStore, QueryOptions } from './queries/distributed-store.ts'
export type { QueryServerOptions } from './queries/query-server.ts'
export type { StreamsOptions } from './runtime/config.ts'
export type { RestoreProgress } from './runtime/local-state.ts'
export type { TaskStatus } from './runtime/local-task.ts'
export type { Stall } from './runtime/recoveries.ts'
export { type ApplicationReset, type ResetOptions, resetApplication } from './runtime/reset.ts'
export type { SilentSource } from './runtime/silent-sources.ts'
export { countSerde } from './state/codec.ts'
export type {
  KeyValueStore,
  SessionStore,
  StoreIterator,
  WindowStore,
} from './state/processor-stores.ts'
export type {
  SessionStoreOptions,
  StorageOptions,
  StoreDefinition,
  StoreOptions,
  WindowStoreOptions,
} from './state/store-definition.ts'
export { stores } from './state/store-definition.ts'
export type { StoreView } from './state/store-view.ts'
export type { StoreEntry, Timestamped } from './state/typed-store.ts'
export type {
  TestDriverOptions,
  TestInputTopic,
  TestOutputTopic,
  TestRecord,
} from './test-driver.ts'
export { TopologyTestDriver } from './test-driver.ts'
export type { SinkOptions, SourceOptions, StreamPartitioner } from './topology/graph.ts'
export type {
  Processor,
  ProcessorContext,
  ProcessorSupplier,
  Schedule,
  StreamRecord,
} from './topology/processor-api.ts'
export { type ProcessorOptions, Topology } from './topology/topology.ts'
export { type Window, type Windowed, windowedSerdes } from './windowed.ts'
