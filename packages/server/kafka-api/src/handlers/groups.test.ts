// Tests version-specific translation in the group handlers. Group semantics are tested in
// group-coordinator.
import { OffsetFetcher } from '@naru/coordinators'
import { idOf, TestCluster } from '@naru/metadata/testing'
import { kafkaErrors, zeroTopicId } from '@naru/model'
import { closeConnection, type Handler, type HandlerContext } from '@naru/network'
import type { Action } from '@naru/pipeline'
import type { apis, RequestOf } from '@naru/protocol'
import { beforeEach, describe, expect, it, vi } from 'vitest'
import { BatchExecutor } from '../batch-executor.ts'
import type { Ports } from '../ports.ts'
import { LocalGroups } from '../testing/local-groups.ts'
import { consumerGroupHeartbeat } from './consumer-group-heartbeat.ts'
import { describeGroups } from './describe-groups.ts'
import { findCoordinator } from './find-coordinator.ts'
import { heartbeat as classicHeartbeat } from './heartbeat.ts'
import { joinGroup } from './join-group.ts'
import { leaveGroup } from './leave-group.ts'
import { offsetCommit } from './offset-commit.ts'
import { offsetFetch } from './offset-fetch.ts'
import { syncGroup } from './sync-group.ts'

type Apis = typeof apis

const executor = new BatchExecutor({ monotonic: () => 0, setImmediate() {} })
let ports: Pick<Ports, 'executor' | 'groups' | 'transactions' | 'metadata' | 'offsetFetcher'>
let cluster: TestCluster
let restoredEnd: bigint | undefined
beforeEach(() => {
  cluster = new TestCluster(1)
  cluster.topic([1])
  const groups = new LocalGroups(cluster)
  const metadata = { image: cluster.image } as never
  ports = {
    executor,
    groups,
    transactions: {} as never,
    offsetFetcher: new OffsetFetcher({
      nodeId: 1,
      groups,
      metadata,
      restoredEnds: async (partitions) => partitions.map(() => restoredEnd),
      operations: { register() {} } as never,
      clock: { monotonic: () => 0 } as never,
    }),
    metadata,
  }
})

async function send<Q, R>(handler: Handler<Q, R>, apiVersion: number, request: Q): Promise<R> {
  const context = { apiVersion, listener: 'PLAINTEXT', clientId: 'c', clientAddress: '127.0.0.1' }
  // On a closing connection, no request waits for a coordinator.
  const onClose: HandlerContext['onClose'] = (callback) => callback()
  return (await handler.handle(request, { ...context, onClose } as HandlerContext)) as R
}

function join(version: number, fields: Partial<RequestOf<Apis['joinGroup']>> = {}) {
  return send(joinGroup(ports), version, {
    groupId: 'g',
    memberId: '',
    groupInstanceId: null,
    reason: null,
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    protocolType: 'any',
    protocols: [{ name: 'p', metadata: Buffer.from([0, 255]) }],
    ...fields,
  })
}

function heartbeat(version: number, fields: Partial<RequestOf<Apis['consumerGroupHeartbeat']>>) {
  return send(consumerGroupHeartbeat(ports), version, {
    groupId: 'g',
    memberId: '',
    memberEpoch: 0,
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: 1_000,
    subscribedTopicNames: ['orders'],
    subscribedTopicRegex: null,
    serverAssignor: null,
    topicPartitions: [],
    ...fields,
  })
}

async function commit(version: number, memberId: string, generationIdOrMemberEpoch: number) {
  const offset = { partitionIndex: 0, committedOffset: 7n, committedLeaderEpoch: -1 }
  const partitions = [{ ...offset, committedMetadata: null }]
  const { topics } = await send(offsetCommit(ports), version, {
    groupId: 'g',
    memberId,
    generationIdOrMemberEpoch,
    groupInstanceId: null,
    retentionTimeMs: -1n,
    topics: [{ name: 'orders', topicId: idOf(1), partitions }],
  })
  return topics[0]?.partitions[0]?.errorCode
}

