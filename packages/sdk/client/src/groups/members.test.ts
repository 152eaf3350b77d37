// Checks the requests and assignment changes of both member types against a scripted coordinator.

import { SimulatedClock } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { type Api, consumerAssignment } from '@naru/protocol'
import { beforeEach, describe, expect, it } from 'vitest'
import type { Cluster } from '../cluster.ts'
import { formatPartition, type TopicPartition } from '../partition-views.ts'
import { ClassicMember } from './classic-member.ts'
import { ConsumerMember } from './consumer-member.ts'
import type { CoordinatorClient } from './coordinator-client.ts'
import {
  type AssignmentHandler,
  difference,
  type MemberHost,
  type Membership,
} from './membership.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAEA'
const { REBALANCE_IN_PROGRESS, UNKNOWN_MEMBER_ID, MEMBER_ID_REQUIRED } = kafkaErrors
const { FENCED_MEMBER_EPOCH, ILLEGAL_GENERATION } = kafkaErrors
const { FENCED_INSTANCE_ID, UNRELEASED_INSTANCE_ID } = kafkaErrors

let clock: SimulatedClock
/** Requests and assignment changes, in order. */
let trace: string[]
let handler: FakeAssignmentHandler
/** Queued responses by API name. The last response repeats. */
let script: Map<string, object[]>

class FakeAssignmentHandler implements AssignmentHandler {
  partitions: TopicPartition[] = []
  isStalled = false
  /** Processing time of the in-flight record. */
  busyMs = 0
  /** Duration of the `onLost` callback. */
  lostMs = 0

  async add(partitions: readonly TopicPartition[]) {
    if (partitions.length > 0) trace.push(`add ${format(partitions)}`)
    this.partitions = [...this.partitions, ...partitions]
  }

  async revoke(partitions: readonly TopicPartition[]) {
    if (partitions.length === 0) return
    await clock.sleep(this.busyMs)
    trace.push(`revoke ${format(partitions)}`)
    this.partitions = difference(this.partitions, partitions)
  }

  async lose() {
    if (this.partitions.length > 0) trace.push(`lose ${format(this.partitions)}`)
    this.partitions = []
    if (this.lostMs > 0) await clock.sleep(this.lostMs)
  }

  async idle() {
    await clock.sleep(this.busyMs)
    this.isStalled = false
  }
}

const format = (partitions: readonly TopicPartition[]) => partitions.map(formatPartition).join(' ')

function respond(api: Api<never, unknown>, request: Record<string, unknown>): object {
  const entries = ['memberId', 'generationId', 'memberEpoch', 'topicPartitions']
    .filter((name) => name in request)
    .map((name) => JSON.stringify(request[name]))
  trace.push(`${api.name} ${entries.join(' ')}`)
  const responses = script.get(api.name) ?? []
  return (responses.length > 1 ? responses.shift() : responses[0]) ?? { errorCode: 0 }
}

const coordinator = {
  connection: async () => ({
    request: async (api: Api<never, unknown>, request: Record<string, unknown>) =>
      respond(api, request),
  }),
  requestBlocking: async (api: Api<never, unknown>, request: Record<string, unknown>) => {
    await clock.sleep(1)
    return respond(api, request)
  },
  backOff: (error: unknown) => Promise.reject(error),
  resetBackoff() {},
  close() {},
} as unknown as CoordinatorClient

function cluster(): Cluster {
  const topic = { name: 't', topicId, errorCode: 0, partitions: [] }
  const random = { uint32: () => 0, bytes: (length: number) => Buffer.alloc(length, 1) }
  return { clock, random, metadata: async () => ({ topics: [topic] }) } as unknown as Cluster
}

beforeEach(() => {
  clock = new SimulatedClock()
  trace = []
  handler = new FakeAssignmentHandler()
  script = new Map()
})

/** Runs the member for `ms`, stops it and returns the trace. */
async function runFor(member: Membership, ms: number): Promise<string[]> {
  const running = member.run()
  await clock.drive(clock.sleep(ms))
  member.stop()
  await clock.drive(running)
  return trace
}

