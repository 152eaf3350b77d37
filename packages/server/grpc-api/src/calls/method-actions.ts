/** The ACL operations and resources of each gRPC method: those of its Kafka equivalent. */
import { assert } from '@naru/base'
import {
  type AclOperation,
  type Action,
  idempotentWrite,
  onCluster,
  onEach,
  onGroup,
  onTopic,
  onTopicCreation,
  onTopicDeletion,
  onTransactionalId,
} from '@naru/pipeline'
import type { RequestOf, ServiceName, Services } from '@naru/proto'
import type { DescribeConfigsRequest } from '@naru/proto/admin'

type PublicService = Extract<ServiceName, `naru.v1.${string}` | `naru.admin.${string}`>
type ActionTable = {
  readonly [S in PublicService]: {
    readonly [M in keyof Services[S]]: (request: RequestOf<S, M>) => Action[]
  }
}

const unrestricted = () => []
const describeCluster = () => [onCluster('DESCRIBE')]
const alterCluster = () => [onCluster('ALTER')]
const describeGroup = ({ group }: { readonly group: string }) => [
  onGroup('DESCRIBE', group),
  onEach('DESCRIBE', 'TOPIC'),
]
const readTopic = ({ topic }: { readonly topic: string }) => onTopic('READ', topic)
/** An empty list leaves the selection to the handler. */
const onTopics = (operation: AclOperation, names: readonly string[]) =>
  names.length === 0 ? [onEach(operation, 'TOPIC')] : names.map((name) => onTopic(operation, name))
const onConfigScope =
  (operation: AclOperation) =>
  ({ scope, name }: Pick<DescribeConfigsRequest, 'scope' | 'name'>) => [
    scope === 'CONFIG_SCOPE_TOPIC' ? onTopic(operation, name) : onCluster(operation),
  ]

