/** For Naru's own packages. Not part of the public API: any release may change it. */

export { compress } from '@naru/records'
export { awaitPartitions } from '../admin/added-partitions.ts'
export { forceDeleteTopic } from '../admin/force-delete-topic.ts'
export { checkUnprotected } from '../admin/protection.ts'
export type { BatchApi } from '../batch-api.ts'
export { batchApi } from '../batch-api-key.ts'
export { asError, type BulkOptions, type Result } from '../bulk/dispatcher.ts'
export { Client } from '../client.ts'
export { Cluster } from '../cluster.ts'
export { createClient, parseAddresses, resolveOptions } from '../connect.ts'
export { clientSoftware } from '../connection/connection.ts'
export { formatAddress } from '../connection/diagnosis.ts'
export type { SaslMechanism } from '../connection/sasl-session.ts'
export { type Cursor, isReadable } from '../consumer/assignment.ts'
export type {
  BatchConsumer,
  BatchPoll,
  DecodedRecords,
  FetchedBatches,
} from '../consumer/batch-consumer.ts'
export { readBatches, readPages, type StoredBatch } from '../consumer/range-reader.ts'
export { type Budgeted, type ReadBudget, unlimitedBudget } from '../consumer/read-budget.ts'
export { startOf } from '../consumer/start-rule.ts'
export {
  isReadOutage,
  type TopicReader,
  type TopicReaderOptions,
} from '../consumer/topic-reader.ts'
export { runOf, unwrapRuns, wrapRun } from '../consumer/wrapped-runs.ts'
export type { LocalAppend } from '../encoded-batch.ts'
export { logErrors, stderrLog, textErrorLog } from '../error-log.ts'
export { brokerError, checkErrorCode } from '../errors.ts'
export { assignors } from '../groups/assignors.ts'
export type { GroupSession, Reservation } from '../groups/group-session.ts'
export { GroupStart } from '../groups/group-start.ts'
export type { MemberHost } from '../groups/membership.ts'
export { TopicWatch } from '../groups/topic-watch.ts'
export { HistoryChangedError, HistoryGuard } from '../history/history-guard.ts'
export {
  decodeMarks,
  encodeMarks,
  type LogOffset,
  type Mark,
  marksField,
  marksIn,
} from '../history/marks.ts'
export { byPartition, byTopic } from '../partition-views.ts'
export type { WriteOptions } from '../producer/accumulator.ts'
export { buildBatch } from '../producer/build-batch.ts'
export { IdempotencyKey, type KeyedBatch } from '../producer/idempotency-key.ts'
export { partitionForRange } from '../producer/partitioner.ts'
export { ProduceRequests } from '../producer/produce-requests.ts'
export { mapRecordErrors } from '../producer/record-errors.ts'
export { WaitGroup } from '../producer/wait-group.ts'
export type { AcquiredBatch } from '../queues/acquired-batch.ts'
export type { AcknowledgeType, Outcome, RecordIdentity } from '../queues/record-lock.ts'
export { ShareConsumer, type ShareConsumerOptions } from '../queues/share-consumer.ts'
export type { AcquiredRecord } from '../queues/share-record.ts'
export { Security } from '../security/security.ts'
export { isSecurityProperty } from '../security/security-properties.ts'
export {
  clientTracing,
  flushSpans,
  runInSpan,
  type Span,
  type TraceContext,
  type Tracer,
  type Tracing,
  traceSend,
  withoutActiveSpan,
} from '../tracing/index.ts'
export { ForwardingClient } from './forwarding-client.ts'
