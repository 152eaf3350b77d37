import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { listFromAllBrokers } from '../admin/all-brokers.ts'
import {
  classicGroupView,
  consumerGroupView,
  type GroupListing,
  type GroupMemberView,
  type GroupView,
  shareGroupView,
} from '../admin/group-views.ts'
import { listGroupsOn } from '../admin/list-groups.ts'
import {
  alterStartOffsetsOn,
  type ShareCounts,
  type StartOffset,
  startOffsetsIn,
} from '../admin/share-offsets.ts'
import type { Connection } from '../connection/connection.ts'
import { checkErrorCode } from '../errors.ts'
import {
  type CommittedOffset,
  commitOffsets,
  fetchOffsets,
  maxVersionWithTopicNames,
  type OffsetToCommit,
  offsetsIn,
} from '../groups/committed-offsets.ts'
import { alterConfigs, type ConfigChange, describeConfigs } from './bulk-configs.ts'
import { asError, type Dispatcher, type Result, resultsOf } from './dispatcher.ts'

interface Group {
  readonly groupId: string
}

export interface GroupOffsets extends Group {
  readonly offsets: readonly OffsetToCommit[]
}

interface QueuePosition extends StartOffset, ShareCounts {
  /** False on Apache Kafka, which reports the start offset from before the last acknowledgement. */
  readonly isExact: boolean
}

type Members = readonly GroupMemberView[]

/** The first versions that take several groups, both of Kafka 3.0 (KIP-699, KIP-709). */
const batchedVersions = { findCoordinator: 4, offsetFetch: 8 }
/** Kafka 4.0 introduced both group configs and this version of DescribeGroups. */
const describeGroupsVersionWithConfigs = 6

const idOf = ({ groupId }: Group) => groupId

/**
 * Operations on many distinct groups, with one request per coordinator. Where the protocol takes
 * only one group, the requests are sent together. Except for `list` and `forbidden`, no method
 * rejects: each resolves with a result for every group, in their order.
 */
