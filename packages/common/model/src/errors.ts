/** Optional context of an error. Each API reports the parts that its protocol can carry. */
export interface ErrorDetails {
  /** The invalid request field, by its proto name. */
  readonly field?: string
  /** Machine-readable context: topic, partition, leader_id, leader_endpoint, leader_epoch. */
  readonly metadata?: Readonly<Record<string, string>>
  /** Suggested backoff. Applies only to transient errors. */
  readonly retryAfterMs?: number
  /** Per-record errors of a well-formed batch (KIP-467). */
  readonly records?: readonly RecordError[]
  /** Bitmaps of the records that a failed write has stored, and may have stored. */
  readonly partialWrite?: { readonly written: Buffer; readonly unknown: Buffer }
  /** Why a read cannot continue at `offset`, and where it can. */
  readonly gap?: {
    readonly topic: string
    readonly partition: number
    readonly kind: 'deleted' | 'truncated' | 'recreated'
    readonly offset: bigint
    readonly nextOffset: bigint
  }
}

export interface RecordError {
  /** The record's position in its batch. */
  readonly index: number
  readonly message: string
}

/**
 * An expected failure, identified by its Kafka error code. It is an immutable value without a stack
 * trace: returned in a `Result`, never thrown. Derive one from `kafkaErrors`.
 */
export class KafkaError {
  readonly code: number
  readonly name: string
  /** The same request may succeed later. */
  readonly retriable: boolean
  readonly message: string
  readonly details: ErrorDetails

  constructor(
    kind: Pick<KafkaError, 'code' | 'name' | 'retriable'>,
    message: string,
    details: ErrorDetails = {},
  ) {
    this.code = kind.code
    this.name = kind.name
    this.retriable = kind.retriable
    this.message = message
    this.details = details
  }

  /** Returns a copy with a specific message in place of the code's generic one. */
  withMessage(message: string): KafkaError {
    return new KafkaError(this, message, this.details)
  }

  /** Returns a copy with additional details. */
  withDetails(details: ErrorDetails): KafkaError {
    return new KafkaError(this, this.message, { ...this.details, ...details })
  }
}

