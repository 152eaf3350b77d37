/** Reads the state of one cluster, in a number of round trips that does not depend on its size. */
import { max } from '@naru/base'
import type {
  Client,
  CommittedOffset,
  GroupListing,
  GroupMemberView,
  TopicConfigEntry,
  TopicPartition,
  TopicView,
} from '@naru/client'
import { type BulkOptions, batchApi } from '@naru/client/internal'
import { type Acl, type ClientQuota, kafkaErrors } from '@naru/model'
import type { Resource } from '../definition.ts'
import { hasKafkaError, isDeniedOrUnsupported } from '../errors.ts'
import { isTimeout, type OptionalPart, optionalReader } from './optional-reads.ts'
import { known, type Result, required, settle, zip } from './result.ts'

export interface LogBounds {
  readonly start: bigint
  /** The last stable offset. No transaction that is open at `end` begins below it. */
  readonly stableEnd: bigint
  /** The high watermark. */
  readonly end: bigint
  /**
   * Whether a transaction that begins below `end` was still open after `end` had been read.
   * `stableEnd` is read first, so it is also below `end` if the log has merely grown.
   */
  readonly hasOpenTransaction: boolean
}

export interface TopicSnapshot {
  readonly name: string
  readonly topicId: string
  /** Indexed by partition. */
  readonly partitions: readonly Result<LogBounds>[]
  /** Read after `partitions`: if the state is `mirroring`, the logs had only copied records. */
  readonly configs: Result<readonly TopicConfigEntry[]>
}

export interface GroupOffset extends CommittedOffset {
  /** The unfinished offsets of a queue. Undefined before Kafka 4.2 (KIP-1226). */
  readonly lag?: bigint | undefined
}

export interface GroupSnapshot extends GroupListing {
  readonly isQueue: boolean
  readonly members: Result<readonly GroupMemberView[]>
  /** The committed offsets in all topics, or the start offsets of a queue. */
  readonly offsets: Result<readonly GroupOffset[]>
}

export interface ClusterSnapshot {
  /** All topics that the client may describe, including those that are not selected. */
  readonly topicNames: Result<readonly string[]>
  readonly topics: Result<ReadonlyMap<string, TopicSnapshot>>
  readonly groups: Result<ReadonlyMap<string, GroupSnapshot>>
  /** The configs that are set on groups, which need not exist. A missing group has none. */
  readonly groupConfigs: Result<ReadonlyMap<string, Result<Readonly<Record<string, string>>>>>
  /** Undefined unless `acls` are selected. Without an authorizer, SECURITY_DISABLED. */
  readonly acls: Result<readonly Acl[]> | undefined
  /** The names of the SCRAM users. Undefined unless `acls` are selected. */
  readonly users: Result<readonly string[]> | undefined
  /** Undefined unless `quotas` are selected. */
  readonly quotas: Result<readonly ClientQuota[]> | undefined
  /** The IP addresses with quotas, null for the default. Undefined unless `quotas` are selected. */
  readonly quotaAddresses: Result<readonly (string | null)[]> | undefined
}

/** What to read. By default, nothing is selected. */
export interface Selection {
  readonly topics?: (name: string) => boolean
  readonly groups?: ((groupId: string) => boolean) | undefined
  /** Waits for transactions that are committing group offsets. */
  readonly requireStable?: boolean | undefined
  /** Makes the parts that have not been read yet fail with its reason. */
  readonly signal?: AbortSignal | undefined
}

/** How to read the optional parts (optional-reads.ts). */
export interface OptionalSelection {
  readonly resources: readonly Resource[]
  readonly signal: AbortSignal
}

/** Covers a change of leader, but keeps one offline partition from delaying everything else. */
const retryTimeoutMs = 500

/** Groups of these protocol types have no offsets. */
const skippedProtocolTypes = ['connect', 'mirror']

/** Never rejects: a part that cannot be read holds its error. */
export async function readCluster(
  client: Client,
  selection: Selection,
  optional: OptionalSelection,
): Promise<ClusterSnapshot> {
  const { signal, topics: selectsTopic = () => false } = selection
  const scoped = signal === undefined ? client : client.withSignal(signal)
  const listing = settle(scoped.admin.listTopics(), signal)
  const readSelected = async () => {
    const views = required(await listing).filter(({ name }) => selectsTopic(name))
    return readTopics(scoped, views, { signal, retryTimeoutMs })
  }
  const logs = settle(readSelected())
  const [views, topics, groups, settings] = await Promise.all([
    listing,
    logs,
    readGroups(scoped, selection, logs),
    readSettings(client, selection, optional),
  ])
  const topicNames = views instanceof Error ? views : views.map(({ name }) => name)
  return { topicNames, topics, groups, ...settings }
}

async function readSettings(
  client: Client,
  { groups: selectsGroup }: Selection,
  { resources, signal }: OptionalSelection,
) {
  const read = <T>(part: OptionalPart, request: (isolated: Client) => Promise<T>) =>
    optionalReader(client, part).read(request, signal)
  const ifSelected = <T>(resource: Resource, get: () => T) =>
    resources.includes(resource) ? get() : undefined
  const userNames = async ({ admin }: Client) => (await admin.users.list()).map(({ name }) => name)
  const [acls, users, quotas, quotaAddresses, groupConfigs = new Map()] = await Promise.all([
    ifSelected('acls', () => read('acls', ({ admin }) => admin.acls.list())),
    ifSelected('acls', () => read('users', userNames)),
    ifSelected('quotas', () => read('quotas', ({ admin }) => admin.quotas.list())),
    ifSelected('quotas', () => read('quotas', ({ admin }) => admin.quotas.listAddresses())),
    selectsGroup && read('group-configs', (isolated) => readGroupConfigs(isolated, selectsGroup)),
  ])
  return { acls, users, quotas, quotaAddresses, groupConfigs }
}