export class BulkGroups {
  readonly #dispatcher: Dispatcher
  readonly #coordinators = new Map<string, Result<number>>()

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher
  }

  /** Lists all groups, and remembers their coordinators. */
  async list(): Promise<GroupListing[]> {
    const all = await listFromAllBrokers(this.#dispatcher.cluster, async (connection, nodeId) => {
      const groups = await listGroupsOn(connection)
      for (const { groupId } of groups) this.#coordinators.set(groupId, nodeId)
      return groups
    })
    // Two brokers may list a group while it moves.
    return [...new Map(all.map((group) => [group.groupId, group])).values()]
  }

  /** The groups among `groupIds`, existing or not, that this client may not describe. */
  async forbidden(groupIds: readonly string[]): Promise<string[]> {
    // Any broker authorizes a group before it checks whether it is the coordinator.
    const request = { groups: groupIds, includeAuthorizedOperations: false }
    const { groups } = await this.#dispatcher.cluster.sendToAnyBroker(apis.describeGroups, request)
    const denied = kafkaErrors.GROUP_AUTHORIZATION_FAILED.code
    return groups.filter(({ errorCode }) => errorCode === denied).map(idOf)
  }

  /** A group that no longer has its listed type fails with GROUP_ID_NOT_FOUND. */
  members(groups: readonly GroupListing[]): Promise<Result<Members>[]> {
    return this.#route<GroupListing, Members>(groups, async (connection, local) => {
      const active = local.filter(({ state }) => state !== 'Empty')
      const members = new Map<Group | undefined, Result<Members>>()
      const requests = Array.from(
        Map.groupBy(active, ({ type }) => type),
        async ([type, listed]) => {
          const results = await describeMembers(connection, type, listed.map(idOf))
          for (const [at, result] of results.entries()) members.set(listed[at], result)
        },
      )
      await Promise.all(requests)
      return local.map((group) => members.get(group) ?? [])
    })
  }

  /** The committed offsets. `requireStable` waits for transactions that are committing some. */
  offsets(
    groups: readonly Group[],
    { requireStable = false } = {},
  ): Promise<Result<CommittedOffset[]>[]> {
    return this.#route<Group, CommittedOffset[]>(groups, async (connection, local) => {
      if (connection.versionOf(apis.offsetFetch) < batchedVersions.offsetFetch)
        return each(local, ({ groupId }) => fetchOffsets(connection, groupId, { requireStable }))
      const all = { memberId: null, memberEpoch: -1, topics: null }
      const requested = local.map(({ groupId }) => ({ groupId, ...all }))
      const response = await connection.request(
        apis.offsetFetch,
        { groupId: '', topics: null, requireStable, groups: requested },
        { maxVersion: maxVersionWithTopicNames },
      )
      return resultsOf(local.map(idOf), response.groups, idOf, (group, groupId) =>
        offsetsIn(group, groupId, connection),
      )
    })
  }

  /** The start offsets of share groups. */
  startOffsets(groups: readonly Group[]): Promise<Result<QueuePosition[]>[]> {
    return this.#route<Group, QueuePosition[]>(groups, async (connection, local) => {
      const all = { topics: null, details: { countsDelayed: false } }
      const response = await connection.request(apis.describeShareGroupOffsets, {
        groups: local.map(({ groupId }) => ({ groupId, ...all })),
      })
      const isExact = connection.featureLevel('naru.version') > 0
      return resultsOf(local.map(idOf), response.groups, idOf, (group, groupId) =>
        startOffsetsIn(group, groupId, connection).map((entry) => ({ ...entry, isExact })),
      )
    })
  }

  /** Commits the offsets of groups without members. */
  commit(groups: readonly GroupOffsets[]): Promise<Result<void>[]> {
    return this.#route(groups, (connection, local) =>
      each(local, ({ groupId, offsets }) => commitOffsets(connection, groupId, { offsets })),
    )
  }

  /** Sets the start offsets of share groups without members. */
  alterStartOffsets(groups: readonly GroupOffsets[]): Promise<Result<void>[]> {
    return this.#route(groups, (connection, local) =>
      each(local, ({ groupId, offsets }) => alterStartOffsetsOn(connection, groupId, offsets)),
    )
  }

  /** The configs that are set on each group. There are none before Kafka 4.0. */
  configs(groupIds: readonly string[]): Promise<Result<Record<string, string>>[]> {
    const dispatcher = this.#dispatcher
    return dispatcher.inSlices<string, Record<string, string>>(groupIds, async (slice) => {
      const version = await dispatcher.cluster.versionOf(apis.describeGroups)
      if (version < describeGroupsVersionWithConfigs) return slice.map(() => ({}))
      const results = await describeConfigs(dispatcher, 'group', slice, (name, value, source) =>
        source === 'group' && value !== null ? [[name, value] as const] : [],
      )
      return results.map((all) => (all instanceof Error ? all : Object.fromEntries(all.flat())))
    })
  }

  alterConfigs(changes: readonly ConfigChange[]): Promise<Result<void>[]> {
    return alterConfigs(this.#dispatcher, 'group', changes)
  }

  #route<Item extends Group, T = void>(
    groups: readonly Item[],
    send: (connection: Connection, groups: readonly Item[]) => Promise<Result<NoInfer<T>>[]>,
  ): Promise<Result<T>[]> {
    const known = this.#coordinators
    const locate = async (pending: readonly Item[], isRetry: boolean) => {
      const unknown = pending.map(idOf).filter((id) => isRetry || typeof known.get(id) !== 'number')
      for (const [at, node] of (await this.#findCoordinators(unknown)).entries())
        known.set(unknown[at] as string, node)
      return pending.map(({ groupId }) => known.get(groupId) as Result<number>)
    }
    return this.#dispatcher.route<Item, T>(groups, locate, send)
  }

  async #findCoordinators(groupIds: string[]): Promise<Result<number>[]> {
    if (groupIds.length === 0) return []
    const { cluster } = this.#dispatcher
    if ((await cluster.versionOf(apis.findCoordinator)) < batchedVersions.findCoordinator)
      return each(groupIds, (groupId) => cluster.coordinatorOf(groupId))
    const request = { key: '', keyType: 0, coordinatorKeys: groupIds }
    // The metadata has the addresses of the coordinators.
    const [{ coordinators }] = await Promise.all([
      cluster.sendToAnyBroker(apis.findCoordinator, request),
      cluster.metadata([]),
    ])
    return resultsOf(
      groupIds,
      coordinators,
      ({ key }) => key,
      ({ key, errorCode, errorMessage: message, nodeId }) => {
        checkErrorCode(errorCode, `find the coordinator of group ${key}`, { message })
        return nodeId
      },
    )
  }
}

function each<Item, T>(items: readonly Item[], send: (item: Item) => Promise<T>) {
  return Promise.all(items.map((item) => send(item).catch(asError)))
}

async function describeMembers(connection: Connection, type: string, groupIds: string[]) {
  const request = { groupIds, groups: groupIds, includeAuthorizedOperations: false }
  const membersIn = <Entry extends Group & { errorCode: number; errorMessage: string | null }>(
    { groups }: { readonly groups: readonly Entry[] },
    viewOf: (group: Entry, coordinator: number) => GroupView,
  ) =>
    resultsOf(groupIds, groups, idOf, (group, groupId) => {
      checkErrorCode(group.errorCode, `describe group ${groupId}`, { message: group.errorMessage })
      return viewOf(group, -1).members
    })
  if (type === 'share')
    return membersIn(await connection.request(apis.shareGroupDescribe, request), shareGroupView)
  if (type !== 'consumer')
    return membersIn(await connection.request(apis.describeGroups, request), classicGroupView)
  return membersIn(await connection.request(apis.consumerGroupDescribe, request), consumerGroupView)
}
