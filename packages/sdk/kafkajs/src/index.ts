/**
 * The API of kafkajs 2.2 on `@naru/client`, for Naru and Apache Kafka. Install it under the name
 * `kafkajs`, and existing programs use it unchanged. docs/reference/KAFKAJS.md has the differences.
 *
 * @example
 * ```ts
 * import { Kafka } from '@naru/kafkajs'
 *
 * const brokers = ['localhost:9092', 'localhost:9093', 'localhost:9094']
 * const consumer = new Kafka({ brokers }).consumer({ groupId: 'shipping' })
 * await consumer.connect()
 * await consumer.subscribe({ topics: ['orders'], fromBeginning: true })
 * await consumer.run({ eachMessage: async ({ message }) => console.log(String(message.value)) })
 * ```
 *
 * @packageDocumentation
 */

export { CompressionCodecs } from './compression.ts'
export {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  CompressionTypes,
  ConfigResourceTypes,
  ConfigSource,
  logLevel,
  ResourcePatternTypes,
} from './constants.ts'
export { AssignerProtocol, PartitionAssigners } from './consumer/assigners.ts'
export {
  KafkaJSAggregateError,
  KafkaJSAlterPartitionReassignmentsError,
  KafkaJSBrokerNotFound,
  KafkaJSConnectionClosedError,
  KafkaJSConnectionError,
  KafkaJSCreateTopicError,
  KafkaJSDeleteGroupsError,
  KafkaJSDeleteTopicRecordsError,
  KafkaJSError,
  KafkaJSFetcherRebalanceError,
  KafkaJSGroupCoordinatorNotFound,
  KafkaJSInvalidLongError,
  KafkaJSInvalidVarIntError,
  KafkaJSInvariantViolation,
  KafkaJSLockTimeout,
  KafkaJSMemberIdRequired,
  KafkaJSMetadataNotLoaded,
  KafkaJSNoBrokerAvailableError,
  KafkaJSNonRetriableError,
  KafkaJSNotImplemented,
  KafkaJSNumberOfRetriesExceeded,
  KafkaJSOffsetOutOfRange,
  KafkaJSPartialMessageError,
  KafkaJSProtocolError,
  KafkaJSRequestTimeoutError,
  KafkaJSSASLAuthenticationError,
  KafkaJSServerDoesNotSupportApiKey,
  KafkaJSStaleTopicMetadataAssignment,
  KafkaJSTimeout,
  KafkaJSTopicMetadataNotLoaded,
  KafkaJSUnsupportedMagicByteInMessageSet,
} from './errors.ts'
export { Kafka } from './kafka.ts'
export { Partitioners } from './producer/partitioners.ts'
export type * from './types/index.ts'