/** Entries are [code, retriable, message]. */
const table = {
  UNKNOWN_SERVER_ERROR: [-1, false, 'The server encountered an unexpected error'],
  NONE: [0, false, 'No error'],
  OFFSET_OUT_OF_RANGE: [1, false, 'The offset is outside the range of the log'],
  CORRUPT_MESSAGE: [2, true, 'The record batch is corrupt or malformed'],
  UNKNOWN_TOPIC_OR_PARTITION: [3, true, 'This server does not host the topic or partition'],
  INVALID_FETCH_SIZE: [4, false, 'The fetch size is not valid'],
  LEADER_NOT_AVAILABLE: [5, true, 'The partition currently has no leader'],
  NOT_LEADER_OR_FOLLOWER: [
    6,
    true,
    'This broker is not the leader, or not a replica, of the partition',
  ],
  REQUEST_TIMED_OUT: [7, true, 'The request timed out'],
  BROKER_NOT_AVAILABLE: [8, false, 'The broker is not available'],
  REPLICA_NOT_AVAILABLE: [9, true, 'The replica is not available'],
  MESSAGE_TOO_LARGE: [10, false, 'The record batch is larger than the topic allows'],
  STALE_CONTROLLER_EPOCH: [11, false, 'The controller epoch is stale'],
  OFFSET_METADATA_TOO_LARGE: [12, false, 'The metadata of the committed offset is too large'],
  NETWORK_EXCEPTION: [13, true, 'The connection closed before a response was received'],
  COORDINATOR_LOAD_IN_PROGRESS: [14, true, 'The coordinator is still loading'],
  COORDINATOR_NOT_AVAILABLE: [15, true, 'The coordinator is not available'],
  NOT_COORDINATOR: [16, true, 'This broker is not the coordinator'],
  INVALID_TOPIC_EXCEPTION: [17, false, 'The topic name is not valid'],
  RECORD_LIST_TOO_LARGE: [18, false, 'The record batch exceeds the segment size'],
  NOT_ENOUGH_REPLICAS: [19, true, 'The ISR is smaller than min.insync.replicas'],
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: [
    20,
    true,
    'The batch was appended, but to fewer in-sync replicas than required',
  ],
  INVALID_REQUIRED_ACKS: [21, false, 'acks must be -1, 0 or 1'],
  ILLEGAL_GENERATION: [22, false, 'The generation id is not the current group generation'],
  INCONSISTENT_GROUP_PROTOCOL: [
    23,
    false,
    "The member's protocols are incompatible with the group",
  ],
  INVALID_GROUP_ID: [24, false, 'The group id is not valid'],
  UNKNOWN_MEMBER_ID: [25, false, 'The member id is unknown to the coordinator'],
  INVALID_SESSION_TIMEOUT: [26, false, 'The session timeout is outside the allowed range'],
  REBALANCE_IN_PROGRESS: [27, false, 'The group is rebalancing'],
  INVALID_COMMIT_OFFSET_SIZE: [28, false, 'The committed offset data is too large'],
  TOPIC_AUTHORIZATION_FAILED: [29, false, 'Not authorized for the topic'],
  GROUP_AUTHORIZATION_FAILED: [30, false, 'Not authorized for the group'],
  CLUSTER_AUTHORIZATION_FAILED: [31, false, 'Not authorized for the cluster'],
  INVALID_TIMESTAMP: [32, false, "A record's timestamp is outside the allowed range"],
  UNSUPPORTED_SASL_MECHANISM: [33, false, 'The SASL mechanism is not supported'],
  ILLEGAL_SASL_STATE: [34, false, 'The request is not valid in the current SASL state'],
  UNSUPPORTED_VERSION: [35, false, 'The API version is not supported'],
  TOPIC_ALREADY_EXISTS: [36, false, 'The topic already exists'],
  INVALID_PARTITIONS: [37, false, 'The number of partitions is not valid'],
  INVALID_REPLICATION_FACTOR: [38, false, 'The replication factor is not valid'],
  INVALID_REPLICA_ASSIGNMENT: [39, false, 'The replica assignment is not valid'],
  INVALID_CONFIG: [40, false, 'The configuration is not valid'],
  NOT_CONTROLLER: [41, true, 'This broker is not the controller'],
  INVALID_REQUEST: [42, false, 'The request is malformed or inconsistent'],
  UNSUPPORTED_FOR_MESSAGE_FORMAT: [43, false, 'The message format does not support the request'],
  POLICY_VIOLATION: [44, false, 'The request violates a configured policy'],
  OUT_OF_ORDER_SEQUENCE_NUMBER: [45, false, 'The batch has an out-of-order sequence number'],
  DUPLICATE_SEQUENCE_NUMBER: [46, false, 'The batch has a duplicate sequence number'],
  INVALID_PRODUCER_EPOCH: [47, false, 'The producer epoch is stale'],
  INVALID_TXN_STATE: [48, false, 'The operation is not valid in the current transaction state'],
  INVALID_PRODUCER_ID_MAPPING: [
    49,
    false,
    'The producer id does not belong to the transactional id',
  ],
  INVALID_TRANSACTION_TIMEOUT: [50, false, 'The transaction timeout is larger than allowed'],
  CONCURRENT_TRANSACTIONS: [51, true, 'An earlier transaction is still being completed'],
  TRANSACTION_COORDINATOR_FENCED: [52, false, 'The transaction coordinator was replaced'],
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: [53, false, 'Not authorized for the transactional id'],
  SECURITY_DISABLED: [54, false, 'Security features are disabled'],
  OPERATION_NOT_ATTEMPTED: [55, false, 'The operation was not attempted'],
  KAFKA_STORAGE_ERROR: [
    56,
    true,
    'The log directory is full or has failed, or the remote log is unavailable',
  ],
  LOG_DIR_NOT_FOUND: [57, false, 'The log directory is not configured on the broker'],
  SASL_AUTHENTICATION_FAILED: [58, false, 'SASL authentication failed'],
  UNKNOWN_PRODUCER_ID: [59, false, 'The producer id is not known'],
  REASSIGNMENT_IN_PROGRESS: [60, false, 'A reassignment is in progress'],
  DELEGATION_TOKEN_AUTH_DISABLED: [61, false, 'Delegation tokens are disabled'],
  DELEGATION_TOKEN_NOT_FOUND: [62, false, 'The delegation token is not known'],
  DELEGATION_TOKEN_OWNER_MISMATCH: [63, false, 'The principal does not own the token'],
  DELEGATION_TOKEN_REQUEST_NOT_ALLOWED: [
    64,
    false,
    'Delegation token requests are not allowed on this connection',
  ],
  DELEGATION_TOKEN_AUTHORIZATION_FAILED: [65, false, 'Not authorized for the delegation token'],
  DELEGATION_TOKEN_EXPIRED: [66, false, 'The delegation token has expired'],
  INVALID_PRINCIPAL_TYPE: [67, false, 'The principal type is not supported'],
  NON_EMPTY_GROUP: [68, false, 'The group has members'],
  GROUP_ID_NOT_FOUND: [69, false, 'The group does not exist'],
  FETCH_SESSION_ID_NOT_FOUND: [70, true, 'The fetch session was not found'],
  INVALID_FETCH_SESSION_EPOCH: [71, true, 'The fetch session epoch is not valid'],
  LISTENER_NOT_FOUND: [72, true, 'The leader has no listener of that name'],
  TOPIC_DELETION_DISABLED: [73, false, 'Deleting topics is disabled'],
  FENCED_LEADER_EPOCH: [74, true, "The leader epoch is older than the broker's"],
  UNKNOWN_LEADER_EPOCH: [75, true, "The leader epoch is newer than the broker's"],
  UNSUPPORTED_COMPRESSION_TYPE: [
    76,
    false,
    'The API version does not support this compression type',
  ],
  STALE_BROKER_EPOCH: [77, false, 'The broker epoch is stale'],
  OFFSET_NOT_AVAILABLE: [78, true, 'The high watermark of the replica has not caught up yet'],
  MEMBER_ID_REQUIRED: [79, false, 'The member must rejoin with its assigned member id'],
  PREFERRED_LEADER_NOT_AVAILABLE: [80, true, 'The preferred leader is not available'],
  GROUP_MAX_SIZE_REACHED: [81, false, 'The group is full'],
  FENCED_INSTANCE_ID: [82, false, 'Another member uses the instance id'],
  ELIGIBLE_LEADERS_NOT_AVAILABLE: [83, true, 'No eligible leader is available'],
  ELECTION_NOT_NEEDED: [84, true, 'The partition does not need a leader election'],
  NO_REASSIGNMENT_IN_PROGRESS: [85, false, 'No reassignment is in progress'],
  GROUP_SUBSCRIBED_TO_TOPIC: [86, false, 'The group is subscribed to the topic'],
  INVALID_RECORD: [87, false, 'A record is not valid for the topic'],
  UNSTABLE_OFFSET_COMMIT: [88, true, 'A transactional offset commit is pending'],
  THROTTLING_QUOTA_EXCEEDED: [89, true, 'A quota is exceeded'],
  PRODUCER_FENCED: [90, false, 'A newer producer has the transactional id'],
  RESOURCE_NOT_FOUND: [91, false, 'The resource does not exist'],
  DUPLICATE_RESOURCE: [92, false, 'The resource is specified more than once'],
  UNACCEPTABLE_CREDENTIAL: [93, false, 'The credential is not acceptable'],
  INCONSISTENT_VOTER_SET: [94, false, 'The sender or recipient is not an expected voter'],
  INVALID_UPDATE_VERSION: [95, false, 'The version of the update is not valid'],
  FEATURE_UPDATE_FAILED: [96, false, 'The feature could not be updated'],
  PRINCIPAL_DESERIALIZATION_FAILURE: [97, false, 'The principal could not be deserialized'],
  SNAPSHOT_NOT_FOUND: [98, false, 'The snapshot does not exist'],
  POSITION_OUT_OF_RANGE: [99, false, 'The position is outside the snapshot'],
  UNKNOWN_TOPIC_ID: [100, true, 'No topic has that id'],
  DUPLICATE_BROKER_REGISTRATION: [101, false, 'The broker id is in use'],
  BROKER_ID_NOT_REGISTERED: [102, false, 'The broker is not registered'],
  INCONSISTENT_TOPIC_ID: [103, true, 'The topic id does not match the topic id of the log'],
  INCONSISTENT_CLUSTER_ID: [104, false, 'The cluster id does not match this cluster'],
  TRANSACTIONAL_ID_NOT_FOUND: [105, false, 'The transactional id is not known'],
  FETCH_SESSION_TOPIC_ID_ERROR: [106, true, 'The session mixes topic names and topic ids'],
  INELIGIBLE_REPLICA: [107, false, 'The replica is not eligible to join the ISR'],
  NEW_LEADER_ELECTED: [108, false, 'The partition update elected a new leader'],
  OFFSET_MOVED_TO_TIERED_STORAGE: [109, false, 'The offset has moved to tiered storage'],
  FENCED_MEMBER_EPOCH: [110, false, "The member's epoch is fenced"],
  UNRELEASED_INSTANCE_ID: [111, false, 'Another member still uses the instance id'],
  UNSUPPORTED_ASSIGNOR: [112, false, 'The assignor is not supported'],
  STALE_MEMBER_EPOCH: [113, false, 'The member epoch is stale'],
  MISMATCHED_ENDPOINT_TYPE: [114, false, 'The request was sent to the wrong endpoint type'],
  UNSUPPORTED_ENDPOINT_TYPE: [115, false, 'The endpoint type is not supported'],
  UNKNOWN_CONTROLLER_ID: [116, false, 'The controller is not known'],
  UNKNOWN_SUBSCRIPTION_ID: [117, false, 'The telemetry subscription is outdated'],
  TELEMETRY_TOO_LARGE: [118, false, 'The telemetry is too large'],
  INVALID_REGISTRATION: [119, false, 'The registration is not valid'],
  TRANSACTION_ABORTABLE: [120, false, 'The transaction must be aborted'],
  INVALID_RECORD_STATE: [121, false, 'The record state does not allow the acknowledgement'],
  SHARE_SESSION_NOT_FOUND: [122, true, 'The share session is not known'],
  INVALID_SHARE_SESSION_EPOCH: [123, true, 'The share session epoch is not valid'],
  FENCED_STATE_EPOCH: [124, false, 'The state epoch is fenced'],
  INVALID_VOTER_KEY: [125, false, 'The voter key does not match the receiving replica'],
  DUPLICATE_VOTER: [126, false, 'The replica is already a voter'],
  VOTER_NOT_FOUND: [127, false, 'The replica is not a voter'],
  INVALID_REGULAR_EXPRESSION: [128, false, 'The regular expression is not valid'],
  REBOOTSTRAP_REQUIRED: [129, false, 'The client must reconnect to its bootstrap servers'],
  STREAMS_INVALID_TOPOLOGY: [130, false, 'The topology is not valid'],
  STREAMS_INVALID_TOPOLOGY_EPOCH: [131, false, "The topology's epoch is not valid"],
  STREAMS_TOPOLOGY_FENCED: [132, false, "The topology's epoch is outdated"],
  SHARE_SESSION_LIMIT_REACHED: [133, true, 'No more share sessions are allowed'],
  GROUP_DELETION_FAILED: [134, false, 'The group could not be deleted'],
  STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED: [
    135,
    false,
    "The topology's description could not be stored",
  ],
  CONTROLLER_ID_NOT_REGISTERED: [136, false, 'The controller is not registered'],
} as const

type Name = keyof typeof table

/** Every error code of the protocol. */
export const kafkaErrors = Object.fromEntries(
  Object.entries(table).map(([name, [code, retriable, message]]) => [
    name,
    new KafkaError({ name, code, retriable }, message),
  ]),
) as { readonly [N in Name]: KafkaError & { readonly name: N } }

const byCode = new Map<number, KafkaError>(
  Object.values<KafkaError>(kafkaErrors).map((error) => [error.code, error]),
)

export function kafkaErrorByCode(code: number): KafkaError {
  return byCode.get(code) ?? kafkaErrors.UNKNOWN_SERVER_ERROR
}
