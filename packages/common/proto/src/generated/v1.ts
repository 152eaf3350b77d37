// Generated from proto/ by `npm run docs`. Do not edit.
import type * as google from './google.ts'

export interface Acknowledge {
  readonly type: AcknowledgeType
  readonly deliveryIds: readonly string[]
  readonly error: string
  readonly retryAtMs?: string | undefined
  readonly creditRecords: number
}

export interface AcknowledgeFailure {
  readonly deliveryId: string
  readonly reason: string
  readonly message: string
  readonly isOutcomeUnknown: boolean
}

export type AcknowledgeType =
  | 'ACKNOWLEDGE_TYPE_UNSPECIFIED'
  | 'ACKNOWLEDGE_TYPE_ACCEPT'
  | 'ACKNOWLEDGE_TYPE_RELEASE'
  | 'ACKNOWLEDGE_TYPE_REJECT'

export interface Acknowledged {
  readonly confirmedIds: readonly string[]
  readonly failures: readonly AcknowledgeFailure[]
}

export type Acks =
  | 'ACKS_UNSPECIFIED'
  | 'ACKS_ALL'
  | 'ACKS_LEADER'

export interface Assigned {
  readonly partitions: readonly PartitionOffset[]
}

export interface AutoCommitted {
  readonly offsets: readonly PartitionOffset[]
}

export interface Broker {
  readonly nodeId: number
  readonly rack: string
  readonly isFenced: boolean
  readonly grpcAddress: string
  readonly kafkaListeners: readonly KafkaListener[]
}

export interface Commit {
}

export interface CommitOffsetsRequest {
  readonly group: string
  readonly offsets: readonly PartitionOffset[]
}

export interface CommitOffsetsResponse {
}

export interface Committed {
}

export type Compression =
  | 'COMPRESSION_UNSPECIFIED'
  | 'COMPRESSION_NONE'
  | 'COMPRESSION_GZIP'
  | 'COMPRESSION_SNAPPY'
  | 'COMPRESSION_LZ4'
  | 'COMPRESSION_ZSTD'

export interface ConnectRequest {
  readonly data: Buffer
}

export interface ConnectResponse {
  readonly data: Buffer
}

export interface ConsumeRequest {
  readonly start?: ConsumeStart | undefined
  readonly processed?: Processed | undefined
  readonly commit?: Commit | undefined
  readonly pause?: Pause | undefined
  readonly resume?: Resume | undefined
  readonly seek?: Seek | undefined
  readonly released?: Released | undefined
  readonly idle?: Idle | undefined
}

export interface ConsumeResponse {
  readonly assigned?: Assigned | undefined
  readonly batch?: ConsumedBatch | undefined
  readonly revoking?: Revoking | undefined
  readonly revoked?: Revoked | undefined
  readonly committed?: Committed | undefined
  readonly idle?: Idle | undefined
  readonly gap?: Gap | undefined
  readonly openTransaction?: OpenTransaction | undefined
  readonly autoCommitted?: AutoCommitted | undefined
}

export interface ConsumeStart {
  readonly group: string
  readonly topics: readonly string[]
  readonly autoOffsetReset?: Position | null | undefined
  readonly creditRecords: number
  readonly instanceId: string
  readonly rack: string
  readonly isolationLevel: IsolationLevel
  readonly processingTimeout?: google.Duration | null | undefined
  readonly manualCommit: boolean
  readonly memberId: string
  readonly recordFormat: RecordFormat
}

export interface ConsumedBatch {
  readonly topic: string
  readonly partition: number
  readonly records: readonly Record[]
  readonly member?: MemberEpoch | null | undefined
  readonly origin: string
  readonly isWindowFull: boolean
  readonly packed?: PackedRecords | null | undefined
}

export interface CursorUpdate {
  readonly index: number
  readonly item: string
}

export interface DeleteGroupOffsetsRequest {
  readonly group: string
  readonly partitions: readonly TopicPartition[]
}

export interface DeleteGroupOffsetsResponse {
}

export interface DeleteGroupRequest {
  readonly group: string
  readonly validateOnly: boolean
}

export interface DeleteGroupResponse {
}

export interface Deliveries {
  readonly deliveries: readonly Delivery[]
}

export interface Delivery {
  readonly id: string
  readonly topic: string
  readonly partition: number
  readonly deliveryCount: number
  readonly record?: Record | null | undefined
  readonly recordId: string
}

export interface Drain {
}

export interface Drained {
}

export interface Earliest {
}

export interface FetchRequest {
  readonly topic: string
  readonly partition: number
  readonly offset: string
  readonly maxBytes: number
  readonly maxWait?: google.Duration | null | undefined
  readonly isolationLevel: IsolationLevel
  readonly recordFormat: RecordFormat
}

export interface FetchResponse {
  readonly records: readonly Record[]
  readonly nextOffset: string
  readonly highWatermark: string
  readonly logStartOffset: string
  readonly lastStableOffset: string
  readonly packed?: PackedRecords | null | undefined
}