async function readGroupConfigs(client: Client, selectsGroup: (groupId: string) => boolean) {
  const bulk = client[batchApi].groups({ retryTimeoutMs })
  const configured = await client.admin.configs.list('group').catch(async (error: unknown) => {
    // Listing the configured groups requires Kafka 4.1, and a permission on the cluster.
    if (!isDeniedOrUnsupported(error)) throw error
    return (await bulk.list()).filter(hasOffsets).map(({ groupId }) => groupId)
  })
  const groupIds = configured.filter(selectsGroup)
  const configs = await bulk.configs(groupIds)
  const timeout = configs.find(isTimeout)
  if (timeout !== undefined) throw timeout
  return new Map(zip(groupIds, configs))
}

function hasOffsets({ protocolType }: GroupListing): boolean {
  return !skippedProtocolTypes.includes(protocolType)
}

/** The snapshot of a cluster to which there is no connection. */
export function unreachableCluster(error: Error): ClusterSnapshot {
  const settings = { acls: error, users: error, quotas: error, quotaAddresses: error }
  return { topicNames: error, topics: error, groups: error, groupConfigs: error, ...settings }
}

/** The bounds of each partition, in their order. Takes two or three round trips. */
export async function readLogs(
  client: Client,
  partitions: readonly TopicPartition[],
  options: BulkOptions = {},
): Promise<Result<LogBounds>[]> {
  const topics = client[batchApi].topics(options)
  const [starts, stableEnds] = await Promise.all([
    topics.offsets(partitions, 'start'),
    topics.offsets(partitions, 'stableEnd'),
  ])
  const lower = zip(partitions, zip(starts, stableEnds))
  const online = lower.flatMap(([at, [, stableEnd]]) => (stableEnd instanceof Error ? [] : at))
  const ends = new Map(zip(online, await topics.offsets(online, 'end')))
  const unstable = lower.flatMap(([at, [, stableEnd]]) =>
    (known(stableEnd) ?? Infinity) < (known(ends.get(at)) ?? 0n) ? at : [],
  )
  const later = new Map(zip(unstable, await topics.offsets(unstable, 'stableEnd')))
  return lower.map(([at, [start, stableEnd]]) => {
    if (start instanceof Error) return start
    if (stableEnd instanceof Error) return stableEnd
    const end = ends.get(at) as Result<bigint>
    if (end instanceof Error) return end
    return { start, stableEnd, end, hasOpenTransaction: (known(later.get(at)) ?? end) < end }
  })
}

async function readTopics(client: Client, views: readonly TopicView[], options: BulkOptions) {
  const all = views.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition }) => ({ topic, partition })),
  )
  const logs = Map.groupBy(zip(all, await readLogs(client, all, options)), ([{ topic }]) => topic)
  const described = await client[batchApi].topics(options).configs(views.map(({ name }) => name))
  return new Map(
    zip(views, described).map(([{ name, topicId }, configs]): [string, TopicSnapshot] => {
      const partitions = (logs.get(name) ?? []).map(([, bounds]) => bounds)
      return [name, { name, topicId, partitions, configs }]
    }),
  )
}

/** The part of {@link readCluster} that concerns groups. */
export async function readGroups(
  client: Client,
  { groups: selectsGroup, requireStable = false, signal }: Selection,
  logs?: Promise<ClusterSnapshot['topics']>,
): Promise<ClusterSnapshot['groups']> {
  if (selectsGroup === undefined) return new Map()
  const bulk = client[batchApi].groups(requireStable ? { signal } : { signal, retryTimeoutMs })
  const all = await settle(bulk.list(), signal)
  if (all instanceof Error) return all
  const listed = all.filter((group) => selectsGroup(group.groupId) && hasOffsets(group))
  const isQueue = ({ protocolType }: GroupListing) => protocolType === 'share'
  const [queues, consumers] = [listed.filter(isQueue), listed.filter((group) => !isQueue(group))]
  // Members come first, so the offsets of an empty group include the commit of its last member.
  const members = await bulk.members(listed)
  const topics = queues.length > 0 ? known(await logs) : undefined
  const [committed, starts] = await Promise.all([
    bulk.offsets(consumers, { requireStable }),
    bulk.startOffsets(queues),
  ])
  const positions = starts.map((result) =>
    result instanceof Error
      ? result
      : result.map((start) => positionOf(start, topics?.get(start.topic))),
  )
  const byGroup = new Map([...zip(consumers, committed), ...zip(queues, positions)])
  const groups = zip(listed, members).map(([group, members]): [string, GroupSnapshot] => {
    const result = byGroup.get(group) as GroupSnapshot['offsets']
    // The group may have expired since it was listed.
    const offsets = hasKafkaError(result, kafkaErrors.GROUP_ID_NOT_FOUND) ? [] : result
    return [group.groupId, { ...group, isQueue: isQueue(group), members, offsets }]
  })
  return new Map(groups)
}

/**
 * Apache Kafka reports a start offset that trails the last acknowledgement, so a drained queue
 * would repeat its last jobs. Without lag, a queue has finished all that its log had before.
 * `earlier` must have been read before `start`, or a job that arrived in between would be skipped.
 */
function positionOf(
  start: Omit<GroupOffset, 'leaderEpoch' | 'metadata'> & { readonly isExact: boolean },
  earlier: TopicSnapshot | undefined,
): GroupOffset {
  const { topic, partition, lag, isExact } = start
  const end = known(earlier?.partitions[partition])?.stableEnd ?? 0n
  const offset = lag === 0n && !isExact ? max(start.offset, end) : start.offset
  return { topic, partition, offset, lag, leaderEpoch: -1, metadata: '' }
}