describe('classic', () => {
  function member(options: { instanceId?: string; isCooperative?: boolean } = {}) {
    const strategies = options.isCooperative ? ['cooperative-sticky' as const] : ['range' as const]
    const timeouts = {
      heartbeatIntervalMs: 100,
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 60_000,
      topicRefreshIntervalMs: 30_000,
    }
    const { instanceId = null } = options
    return new ClassicMember(
      cluster(),
      { groupId: 'g', topics: ['t'], strategies, instanceId, ...timeouts },
      { coordinator, handler },
    )
  }

  const joined = (generationId: number, protocolName = 'range') => {
    return { errorCode: 0, generationId, memberId: 'm', leader: 'other', protocolName }
  }
  const synced = (...partitions: number[]) => {
    const assignedPartitions = [{ topic: 't', partitions }]
    const assignment = consumerAssignment.encode(3, { assignedPartitions, userData: null })
    return { errorCode: 0, assignment }
  }

  it('rejoins with the assigned member id (KIP-394) and leaves on stop', async () => {
    script.set('JoinGroup', [{ errorCode: MEMBER_ID_REQUIRED.code, memberId: 'm' }, joined(1)])
    script.set('SyncGroup', [synced(0)])
    expect(await runFor(member(), 50)).toEqual([
      'JoinGroup ""',
      'JoinGroup "m"',
      'SyncGroup "m" 1',
      'add t:0',
      'revoke t:0',
      'LeaveGroup "m"',
    ])
  })

  it('revokes all partitions before rejoining, and heartbeats during revocation', async () => {
    script.set('JoinGroup', [joined(1), joined(2)])
    script.set('SyncGroup', [synced(0, 1), synced(1)])
    script.set('Heartbeat', [{ errorCode: REBALANCE_IN_PROGRESS.code }, { errorCode: 0 }])
    handler.busyMs = 250
    expect((await runFor(member(), 380)).slice(3, 9)).toEqual([
      'Heartbeat "m" 1',
      'Heartbeat "m" 1',
      'Heartbeat "m" 1',
      'revoke t:0 t:1',
      'JoinGroup "m"',
      'SyncGroup "m" 2',
    ])
  })

  it('revokes only migrating partitions under a cooperative strategy, then rejoins (KIP-429)', async () => {
    script.set(
      'JoinGroup',
      [1, 2, 3].map((id) => joined(id, 'cooperative-sticky')),
    )
    script.set('SyncGroup', [synced(0, 1), synced(1), synced(1)])
    script.set('Heartbeat', [{ errorCode: REBALANCE_IN_PROGRESS.code }, { errorCode: 0 }])
    expect((await runFor(member({ isCooperative: true }), 150)).slice(2, -2)).toEqual([
      'add t:0 t:1',
      'Heartbeat "m" 1',
      'JoinGroup "m"',
      'SyncGroup "m" 2',
      'revoke t:0',
      'JoinGroup "m"',
      'SyncGroup "m" 3',
    ])
  })

  it.each([
    [UNKNOWN_MEMBER_ID, '""'],
    [ILLEGAL_GENERATION, '"m"'],
  ])('loses its partitions and rejoins when a heartbeat returns $name', async (error, id) => {
    script.set('JoinGroup', [joined(1)])
    script.set('SyncGroup', [synced(0)])
    script.set('Heartbeat', [{ errorCode: error.code }, { errorCode: 0 }])
    expect((await runFor(member(), 150)).slice(3, 6)).toEqual([
      'Heartbeat "m" 1',
      'lose t:0',
      `JoinGroup ${id}`,
    ])
  })

  it('sends no LeaveGroup as a static member (KIP-345)', async () => {
    script.set('JoinGroup', [joined(1)])
    script.set('SyncGroup', [synced(0)])
    expect((await runFor(member({ instanceId: 'i' }), 50)).at(-1)).toBe('revoke t:0')
  })

  it('leaves the group while processing is stalled, then rejoins', async () => {
    script.set('JoinGroup', [joined(1)])
    script.set('SyncGroup', [synced(0)])
    handler.busyMs = 500
    const running = member()
    void clock.sleep(50).then(() => {
      handler.isStalled = true
    })
    expect((await runFor(running, 700)).slice(2, 6)).toEqual([
      'add t:0',
      'lose t:0',
      'LeaveGroup "m"',
      'JoinGroup ""',
    ])
  })

  it('loses its partitions when no heartbeat succeeds for a session timeout', async () => {
    script.set('JoinGroup', [joined(1)])
    script.set('SyncGroup', [synced(0)])
    script.set('Heartbeat', [new Promise(() => {})])
    expect((await runFor(member(), 10_050)).slice(3, 6)).toEqual([
      'Heartbeat "m" 1',
      'lose t:0',
      'JoinGroup "m"',
    ])
  })

  it('honors a rejoin that is requested during a rebalance', async () => {
    script.set('JoinGroup', [joined(1), joined(2)])
    script.set('SyncGroup', [synced(0)])
    const joining = member()
    void clock.sleep(1).then(() => joining.requestRejoin())
    expect(await runFor(joining, 50)).toContain('SyncGroup "m" 2')
  })

  it('fails on a non-retriable error', async () => {
    script.set('JoinGroup', [{ errorCode: kafkaErrors.INCONSISTENT_GROUP_PROTOCOL.code }])
    const expected = { kafka: { name: 'INCONSISTENT_GROUP_PROTOCOL' } }
    await expect(clock.drive(member().run())).rejects.toMatchObject(expected)
  })
})