/** A method of the proto files that is missing here is a compile error. */
const naruServices: ActionTable = {
  'naru.v1.ProducerService': {
    Produce: ({ topic }) => [onTopic('WRITE', topic)],
    ProduceStream: ({ topic }) => [onTopic('WRITE', topic)],
    Transact: ({ start, step }) => [
      ...(start ? [onTransactionalId('WRITE', start.transactionalId)] : []),
      ...(start?.group ? [onGroup('READ', start.group)] : []),
      ...(step?.writes.map(({ topic }) => onTopic('WRITE', topic)) ?? []),
      ...(step?.offsets.map(readTopic) ?? []),
    ],
  },
  'naru.v1.ConsumerService': {
    Fetch: (request) => [readTopic(request)],
    Tail: (request) => [readTopic(request)],
    Consume: ({ start }) =>
      start ? [onGroup('READ', start.group), ...onTopics('READ', start.topics)] : [],
    CommitOffsets: ({ group, offsets }) => [onGroup('READ', group), ...offsets.map(readTopic)],
  },
  'naru.v1.QueueService': {
    Receive: ({ start }) =>
      start ? [onGroup('READ', start.group), ...onTopics('READ', start.topics)] : [],
  },
  'naru.v1.GroupService': {
    ListGroups: () => [onEach('DESCRIBE', 'GROUP')],
    GetGroup: describeGroup,
    WatchGroup: describeGroup,
    GetGroupOffsets: describeGroup,
    SeekGroup: ({ group, topics }) => [onGroup('READ', group), ...onTopics('READ', topics)],
    DeleteGroup: ({ group }) => [onGroup('DELETE', group)],
    DeleteGroupOffsets: ({ group, partitions }) => [
      onGroup('DELETE', group),
      ...partitions.map(readTopic),
    ],
  },
  'naru.v1.MetadataService': {
    GetCluster: unrestricted,
    ListTopics: () => [onEach('DESCRIBE', 'TOPIC')],
    GetTopic: ({ name }) => [onTopic('DESCRIBE', name)],
    ListOffsets: ({ topic }) => [onTopic('DESCRIBE', topic)],
    LocatePartitions: ({ topics }) => onTopics('DESCRIBE', topics),
    WatchMetadata: ({ topics }) => onTopics('DESCRIBE', topics),
  },
  'naru.v1.KafkaService': { Connect: unrestricted },
  'naru.admin.v1.TopicService': {
    CreateTopic: ({ name }) => [onTopicCreation(name)],
    UpdateTopic: ({ name, partitions, configs, updateMask }) => {
      const paths = updateMask?.paths ?? []
      const altersPartitions = paths.length > 0 ? paths.includes('partitions') : partitions !== 0
      const altersConfigs =
        paths.length > 0
          ? paths.some((path) => path !== 'partitions')
          : Object.keys(configs).length > 0
      return [
        ...(altersPartitions ? [onTopic('ALTER', name)] : []),
        ...(altersConfigs || !altersPartitions ? [onTopic('ALTER_CONFIGS', name)] : []),
      ]
    },
    DeleteTopic: ({ name }) => [onTopicDeletion(name)],
    TrimTopic: ({ name }) => [onTopic('DELETE', name)],
  },
  'naru.admin.v1.ConfigService': {
    DescribeConfigs: onConfigScope('DESCRIBE_CONFIGS'),
    UpdateConfigs: onConfigScope('ALTER_CONFIGS'),
  },
  'naru.admin.v1.PartitionService': {
    ExplainPartition: ({ topic }) => [onTopic('DESCRIBE', topic)],
    GetProgress: describeCluster,
    ElectLeaders: alterCluster,
    MovePartition: alterCluster,
  },
  'naru.admin.v1.StorageService': {
    GetStorageStatus: describeCluster,
    // A verification changes nothing, but it can download the whole store.
    VerifyStorage: alterCluster,
    RepairStorage: ({ topic }) => [onTopic('DELETE', topic)],
    ReplaceStore: alterCluster,
    ListDeletedTopics: ({ topic }) => [
      topic === '' ? onCluster('DESCRIBE') : onTopic('DESCRIBE', topic),
    ],
    EraseDeletedTopic: ({ topic }) => [onTopicDeletion(topic)],
  },
  'naru.admin.v1.OperationService': {
    ListOperations: describeCluster,
    GetOperation: describeCluster,
    WatchOperation: describeCluster,
    CancelOperation: alterCluster,
  },
  'naru.admin.v1.BrokerService': {
    ListBrokers: describeCluster,
    GetBroker: describeCluster,
    CheckSafeToStop: describeCluster,
    DemoteBroker: alterCluster,
    ReinstateBroker: alterCluster,
    UnregisterBroker: alterCluster,
  },
  'naru.admin.v1.ClusterService': {
    GetHealth: describeCluster,
    GetQuorum: describeCluster,
    WatchEvents: describeCluster,
    TransferQuorumLeader: alterCluster,
    AddVoter: alterCluster,
    RemoveVoter: alterCluster,
    RestoreCluster: alterCluster,
  },
}

const services: Readonly<Record<string, Readonly<Record<string, (request: never) => Action[]>>>> = {
  ...naruServices,
  'grpc.health.v1.Health': { Check: unrestricted, List: unrestricted, Watch: unrestricted },
  'grpc.reflection.v1.ServerReflection': { ServerReflectionInfo: unrestricted },
  'grpc.reflection.v1alpha.ServerReflection': { ServerReflectionInfo: unrestricted },
}

/**
 * What a bidirectional stream needs before its first message. Only ProduceStream gets a place and a
 * buffer at that point.
 */
export function openingActionsOf(path: string): Action[] {
  return path === '/naru.v1.ProducerService/ProduceStream' ? [idempotentWrite] : []
}

/** `path` is `/service/Method`. */
export function actionsOf(path: string, request: object): Action[] {
  const [, service = '', method = ''] = path.split('/')
  const declared = services[service]?.[method]
  assert(declared !== undefined, `Method ${path} declares no actions`)
  return declared(request as never)
}