export interface Gap {
  readonly topic: string
  readonly partition: number
  readonly kind: GapKind
  readonly offset: string
  readonly nextOffset: string
}

export type GapKind =
  | 'GAP_KIND_UNSPECIFIED'
  | 'GAP_KIND_DELETED'
  | 'GAP_KIND_TRUNCATED'
  | 'GAP_KIND_RECREATED'

export interface GetClusterRequest {
}

export interface GetClusterResponse {
  readonly clusterId: string
  readonly nodeId: number
  readonly controllerId?: number | undefined
  readonly brokers: readonly Broker[]
  readonly maxMessageBytes: number
}

export interface GetGroupOffsetsRequest {
  readonly group: string
}

export interface GetGroupOffsetsResponse {
  readonly offsets: readonly GroupOffset[]
}

export interface GetGroupRequest {
  readonly group: string
}

export interface GetGroupResponse {
  readonly group: string
  readonly type: GroupType
  readonly state: string
  readonly assignor: string
  readonly coordinatorId: number
  readonly members: readonly GroupMember[]
}

export interface GetTopicRequest {
  readonly name: string
}

export interface GetTopicResponse {
  readonly topic?: Topic | null | undefined
}

export interface GroupMember {
  readonly memberId: string
  readonly instanceId: string
  readonly clientId: string
  readonly host: string
  readonly partitions: readonly TopicPartition[]
  readonly topics: readonly string[]
}

export interface GroupOffset {
  readonly topic: string
  readonly partition: number
  readonly offset?: string | undefined
  readonly endOffset?: string | undefined
  readonly lag?: string | undefined
  readonly deleted?: string | undefined
}

export interface GroupSummary {
  readonly group: string
  readonly type: GroupType
  readonly state: string
}

export type GroupType =
  | 'GROUP_TYPE_UNSPECIFIED'
  | 'GROUP_TYPE_CLASSIC'
  | 'GROUP_TYPE_CONSUMER'
  | 'GROUP_TYPE_SHARE'

export interface Header {
  readonly name: string
  readonly value?: Buffer | undefined
}

export interface Idle {
}

export type IsolationLevel =
  | 'ISOLATION_LEVEL_UNSPECIFIED'
  | 'ISOLATION_LEVEL_READ_UNCOMMITTED'
  | 'ISOLATION_LEVEL_READ_COMMITTED'

export interface KafkaListener {
  readonly name: string
  readonly address: string
}

export interface Latest {
}

export interface ListGroupsRequest {
  readonly pageSize: number
  readonly pageToken: string
}

export interface ListGroupsResponse {
  readonly groups: readonly GroupSummary[]
  readonly nextPageToken: string
}

export interface ListOffsetsRequest {
  readonly topic: string
  readonly partitions: readonly number[]
  readonly position?: Position | null | undefined
  readonly isolationLevel: IsolationLevel
}

export interface ListOffsetsResponse {
  readonly offsets: readonly PartitionOffset[]
}

export interface ListTopicsRequest {
  readonly pageSize: number
  readonly pageToken: string
  readonly prefix: string
  readonly includeInternal: boolean
}

export interface ListTopicsResponse {
  readonly topics: readonly Topic[]
  readonly nextPageToken: string
}

export interface LocatePartitionsRequest {
  readonly topics: readonly string[]
}

export interface LocatePartitionsResponse {
  readonly partitions: readonly PartitionLocation[]
}

export interface MemberEpoch {
  readonly memberId: string
  readonly epoch: number
}

export interface OffsetReset {
  readonly topic: string
  readonly partition: number
  readonly offsetBefore?: string | undefined
  readonly offsetAfter: string
}

export interface OpenTransaction {
  readonly topic: string
  readonly partition: number
  readonly lastStableOffset: string
  readonly highWatermark: string
}

export interface PackedRecords {
  readonly baseOffset: string
  readonly index: Buffer
  readonly data: Buffer
}

export interface PartialWrite {
  readonly written: Buffer
  readonly unknown: Buffer
}

export interface Partition {
  readonly partition: number
  readonly leaderId?: number | undefined
  readonly leaderEpoch: number
  readonly replicaIds: readonly number[]
  readonly isrIds: readonly number[]
}

export interface PartitionLocation {
  readonly topic: string
  readonly partition: number
  readonly leaderId?: number | undefined
  readonly leaderEpoch: number
  readonly grpcAddress: string
}

export interface PartitionOffset {
  readonly topic: string
  readonly partition: number
  readonly offset: string
}

export interface PartitionRecords {
  readonly topic: string
  readonly partition: number
  readonly records: readonly Record[]
  readonly packed?: PackedRecords | null | undefined
}

export interface Pause {
  readonly partitions: readonly TopicPartition[]
}

export interface Position {
  readonly earliest?: Earliest | undefined
  readonly latest?: Latest | undefined
  readonly offset?: string | undefined
  readonly timestampMs?: string | undefined
  readonly last?: string | undefined
}

export interface Processed {
  readonly offsets: readonly PartitionOffset[]
}