describe('FindCoordinator', () => {
  it('looks up one group before v4, and a batch with per-key errors from v4 (KIP-699)', async () => {
    const request = { key: 'nowhere', keyType: 0, coordinatorKeys: ['g', 'nowhere'] }
    const unavailable = { errorCode: kafkaErrors.COORDINATOR_NOT_AVAILABLE.code, nodeId: -1 }
    expect(await send(findCoordinator(ports), 3, request)).toMatchObject(unavailable)
    expect(await send(findCoordinator(ports), 4, request)).toMatchObject({
      errorCode: 0,
      coordinators: [
        { key: 'g', errorCode: 0, nodeId: 1 },
        { key: 'nowhere', ...unavailable },
      ],
    })
  })
})

describe('JoinGroup', () => {
  it('requires a member id from v4, except for static members (KIP-394, KIP-345)', async () => {
    const required = kafkaErrors.MEMBER_ID_REQUIRED.code
    expect(await join(3)).toMatchObject({ errorCode: 0, memberId: 'c-1' })
    expect(await join(4, { groupId: 'h' })).toMatchObject({ errorCode: required, memberId: 'c-2' })
    const rejoined = await join(4, { groupId: 'h', memberId: 'c-2' })
    expect(rejoined).toMatchObject({ errorCode: 0, memberId: 'c-2' })
    const staticJoin = await join(5, { groupId: 'i', groupInstanceId: 'one' })
    expect(staticJoin).toMatchObject({ errorCode: 0, memberId: 'one-4' })
  })

  it('returns the protocol type and name, and treats metadata and assignments as opaque', async () => {
    const { memberId, generationId, ...joined } = await join(7, { groupInstanceId: 'one' })
    expect(joined).toMatchObject({ protocolType: 'any', protocolName: 'p' })
    expect(joined.members[0]?.metadata).toEqual(Buffer.from([0, 255]))
    const identity = { groupId: 'g', memberId, generationId, groupInstanceId: 'one' }
    const assignments = [{ memberId, assignment: Buffer.from([255, 0]) }]
    const protocol = { protocolType: 'any', protocolName: 'p' }
    const synced = await send(syncGroup(ports), 5, { ...identity, ...protocol, assignments })
    expect(synced).toMatchObject({ ...protocol, assignment: Buffer.from([255, 0]) })
  })

  it('returns an empty protocol name on error before v7, and null from v7', async () => {
    const invalid = { sessionTimeoutMs: 1 }
    expect(await join(6, invalid)).toMatchObject({ protocolName: '' })
    expect(await join(7, invalid)).toMatchObject({ protocolName: null })
  })
})

it('LeaveGroup takes one member before v3, and a batch with per-member errors from v3 (KIP-345)', async () => {
  const { memberId } = await join(3)
  const unknown = kafkaErrors.UNKNOWN_MEMBER_ID.code
  const members = [memberId, 'x'].map((id) => {
    return { memberId: id, groupInstanceId: null, reason: null }
  })
  const leave = (version: number, id: string) =>
    send(leaveGroup(ports), version, { groupId: 'g', memberId: id, members })
  expect(await leave(2, 'x')).toMatchObject({ errorCode: unknown })
  expect(await leave(3, '')).toMatchObject({
    errorCode: 0,
    members: [{ errorCode: 0 }, { errorCode: unknown }],
  })
})

it('DescribeGroups reports an unknown group as Dead, with an error from v6 (KIP-1043)', async () => {
  const request = { groups: ['x'], includeAuthorizedOperations: false }
  const described = (errorCode: number) => ({ groups: [{ groupState: 'Dead', errorCode }] })
  expect(await send(describeGroups(ports), 5, request)).toMatchObject(described(0))
  const missing = kafkaErrors.GROUP_ID_NOT_FOUND.code
  expect(await send(describeGroups(ports), 6, request)).toMatchObject(described(missing))
})

