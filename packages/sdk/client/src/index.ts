/**
 * A client for Naru and Apache Kafka: producers, consumers, queues and an admin API.
 *
 * Start with {@link connect}, which returns a {@link Client}. Failed calls reject with a {@link
 * NaruError}. Offsets and record timestamps are bigints.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await client.producer().send({ topic: 'greetings', value: 'hello' })
 * for await (const record of client.consume('greetings', { from: 'earliest', untilEnd: true })) {
 *   console.log(record.offset, String(record.value))
 * }
 * ```
 *
 * @packageDocumentation
 */

export type {
  AccessRequest,
  Acl,
  AclFilter,
  AclOperation,
  BrokerDemotion,
  ClientQuota,
  QuotaEntity,
} from '@naru/model'
export type { AccessDecision, AclAdmin } from './admin/acl-admin.ts'
export type { Admin, TopicConfigEntry } from './admin/admin.ts'
export type { ClusterAdmin, FeatureUpdate, VoterKey } from './admin/cluster-admin.ts'
export type {
  ChangedTopicDefault,
  RestoreConflict,
  RestoredPartition,
  RestoreOptions,
  RestoreReport,
} from './admin/cluster-restore.ts'
export type {
  BrokerView,
  ClusterView,
  Endpoint,
  FeatureView,
  LogDirectoryView,
  QuorumReplica,
  QuorumView,
} from './admin/cluster-views.ts'
export type { ConfigAdmin, ConfigResource, ConfigView } from './admin/config-admin.ts'
export type { CreateTopicOptions, TopicSize } from './admin/create-topic.ts'
export type { EndOffset } from './admin/end-offsets.ts'
export type { GroupAdmin, PartitionLag } from './admin/group-admin.ts'
export type { GroupListing, GroupMemberView, GroupView } from './admin/group-views.ts'
export type {
  DrainOptions,
  LogDirectoryAdmin,
  ReplicaMove,
} from './admin/log-directory-admin.ts'
export type { OffsetReset, TopicSelection } from './admin/offset-reset.ts'
export type { PartitionAdmin } from './admin/partition-admin.ts'
export type {
  LastElection,
  LastIsrChange,
  PartitionExplanation,
  ReplicaExplanation,
} from './admin/partition-explanation.ts'
export type { PartitionProgress } from './admin/partition-progress.ts'
export type { QueueAdmin, QueuePartition, QueueView } from './admin/queue-admin.ts'
export type { QueueDepth } from './admin/queue-depth.ts'
export type { QuotaAdmin } from './admin/quota-admin.ts'
export type { ReassignmentView } from './admin/reassignments.ts'
export type {
  PartitionDeletion,
  RecordDeletion,
  RecordDeletionRequest,
} from './admin/record-deletion.ts'
export type {
  DeletedTopic,
  DeletedTopics,
  OffsetRange,
  PartitionStorage,
  StorageAdmin,
  StorageRepair,
  StorageStatus,
  StorageVerification,
  StoreRequests,
} from './admin/storage-admin.ts'
export type {
  ProducerView,
  TransactionAdmin,
  TransactionFilter,
  TransactionListing,
  TransactionView,
} from './admin/transaction-admin.ts'
export type { PasswordOptions, UserAdmin, UserView } from './admin/user-admin.ts'
export type { Client } from './client.ts'
export type { ConnectOptions } from './connect.ts'
export { connect } from './connect.ts'
export type { PartitionPosition } from './consumer/assignment.ts'
export {
  type BatchRecord,
  type ConsumedBatch,
  type ConsumedRecord,
  DeserializationError,
} from './consumer/consumed.ts'
export type { ConsumeOptions } from './consumer/consumer.ts'
export { type Gap, GapError, type GapKind, type OpenTransaction } from './consumer/gap.ts'
export type {
  PartitionConsumer,
  PartitionConsumerOptions,
  PartitionStart,
  PollOptions,
} from './consumer/partition-consumer.ts'
export type { Deserializers, FetchOptions, ResetOptions } from './consumer/read-options.ts'
export type { FetchedRecords, FetchFrom, FetchLimits } from './consumer/single-fetch.ts'
export type {
  DeadLetterOptions,
  FailedJob,
  FailedJobs,
  FailedJobsOptions,
  RedriveOptions,
  RedriveResult,
} from './dead-letters/options.ts'
export type { Acks } from './encoded-batch.ts'
export type { NaruErrorCode } from './errors.ts'
export { NaruError } from './errors.ts'
export type { ClusterEvent } from './events/cluster-events.ts'
export type { EventsRequest } from './events/event-watch.ts'
export type { ConsumerGroupMetadata } from './group-metadata.ts'
export type { AssignorName, Subscriber } from './groups/assignors.ts'
export type { CommittedOffset, OffsetToCommit } from './groups/committed-offsets.ts'
export type { GroupConsumer } from './groups/group-consumer.ts'
export type { AssignedPartition, GroupConsumerOptions } from './groups/group-member.ts'
export type { GroupMembership, GroupMembershipOptions } from './groups/group-membership.ts'
export type {
  AssignedGeneration,
  Generation,
  GroupProtocol,
  JoinedGroup,
  JoinedMember,
} from './groups/group-protocol.ts'
export type {
  GroupBatch,
  GroupRecord,
  ProcessOptions,
  SubscribeOptions,
  Topics,
} from './groups/group-record.ts'
export type {
  GroupAssignment,
  MemberAssignment,
  PartitionAssignor,
} from './groups/partition-assignor.ts'
export type { Transformer, TransformOptions } from './groups/transform.ts'
export type { BackgroundTask, ClientEvent } from './instrumentation.ts'
export type { IsolationLevel, Position } from './offsets.ts'
export type { PartitionOutcome, PartitionView, TopicPartition } from './partition-views.ts'
export { formatPartition } from './partition-views.ts'
export { type Partitioner, partitionForKey } from './producer/partitioner.ts'
export type { Producer } from './producer/producer.ts'
export type { ProducerOptions } from './producer/producer-options.ts'
export type { ProducerRecord, RecordContent, RecordMetadata } from './producer/producer-record.ts'
export type { ProducerIdentity } from './producer/producer-session.ts'
export type { RecordSink } from './producer/record-intake.ts'
export type { Transaction } from './producer/transaction.ts'
export { TransactionError } from './producer/transaction-error.ts'
export type { TransactionOffset } from './producer/transaction-requests.ts'
export type { Queue } from './queues/queue.ts'
export {
  type QueueContext,
  type QueueOptions,
  type QueueProcessOptions,
  type QueueRecord,
  type QueueRecordOf,
  RejectError,
  RetryError,
} from './queues/queue-options.ts'
export type { CloseOptions } from './resources.ts'
export { secureFetch } from './security/secure-fetch.ts'
export type { SaslOptions, SecurityOptions, SslOptions } from './security/security-options.ts'
export { securityOptions } from './security/security-properties.ts'
export type { Deserializer, Serde, SerdeContext, Serializer, SyncSerde } from './serde.ts'
export { serdes } from './serde.ts'
export { isUnderReplicated, replicationFactorOf, type TopicView } from './topic-view.ts'
export type {
  Delivered,
  DeliveredFrom,
  KeyOf,
  TypedRecord,
  ValueOf,
} from './typed/typed-records.ts'
export {
  type AnySerde,
  defineTopic,
  type InputOf,
  type OutputOf,
  type SerdeOf,
  type TopicDefinition,
  type TypedTopic,
} from './typed/typed-topic.ts'
export { type TypedSerde, ValidationError, validatedJson } from './typed/validated-serde.ts'