export interface ProduceError {
  readonly reason: string
  readonly message: string
  readonly isRetriable: boolean
  readonly isOutcomeUnknown: boolean
  readonly recordErrors: readonly RecordError[]
  readonly partition: number
}

export interface ProduceRequest {
  readonly topic: string
  readonly partition?: number | undefined
  readonly records: readonly Record[]
  readonly idempotencyKey: string
  readonly acks: Acks
  readonly compression: Compression
  readonly isReplacement: boolean
}

export interface ProduceResponse {
  readonly records: readonly RecordMetadata[]
  readonly errors: readonly ProduceError[]
}

export interface ReceiveRequest {
  readonly start?: ReceiveStart | undefined
  readonly acknowledge?: Acknowledge | undefined
  readonly drain?: Drain | undefined
  readonly idle?: Idle | undefined
}

export interface ReceiveResponse {
  readonly batch?: Deliveries | undefined
  readonly acknowledged?: Acknowledged | undefined
  readonly drained?: Drained | undefined
  readonly idle?: Idle | undefined
  readonly started?: ReceiveStarted | undefined
}

export interface ReceiveStart {
  readonly group: string
  readonly topics: readonly string[]
  readonly creditRecords: number
  readonly processingTimeout?: google.Duration | null | undefined
  readonly memberId: string
  readonly attempts?: number | undefined
  readonly resumedRecordIds: readonly string[]
}

export interface ReceiveStarted {
  readonly memberId: string
  readonly creditRecords: number
  readonly resumedCount: number
}

export interface Record {
  readonly offset: string
  readonly timestampMs?: string | undefined
  readonly key?: Buffer | undefined
  readonly value?: Buffer | undefined
  readonly headers: readonly Header[]
}

export interface RecordError {
  readonly index: number
  readonly message: string
}

export type RecordFormat =
  | 'RECORD_FORMAT_UNSPECIFIED'
  | 'RECORD_FORMAT_PACKED'

export interface RecordMetadata {
  readonly partition: number
  readonly offset: string
}

export interface Released {
  readonly partitions: readonly TopicPartition[]
}

export interface Resume {
  readonly partitions: readonly TopicPartition[]
}

export interface Revoked {
  readonly partitions: readonly TopicPartition[]
}

export interface Revoking {
  readonly partitions: readonly TopicPartition[]
  readonly deadline?: google.Timestamp | null | undefined
}

export interface Seek {
  readonly partition?: TopicPartition | null | undefined
  readonly to?: Position | null | undefined
}

export interface SeekGroupRequest {
  readonly group: string
  readonly to?: Position | null | undefined
  readonly topics: readonly string[]
  readonly validateOnly: boolean
}

export interface SeekGroupResponse {
  readonly offsets: readonly OffsetReset[]
}

export interface TailRequest {
  readonly topic: string
  readonly partitions: readonly number[]
  readonly position?: Position | null | undefined
  readonly untilEnd: boolean
  readonly limit: string
  readonly isolationLevel: IsolationLevel
  readonly cursor: string
  readonly continueAtGaps: boolean
  readonly recordFormat: RecordFormat
  readonly incrementalCursor: boolean
}

export interface TailResponse {
  readonly batch?: PartitionRecords | null | undefined
  readonly cursor: string
  readonly gaps: readonly Gap[]
  readonly openTransactions: readonly OpenTransaction[]
  readonly cursorUpdates: readonly CursorUpdate[]
}

export interface Topic {
  readonly name: string
  readonly topicId: string
  readonly isInternal: boolean
  readonly partitions: readonly Partition[]
}

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

export interface TopicWrite {
  readonly topic: string
  readonly partition?: number | undefined
  readonly records: readonly Record[]
}

export interface TransactRequest {
  readonly start?: TransactStart | undefined
  readonly step?: TransactStep | undefined
}

export interface TransactResponse {
  readonly lastOffsets: readonly PartitionOffset[]
}

export interface TransactStart {
  readonly transactionalId: string
  readonly transactionTimeoutMs: number
  readonly compression: Compression
  readonly group: string
}

export interface TransactStep {
  readonly writes: readonly TopicWrite[]
  readonly offsets: readonly PartitionOffset[]
  readonly member?: MemberEpoch | null | undefined
  readonly end: TransactionEnd
}

export type TransactionEnd =
  | 'TRANSACTION_END_UNSPECIFIED'
  | 'TRANSACTION_END_COMMIT'
  | 'TRANSACTION_END_ABORT'

export interface WatchGroupRequest {
  readonly group: string
}

export interface WatchGroupResponse {
  readonly state: string
  readonly coordinatorId: number
  readonly members: readonly GroupMember[]
  readonly offsets: readonly GroupOffset[]
}

export interface WatchMetadataRequest {
  readonly topics: readonly string[]
}

export interface WatchMetadataResponse {
  readonly brokers: readonly Broker[]
  readonly topics: readonly Topic[]
  readonly deletedTopics: readonly string[]
  readonly removedBrokerIds: readonly number[]
  readonly isComplete: boolean
}