describe('consumer-protocol members (KIP-848)', () => {
  it('generate their own ids from v1 (KIP-1082)', async () => {
    expect(await heartbeat(0, {})).toMatchObject({ errorCode: 0, memberId: 'c-1' })
    expect(await heartbeat(1, {})).toMatchObject({ errorCode: kafkaErrors.INVALID_REQUEST.code })
  })

  it('must commit and fetch offsets at their current epoch', async () => {
    const { memberEpoch } = await heartbeat(1, { memberId: 'm' })
    const stale = kafkaErrors.STALE_MEMBER_EPOCH.code
    expect(await commit(9, 'm', memberEpoch)).toBe(0)
    expect(await commit(9, 'm', memberEpoch - 1)).toBe(stale)
    expect(await commit(8, 'm', memberEpoch - 1)).toBe(kafkaErrors.UNSUPPORTED_VERSION.code)
    const fetched = async (epoch: number) => {
      const group = { groupId: 'g', memberId: 'm', memberEpoch: epoch, topics: null }
      const request = { groupId: '', topics: null, requireStable: false, groups: [group] }
      return (await send(offsetFetch(ports), 9, request)).groups[0]?.errorCode
    }
    expect([await fetched(memberEpoch), await fetched(memberEpoch - 1)]).toEqual([0, stale])
  })
})

describe('during a failover', () => {
  const member = { groupId: 'g', memberId: 'm', generationId: 1, groupInstanceId: null }
  const failWith = (name: keyof typeof kafkaErrors) =>
    Object.assign(ports.groups, { execute: async () => kafkaErrors[name] })

  it.each([
    ['COORDINATOR_LOAD_IN_PROGRESS', 'NONE', 'REBALANCE_IN_PROGRESS'],
    ['NOT_COORDINATOR', 'NOT_COORDINATOR', 'NOT_COORDINATOR'],
  ] as const)('%s is %s for Heartbeat and %s for SyncGroup', async (cause, ...expected) => {
    failWith(cause)
    const sync = { ...member, protocolType: null, protocolName: null, assignments: [] }
    expect([
      await send(classicHeartbeat(ports), 4, member),
      await send(syncGroup(ports), 5, sync),
    ]).toMatchObject(expected.map((name) => ({ errorCode: kafkaErrors[name].code })))
  })

  it.each([
    'COORDINATOR_LOAD_IN_PROGRESS',
    'COORDINATOR_NOT_AVAILABLE',
    'NOT_COORDINATOR',
  ] as const)('%s is a load for each partition of an OffsetFetch before v8', async (cause) => {
    failWith(cause)
    const errorCode = kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS.code
    const topics = [{ name: 't', partitionIndexes: [0] }]
    const request = { groupId: 'g', topics, requireStable: false, groups: [] }
    for (const version of [1, 3, 7]) {
      const response = await send(offsetFetch(ports), version, request)
      expect(response).toMatchObject({ errorCode, topics: [{ partitions: [{ errorCode }] }] })
    }
  })
})