describe('consumer (KIP-848)', () => {
  const id = '"AQEBAQEBAQEBAQEBAQEBAQ"'

  function member(instanceId: string | null = null, host?: MemberHost) {
    const options = { groupId: 'g', topics: ['t'], instanceId, assignor: null, rack: null }
    const memberOptions = {
      memberId: JSON.parse(id),
      rebalanceTimeoutMs: 60_000,
      topicRefreshIntervalMs: 30_000,
      host,
    }
    return new ConsumerMember(cluster(), { ...options, ...memberOptions }, { coordinator, handler })
  }

  function heartbeatResponse(memberEpoch: number, partitions?: readonly number[]) {
    const topicPartitions = partitions && [{ topicId, partitions }]
    const assignment = topicPartitions === undefined ? null : { topicPartitions }
    return { errorCode: 0, errorMessage: null, memberEpoch, heartbeatIntervalMs: 100, assignment }
  }
  const owned = (...partitions: number[]) => JSON.stringify([{ topicId, partitions }])

  it('acknowledges each assignment change immediately and only once', async () => {
    script.set('ConsumerGroupHeartbeat', [
      ...[
        heartbeatResponse(1, [0, 1]),
        heartbeatResponse(1),
        heartbeatResponse(1, [1]),
        heartbeatResponse(2),
        heartbeatResponse(2),
      ],
    ])
    expect(await runFor(member(), 250)).toEqual([
      `ConsumerGroupHeartbeat ${id} 0 []`,
      'add t:0 t:1',
      `ConsumerGroupHeartbeat ${id} 1 ${owned(0, 1)}`,
      `ConsumerGroupHeartbeat ${id} 1 null`,
      'revoke t:0',
      `ConsumerGroupHeartbeat ${id} 1 ${owned(1)}`,
      `ConsumerGroupHeartbeat ${id} 2 null`,
      'revoke t:1',
      `ConsumerGroupHeartbeat ${id} -1 []`,
    ])
  })

  const removals = [FENCED_MEMBER_EPOCH, UNKNOWN_MEMBER_ID, kafkaErrors.GROUP_ID_NOT_FOUND]

  it.each(removals)('loses its partitions and rejoins after $name', async ({ code }) => {
    const fenced = { errorCode: code }
    script.set('ConsumerGroupHeartbeat', [
      heartbeatResponse(1, [0]),
      heartbeatResponse(1),
      fenced,
      heartbeatResponse(3, [0]),
      heartbeatResponse(3),
    ])
    expect((await runFor(member(), 150)).slice(3, 6)).toEqual([
      `ConsumerGroupHeartbeat ${id} 1 null`,
      'lose t:0',
      `ConsumerGroupHeartbeat ${id} 0 []`,
    ])
  })

  it.each(['fenced', 'stalled'])(
    'owns nothing once it is %s during a revocation',
    async (cause) => {
      script.set('ConsumerGroupHeartbeat', [
        heartbeatResponse(1, [0, 1]),
        heartbeatResponse(1),
        heartbeatResponse(1, [0]),
        cause === 'fenced' ? { errorCode: FENCED_MEMBER_EPOCH.code } : heartbeatResponse(1),
        heartbeatResponse(2),
      ])
      handler.busyMs = 250
      handler.lostMs = 200
      clock.setTimer(150, () => {
        handler.isStalled = cause === 'stalled'
      })
      const changes = (await runFor(member(), 700)).filter((entry) => /^(add|lose)/.test(entry))
      expect(changes).toEqual(['add t:0 t:1', 'lose t:0 t:1'])
    },
  )

  it('leaves with epoch -2 as a static member', async () => {
    script.set('ConsumerGroupHeartbeat', [heartbeatResponse(1)])
    expect((await runFor(member('i'), 50)).at(-1)).toBe(`ConsumerGroupHeartbeat ${id} -2 []`)
  })

  it('releases an instance id that it holds itself, and rejoins', async () => {
    script.set('ConsumerGroupHeartbeat', [
      heartbeatResponse(1),
      { errorCode: FENCED_MEMBER_EPOCH.code },
      { errorCode: UNRELEASED_INSTANCE_ID.code },
      heartbeatResponse(-2),
      heartbeatResponse(2, [0]),
      heartbeatResponse(2),
    ])
    expect((await runFor(member('i'), 150)).slice(2, 6)).toEqual([
      `ConsumerGroupHeartbeat ${id} 0 []`,
      `ConsumerGroupHeartbeat ${id} -2 []`,
      `ConsumerGroupHeartbeat ${id} 0 []`,
      'add t:0',
    ])
  })

  it('fails if another member holds its instance id', async () => {
    script.set('ConsumerGroupHeartbeat', [
      { errorCode: UNRELEASED_INSTANCE_ID.code },
      { errorCode: FENCED_INSTANCE_ID.code },
    ])
    await expect(clock.drive(member('i').run())).rejects.toThrow('UNRELEASED_INSTANCE_ID')
  })

  const hostThat = (expectsSuccessor: boolean): MemberHost => ({
    expectsSuccessor: () => expectsSuccessor,
    cursorToCommit: () => undefined,
  })

  it.each([
    [-2, true],
    [-1, false],
  ])('leaves with epoch %i if its host expects a successor: %s', async (epoch, isExpected) => {
    script.set('ConsumerGroupHeartbeat', [heartbeatResponse(1)])
    const requests = await runFor(member('i', hostThat(isExpected)), 50)
    expect(requests.at(-1)).toBe(`ConsumerGroupHeartbeat ${id} ${epoch} []`)
  })

  it.each(removals)('does not rejoin for a stream after $name', async ({ code }) => {
    script.set('ConsumerGroupHeartbeat', [
      heartbeatResponse(1),
      { errorCode: code },
      heartbeatResponse(2),
    ])
    const running = member('i', hostThat(false)).run()
    await expect(clock.drive(running)).rejects.toThrow('the coordinator has removed it')
  })

  it('keeps heartbeating while revocation waits for in-flight records', async () => {
    script.set('ConsumerGroupHeartbeat', [
      heartbeatResponse(1, [0]),
      heartbeatResponse(1),
      heartbeatResponse(1, []),
      heartbeatResponse(1),
    ])
    handler.busyMs = 250
    const entries = await runFor(member(), 420)
    const from = entries.indexOf(`ConsumerGroupHeartbeat ${id} 1 null`)
    expect(entries.slice(from, from + 4)).toEqual([
      ...[1, 2, 3].map(() => `ConsumerGroupHeartbeat ${id} 1 null`),
      'revoke t:0',
    ])
  })
})
