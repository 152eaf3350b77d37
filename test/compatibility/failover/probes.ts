/** Repeatable requests that get as far as the leader, coordinator or controller of each API. */
import { type kafkaErrors, zeroTopicId } from '@naru/model'
import type { apis } from '@naru/protocol'
import { batch } from '../../support/requests.ts'

export type ApiName = keyof typeof apis

export interface Probe {
  /** Overrides fields of the sample request, by name. `unique` differs for each connection. */
  readonly values?: (unique: string) => Record<string, unknown>
  /** The errors that a healthy cluster returns to this request. */
  readonly usual?: readonly (keyof typeof kafkaErrors)[]
  /** Also addresses a partition whose only replica is on broker 1. */
  readonly hasSoleReplica?: boolean
}

/** A replicated topic, and also the default group id and transactional id. */
export const subject = 'probed'

const unknownId = 'AQEBAQEBAQEBAQEBAQEBAQ'
const partition: Probe = { hasSoleReplica: true }
const unknownMember: Probe = { usual: ['UNKNOWN_MEMBER_ID'] }
const unknownGroup: Probe = { usual: ['GROUP_ID_NOT_FOUND'] }
const unknownProducer: Probe = { usual: ['INVALID_PRODUCER_ID_MAPPING'] }
const newProducer = { producerId: -1n, producerEpoch: -1, transactionTimeoutMs: 60_000 }
const voter = { clusterId: null, voterDirectoryId: unknownId }
const joining = { memberEpoch: 0, subscribedTopicRegex: null, serverAssignor: null }

export const probes: Readonly<Record<ApiName, readonly [Probe, ...Probe[]]>> = {
  produce: [
    { ...partition, values: () => ({ acks: -1, transactionalId: null, records: batch(['a']) }) },
    { ...unknownProducer, values: () => ({ acks: -1 }) },
  ],
  writeTxnMarkers: [{ values: () => ({ producerId: 5_000_000n }) }],
  fetch: [partition],
  listOffsets: [{ ...partition, values: () => ({ timestamp: -1n }) }],
  offsetForLeaderEpoch: [partition, { values: () => ({ currentLeaderEpoch: 1 }) }],
  deleteRecords: [partition],
  describeProducers: [partition],
  alterReplicaLogDirs: [{ usual: ['LOG_DIR_NOT_FOUND'] }],
  metadata: [
    partition,
    // The controller never creates this topic, because its name collides with `sole.replica`.
    {
      values: () => ({ name: 'sole_replica', topicId: zeroTopicId, allowAutoTopicCreation: true }),
      usual: ['INVALID_TOPIC_EXCEPTION'],
    },
  ],
  describeTopicPartitions: [partition],

  findCoordinator: [{}, { values: () => ({ keyType: 1 }) }],
  joinGroup: [{ ...unknownMember, values: () => ({ sessionTimeoutMs: 10_000 }) }],
  syncGroup: [unknownMember],
  heartbeat: [unknownMember],
  leaveGroup: [unknownMember],
  offsetCommit: [{ values: () => ({ memberId: '', retentionTimeMs: -1n }) }],
  offsetFetch: [{ values: () => ({ memberId: null }) }],
  offsetDelete: [{}],
  describeGroups: [{}],
  deleteGroups: [{ ...unknownGroup, values: () => ({ groupsNames: ['unknown'] }) }],
  listGroups: [{}],
  consumerGroupHeartbeat: [
    {
      values: () => ({
        ...joining,
        groupId: 'consumers',
        rebalanceTimeoutMs: 60_000,
        topicPartitions: [],
      }),
    },
  ],
  consumerGroupDescribe: [{ values: () => ({ groupIds: ['consumers'] }) }],

  shareGroupHeartbeat: [{ values: () => ({ ...joining, groupId: 'shared' }) }],
  shareGroupDescribe: [{ values: () => ({ groupIds: ['shared'] }) }],
  shareFetch: [{ values: shareMember }],
  shareAcknowledge: [{ values: (unique) => ({ ...shareMember(unique), shareSessionEpoch: 1 }) }],
  describeShareGroupOffsets: [{ values: () => ({ groupId: 'shared' }) }],
  alterShareGroupOffsets: [{ ...partition, values: () => ({ groupId: 'idle' }) }],
  deleteShareGroupOffsets: [
    { values: () => ({ groupId: 'idle' }), usual: ['UNKNOWN_TOPIC_OR_PARTITION'] },
  ],

  initProducerId: [
    { values: () => ({ ...newProducer, transactionalId: 'initialized' }) },
    { values: () => ({ ...newProducer, transactionalId: null }) },
  ],
  addPartitionsToTxn: [unknownProducer],
  addOffsetsToTxn: [unknownProducer],
  endTxn: [unknownProducer],
  txnOffsetCommit: [unknownProducer],
  describeTransactions: [{ values: () => ({ transactionalIds: ['initialized'] }) }],
  listTransactions: [{}],

  createTopics: [{ values: () => ({ name: 'new' }) }],
  createPartitions: [{ values: () => ({ count: 2, assignments: null }) }],
  deleteTopics: [
    {
      values: () => ({ topicNames: ['unknown'], name: 'unknown', topicId: zeroTopicId }),
      usual: ['UNKNOWN_TOPIC_OR_PARTITION'],
    },
  ],
  alterConfigs: [{}],
  incrementalAlterConfigs: [{}],
  createAcls: [{ values: () => ({ principal: 'User:a', host: '*' }) }],
  deleteAcls: [{ values: () => ({ principalFilter: 'User:b' }) }],
  alterClientQuotas: [{ values: () => ({ key: 'producer_byte_rate', value: 1_000_000 }) }],
  alterUserScramCredentials: [
    { values: () => ({ mechanism: 1, upsertions: [] }), usual: ['RESOURCE_NOT_FOUND'] },
  ],
  electLeaders: [{ ...partition, usual: ['ELECTION_NOT_NEEDED'] }],
  alterPartitionReassignments: [
    { values: () => ({ replicas: null }), usual: ['NO_REASSIGNMENT_IN_PROGRESS'] },
  ],
  listPartitionReassignments: [{}],
  updateFeatures: [
    { values: () => ({ maxVersionLevel: 1, upgradeType: 1 }), usual: ['INVALID_UPDATE_VERSION'] },
  ],
  unregisterBroker: [{ usual: ['BROKER_ID_NOT_REGISTERED'] }],
  describeQuorum: [{ values: () => ({ topicName: '__cluster_metadata' }) }],
  addRaftVoter: [
    // The new voter does not exist, so it never catches up.
    {
      values: () => ({ ...voter, voterId: 1, name: 'CONTROLLER', port: 1, timeoutMs: 1_000 }),
      usual: ['REQUEST_TIMED_OUT'],
    },
  ],
  removeRaftVoter: [{ values: () => voter, usual: ['VOTER_NOT_FOUND'] }],

  apiVersions: [{ values: () => ({ clusterId: null, nodeId: -1 }) }],
  saslHandshake: [{ usual: ['ILLEGAL_SASL_STATE'] }],
  saslAuthenticate: [{ usual: ['ILLEGAL_SASL_STATE'] }],
  describeCluster: [{}],
  describeConfigs: [{}],
  listConfigResources: [{}],
  describeAcls: [{}],
  describeClientQuotas: [{}],
  describeUserScramCredentials: [{ values: () => ({ users: null }) }],
  describeLogDirs: [{}],
}

export function shareMember(memberId: string) {
  return { groupId: 'shared', memberId, maxWaitMs: 200, maxBytes: 1 << 20, batchSize: 1 }
}