describe('OffsetFetch of a group that another broker coordinates', () => {
  const { GROUP_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED } = kafkaErrors
  const stored = { partition: 0, offset: 7n, leaderEpoch: -1, metadata: '', isUnstable: false }
  const fetch = vi.fn<ReturnType<OffsetFetcher['forRequest']>>()
  function fetchAs(version: number, names: string[], denials: Record<string, unknown> = {}) {
    const topics = names.map((name) => ({ name, topicId: idOf(1), partitionIndexes: [0] }))
    const groups = [{ groupId: 'g', memberId: null, memberEpoch: -1, topics }]
    const access = {
      check: (_: unknown, action: Action) => denials[action.resourceName ?? ''],
    } as never
    const handler = offsetFetch({ ...ports, access, offsetFetcher: { forRequest: () => fetch } })
    return send(handler, version, { groupId: '', topics: null, requireStable: false, groups })
  }
  beforeEach(() => {
    fetch.mockReset().mockResolvedValue([{ ...stored, topic: 'orders', topicId: idOf(1) }])
  })

  it('forwards only what the client may describe', async () => {
    const denied = await fetchAs(9, ['orders'], { g: GROUP_AUTHORIZATION_FAILED })
    expect(denied.groups).toMatchObject([
      { errorCode: GROUP_AUTHORIZATION_FAILED.code, topics: [] },
    ])
    const partly = await fetchAs(9, ['secret', 'orders'], { secret: TOPIC_AUTHORIZATION_FAILED })
    expect(partly.groups[0]?.topics.map(({ partitions }) => partitions[0])).toMatchObject([
      { errorCode: TOPIC_AUTHORIZATION_FAILED.code, committedOffset: -1n },
      { errorCode: 0, committedOffset: 7n },
    ])
    expect(fetch.mock.calls).toMatchObject([[{ topics: [{ name: 'orders' }] }]])
  })

  it('does not return the offset of another topic of the same name', async () => {
    const fetched = async () => (await fetchAs(10, ['orders'])).groups[0]?.topics[0]?.partitions
    expect(await fetched()).toMatchObject([{ committedOffset: 7n }])
    fetch.mockResolvedValue([{ ...stored, topic: 'orders', topicId: idOf(2) }])
    expect(await fetched()).toMatchObject([{ committedOffset: -1n }])
  })

  it('closes the connection if that broker does not respond', async () => {
    fetch.mockResolvedValue(undefined)
    expect(await fetchAs(9, ['orders'])).toBe(closeConnection)
  })
})

describe('OffsetFetch after a restore', () => {
  const orders = { name: 'orders', topicId: zeroTopicId, partitionIndexes: [0] }
  async function fetch(topics: (typeof orders)[] | null = [orders]) {
    const request = { groupId: 'g', topics, requireStable: false, groups: [] }
    const response = await send(offsetFetch(ports), 5, request)
    return response.errorCode || response.topics[0]?.partitions[0]?.committedOffset
  }
  beforeEach(async () => {
    await commit(8, '', -1)
    cluster.runOrThrow({ type: 'startHistory', cause: 'restored-disks', parentId: 0n })
  })

  it.each([
    { end: 3n, expected: 3n },
    { end: 9n, expected: 7n },
  ])('returns offset 7 as $expected if the partition was restored up to $end', async (test) => {
    restoredEnd = test.end
    expect([await fetch(), await fetch(null)]).toEqual([test.expected, test.expected])
  })

  it('makes a consumer wait for the leader, but not a listing', async () => {
    restoredEnd = undefined
    const { code } = kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS
    expect([await fetch(), await fetch(null)]).toEqual([code, 7n])
  })

  it('keeps a later commit, although the clock of its coordinator is before the restore', async () => {
    restoredEnd = 3n
    await commit(8, '', -1)
    expect(await fetch()).toBe(7n)
  })
})

it('OffsetFetch with requireStable returns committed offsets (KIP-447)', async () => {
  await commit(8, '', -1)
  const topics = [{ name: 'orders', topicId: zeroTopicId, partitionIndexes: [0] }]
  const request = { groupId: 'g', topics, requireStable: true, groups: [] }
  const response = await send(offsetFetch(ports), 7, request)
  expect(response.topics[0]?.partitions[0]).toMatchObject({ errorCode: 0, committedOffset: 7n })
})

it('rejects an invalid subscription pattern with the reason', async () => {
  expect(await heartbeat(1, { memberId: 'a', subscribedTopicRegex: 'a(?!b)' })).toMatchObject({
    errorCode: kafkaErrors.INVALID_REGULAR_EXPRESSION.code,
    errorMessage: expect.stringContaining('which has no lookahead'),
  })
})
