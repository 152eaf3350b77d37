/**
 * The errors that each API may return while a coordinator loads or moves, a leader changes, or a
 * broker starts or stops.
 *
 * Being retriable is not enough for an error to be safe. Many clients match a response against the
 * errors that Kafka returns from that API, and treat any other as fatal. For example, aiokafka
 * retries COORDINATOR_LOAD_IN_PROGRESS from JoinGroup, but ends the application if Heartbeat
 * returns it. So a row may gain an error only if Kafka returns it from the same API.
 *
 * The rows follow Apache Kafka 4.4: its GroupCoordinatorService, TransactionCoordinator,
 * ReplicaManager, SharePartition and ForwardingManager. Brokers do not consult this table;
 * test/compatibility/failover holds their handlers to it.
 */
import type { kafkaErrors } from '@naru/model'
import type { apis } from './apis/index.ts'

type ErrorName = keyof typeof kafkaErrors

export interface FailoverErrors {
  /** At any level of the response. Kafka returns each of them from this API too. */
  readonly errors: readonly ErrorName[]
  /** Deliberate additions to Kafka's errors, which `note` must justify. */
  readonly additions?: readonly ErrorName[]
  readonly note?: string
}

const moved = ['NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE'] as const
const coordinator = [...moved, 'COORDINATOR_LOAD_IN_PROGRESS'] as const
const transaction = [...coordinator, 'CONCURRENT_TRANSACTIONS'] as const
const listing = ['COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_LOAD_IN_PROGRESS'] as const
const read = ['NOT_LEADER_OR_FOLLOWER', 'FENCED_LEADER_EPOCH', 'UNKNOWN_LEADER_EPOCH'] as const
const write = [
  'NOT_LEADER_OR_FOLLOWER',
  'NOT_ENOUGH_REPLICAS',
  'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
  'REQUEST_TIMED_OUT',
] as const
const controller = ['NOT_CONTROLLER', 'REQUEST_TIMED_OUT'] as const

const placement: FailoverErrors = {
  errors: controller,
  additions: ['REPLICA_NOT_AVAILABLE'],
  note: 'While too few brokers have started, Kafka returns `INVALID_REPLICATION_FACTOR`, which is not retriable.',
}

const shareSession: FailoverErrors = {
  errors: [
    'NOT_LEADER_OR_FOLLOWER',
    'COORDINATOR_NOT_AVAILABLE',
    'SHARE_SESSION_NOT_FOUND',
    'INVALID_RECORD_STATE',
    'UNKNOWN_TOPIC_OR_PARTITION',
    'KAFKA_STORAGE_ERROR',
  ],
  note: "`KAFKA_STORAGE_ERROR`, which Kafka returns for a failed disk, also means that the group's state has been unavailable for 30 s. Naru's own queue workers, whose locks outlast a leader, also get `COORDINATOR_LOAD_IN_PROGRESS`.",
}

export const failoverErrors: Readonly<Record<keyof typeof apis, FailoverErrors>> = {
  produce: { errors: write },
  writeTxnMarkers: { errors: write },
  fetch: { errors: [...read, 'OFFSET_NOT_AVAILABLE', 'FETCH_SESSION_ID_NOT_FOUND'] },
  listOffsets: { errors: [...read, 'OFFSET_NOT_AVAILABLE', 'LEADER_NOT_AVAILABLE'] },
  offsetForLeaderEpoch: { errors: read },
  deleteRecords: { errors: ['NOT_LEADER_OR_FOLLOWER', 'REQUEST_TIMED_OUT'] },
  describeProducers: { errors: ['NOT_LEADER_OR_FOLLOWER'] },
  alterReplicaLogDirs: { errors: ['REPLICA_NOT_AVAILABLE'] },
  metadata: { errors: ['LEADER_NOT_AVAILABLE'] },
  describeTopicPartitions: { errors: ['LEADER_NOT_AVAILABLE'] },

  findCoordinator: { errors: ['COORDINATOR_NOT_AVAILABLE'] },
  joinGroup: { errors: coordinator },
  syncGroup: {
    errors: [...moved, 'REBALANCE_IN_PROGRESS'],
    note: 'A loading coordinator makes the member rejoin. Kafka 4.4 returns `COORDINATOR_LOAD_IN_PROGRESS`, which aiokafka treats as fatal.',
  },
  heartbeat: { errors: moved, note: 'Succeeds while the coordinator loads.' },
  leaveGroup: { errors: coordinator },
  offsetCommit: { errors: coordinator },
  offsetFetch: {
    errors: ['NOT_COORDINATOR', 'COORDINATOR_LOAD_IN_PROGRESS'],
    note: 'Waits up to 5 s for the coordinator, and then returns `COORDINATOR_LOAD_IN_PROGRESS`. A request for given partitions of one group never gets `NOT_COORDINATOR`: it is forwarded, or loses its connection if that fails. Unlike in Kafka, versions 2 to 7 repeat the error for each requested partition. Otherwise aiokafka 0.14 would reset its position.',
  },
  offsetDelete: { errors: coordinator },
  describeGroups: { errors: coordinator },
  deleteGroups: { errors: coordinator },
  listGroups: { errors: listing },
  consumerGroupHeartbeat: { errors: coordinator },
  consumerGroupDescribe: { errors: coordinator },

  shareGroupHeartbeat: { errors: coordinator },
  shareGroupDescribe: { errors: coordinator },
  shareFetch: shareSession,
  shareAcknowledge: shareSession,
  describeShareGroupOffsets: { errors: coordinator },
  alterShareGroupOffsets: { errors: coordinator },
  deleteShareGroupOffsets: { errors: coordinator },

  initProducerId: { errors: transaction },
  addPartitionsToTxn: { errors: transaction },
  addOffsetsToTxn: { errors: transaction },
  endTxn: { errors: transaction },
  txnOffsetCommit: { errors: coordinator },
  describeTransactions: { errors: coordinator },
  listTransactions: { errors: listing },

  createTopics: placement,
  createPartitions: placement,
  deleteTopics: { errors: controller },
  alterConfigs: { errors: controller },
  incrementalAlterConfigs: { errors: controller },
  createAcls: { errors: controller },
  deleteAcls: { errors: controller },
  alterClientQuotas: { errors: controller },
  alterUserScramCredentials: { errors: controller },
  electLeaders: {
    errors: [...controller, 'PREFERRED_LEADER_NOT_AVAILABLE', 'ELIGIBLE_LEADERS_NOT_AVAILABLE'],
  },
  alterPartitionReassignments: { errors: controller },
  listPartitionReassignments: { errors: controller },
  updateFeatures: { errors: controller },
  unregisterBroker: { errors: controller },
  describeQuorum: { errors: ['NOT_LEADER_OR_FOLLOWER', 'REQUEST_TIMED_OUT'] },
  addRaftVoter: { errors: ['NOT_LEADER_OR_FOLLOWER', 'REQUEST_TIMED_OUT'] },
  removeRaftVoter: { errors: ['NOT_LEADER_OR_FOLLOWER', 'REQUEST_TIMED_OUT'] },

  apiVersions: { errors: [] },
  saslHandshake: { errors: [] },
  saslAuthenticate: { errors: [] },
  describeCluster: { errors: [] },
  describeConfigs: { errors: [] },
  listConfigResources: { errors: [] },
  describeAcls: { errors: [] },
  describeClientQuotas: { errors: [] },
  describeUserScramCredentials: { errors: [] },
  describeLogDirs: { errors: [] },
}
