import { isError, type Result, staticShareMemberId } from '@naru/model'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  type ConsumerGroupView,
  type ConsumerHeartbeatResult,
  partitionsOf,
} from '../consumer/index.ts'
import type { GroupSummary } from '../group-view.ts'
import type { GroupCaller } from '../limits/index.ts'
import type { Outcomes } from '../offset-operations.ts'
import { defaultGroupSettings, type GroupSettings } from '../settings.ts'
import { CoordinatorHarness, topicIdOf } from '../testing/coordinator-harness.ts'
import { type ShareHeartbeat, toConsumerHeartbeat } from './heartbeat-request.ts'
import type { ShareGroupChange } from './share-groups.ts'

const { sessionTimeoutMs } = defaultGroupSettings.share
const jobs = (...partitions: number[]) => partitionsOf([{ topicId: topicIdOf('jobs'), partitions }])
const nameOf = (result: unknown) => (isError(result) ? result.name : 'ok')
const joining: ShareHeartbeat = {
  groupId: 'g',
  memberId: 'a',
  memberEpoch: 0,
  rackId: null,
  clientId: 'client',
  clientHost: '/127.0.0.1',
  topicNames: ['jobs'],
}

class ShareHarness extends CoordinatorHarness {
  constructor(share: Partial<GroupSettings['share']> = {}, settings: Partial<GroupSettings> = {}) {
    super({
      ...settings,
      share: { ...defaultGroupSettings.share, assignmentIntervalMs: 0, ...share },
    })
    this.setTopic('jobs', 2)
  }

  send(request: Partial<ShareHeartbeat & GroupCaller> = {}) {
    return this.execute<ConsumerHeartbeatResult>((coordinator, respond, time) =>
      coordinator.shareHeartbeat({ ...joining, ...request }, respond, time),
    ).result as Result<ConsumerHeartbeatResult>
  }

  beat(memberId: string, memberEpoch: number) {
    return this.send({ memberId, memberEpoch, topicNames: null })
  }

  joinAsConsumer(memberEpoch = 0): string {
    const request = toConsumerHeartbeat({ ...joining, memberEpoch })
    return nameOf(
      this.execute((coordinator, respond, time) =>
        coordinator.consumerHeartbeat(request, respond, time),
      ).result,
    )
  }

  begin(change: ShareGroupChange): { outcome: string; end: (() => void) | undefined } {
    let end: (() => void) | undefined
    const { result } = this.execute<undefined>((coordinator, respond, time) => {
      end = coordinator.beginShareGroupChange({ groupId: 'g', change }, respond, time)
    })
    return { outcome: nameOf(result), end }
  }

  delete(): string {
    return nameOf(
      this.execute((coordinator, respond) => coordinator.deleteGroup('g', respond)).result,
    )
  }

  get isShareGroup() {
    return this.execute<boolean>((coordinator, respond) => respond(coordinator.isShareGroup('g')))
      .result
  }

  isNew(name: string, topicId = topicIdOf(name)) {
    return this.execute<boolean>((coordinator, respond) =>
      respond(coordinator.isNewShareTopic('g', name, topicId)),
    ).result
  }

  get view() {
    return this.execute<ConsumerGroupView>((coordinator, respond, time) =>
      coordinator.describeShareGroup('g', respond, time),
    ).result as Result<ConsumerGroupView>
  }

  get listed() {
    return this.execute<readonly GroupSummary[]>((coordinator, respond) =>
      coordinator.listGroups(respond),
    ).result
  }
}

it('a static member replaces and fences its predecessor, also across failovers', () => {
  const harness = new ShareHarness({ maxMembers: 1 })
  const idOf = (nonce: number) => staticShareMemberId(Buffer.alloc(32), Buffer.alloc(16, nonce))
  const [former, next] = [idOf(1), idOf(2)]
  harness.send({ memberId: former })
  harness.failOver()
  expect(harness.send({ memberId: next })).toMatchObject({ memberEpoch: 2, assigned: jobs(0, 1) })
  harness.failOver()
  expect(nameOf(harness.beat(former, 2))).toBe('FENCED_INSTANCE_ID')
  expect(nameOf(harness.beat(former, -1))).toBe('FENCED_INSTANCE_ID')
  expect(nameOf(harness.beat(next, 2))).toBe('ok')
})

describe('a topic is new to a share group', () => {
  const recreatedId = topicIdOf('other')

  it('if it is created or recreated after the subscription, also after a failover', () => {
    const harness = new ShareHarness()
    expect(harness.isNew('jobs')).toMatchObject({ message: 'Share group g does not exist' })
    harness.send({ topicNames: ['jobs', 'later'] })
    harness.setTopic('later', 1)
    harness.setTopic('earlier', 1)
    harness.send({ memberId: 'b', topicNames: ['earlier', 'later'] })
    harness.compact()
    harness.failOver()
    const names = ['jobs', 'later', 'earlier', 'unsubscribed']
    expect(names.map((name) => harness.isNew(name))).toEqual([false, true, false, false])
    expect(harness.isNew('jobs', recreatedId)).toBe(true)
  })

  it('while its members restart, but not once its offsets are deleted', () => {
    const harness = new ShareHarness()
    harness.send({ topicNames: ['later'] })
    harness.beat('a', -1)
    harness.setTopic('later', 1)
    harness.send({ topicNames: ['later'] })
    expect(harness.isNew('later')).toBe(true)
    harness.beat('a', -1)
    harness.begin('deleteOffsets').end?.()
    harness.send({ topicNames: ['later'] })
    expect(harness.isNew('later')).toBe(false)
  })

  it('from the first heartbeat on, if an earlier version has stored the group', () => {
    const harness = new ShareHarness()
    harness.send()
    for (const { value } of harness.records) Reflect.deleteProperty(value ?? {}, 'initialTopicIds')
    harness.failOver()
    expect(harness.isNew('jobs', recreatedId)).toBe(false)
    harness.beat('a', 2)
    expect([harness.isNew('jobs'), harness.isNew('jobs', recreatedId)]).toEqual([false, true])
  })
})

describe('a member of a share group', () => {
  it('gets its partitions at once, even if other members still have them', () => {
    const harness = new ShareHarness()
    expect(harness.send()).toMatchObject({ memberEpoch: 2, assigned: jobs(0, 1) })
    expect(harness.send({ memberId: 'b' })).toMatchObject({ memberEpoch: 3, assigned: jobs(1) })
    expect(harness.beat('a', 2)).toMatchObject({ memberEpoch: 3, assigned: jobs(0) })
    expect(harness.beat('a', 3)).toMatchObject({ heartbeatIntervalMs: 5_000, assigned: null })
    expect(harness.view).toMatchObject({ state: 'Stable', assignor: 'simple', epoch: 3 })
  })

  it('gets its assignment again after a lost response, and is fenced at any other epoch', () => {
    const harness = new ShareHarness()
    harness.send()
    harness.send({ memberId: 'b' })
    harness.beat('a', 2)
    expect(harness.beat('a', 2)).toMatchObject({ memberEpoch: 3, assigned: jobs(0) })
    expect(nameOf(harness.beat('a', 1))).toBe('FENCED_MEMBER_EPOCH')
    expect(nameOf(harness.beat('a', 4))).toBe('FENCED_MEMBER_EPOCH')
    expect(nameOf(harness.beat('c', 3))).toBe('UNKNOWN_MEMBER_ID')
    expect(harness.send()).toMatchObject({ memberEpoch: 3, assigned: jobs(0) })
  })

  it('follows the growth and the deletion of its topic', () => {
    const harness = new ShareHarness()
    harness.send()
    harness.setTopic('jobs', 3)
    expect(harness.beat('a', 2)).toMatchObject({ memberEpoch: 3, assigned: jobs(0, 1, 2) })
    harness.setTopic('jobs', 0)
    expect(harness.beat('a', 3)).toMatchObject({ memberEpoch: 4, assigned: jobs() })
  })

  it("expires after its group's session timeout", () => {
    const timeouts = { sessionTimeoutMs: 2_000, heartbeatIntervalMs: 100, assignmentIntervalMs: 0 }
    const harness = new ShareHarness({ groupOverrides: () => timeouts })
    expect(harness.send()).toMatchObject({ heartbeatIntervalMs: 100 })
    harness.advance(1_999)
    expect(harness.view).toMatchObject({ state: 'Stable' })
    harness.advance(1)
    expect(harness.view).toMatchObject({ state: 'Empty' })
  })

  it.each<Partial<ShareHeartbeat>>([
    { memberId: '' },
    { rackId: '' },
    { memberEpoch: -2 },
    { topicNames: null },
    { topicNames: [] },
  ])('creates no group with %o', (request) => {
    const harness = new ShareHarness()
    expect(nameOf(harness.send(request))).toBe('INVALID_REQUEST')
    expect(harness.records).toEqual([])
  })

  it('cannot exceed group.share.max.size', () => {
    const harness = new ShareHarness({ maxMembers: 1 })
    harness.send()
    expect(nameOf(harness.send({ memberId: 'b' }))).toBe('GROUP_MAX_SIZE_REACHED')
    expect(nameOf(harness.send())).toBe('ok')
  })

  it("counts toward its principal's share of the group state", () => {
    const harness = new ShareHarness({}, { maxStateBytes: 100_000 })
    const join = (principal: string, index: number) =>
      nameOf(harness.send({ groupId: `${principal}-${index}`, principal }))
    const outcomes = Array.from({ length: 50 }, (_, index) => join('User:greedy', index))
    expect(outcomes.at(-1)).toBe('COORDINATOR_NOT_AVAILABLE')
    expect(join('User:other', 0)).toBe('ok')
  })
})

describe('the id of a share group', () => {
  it.each([true, false])('is unusable by other protocols (empty: %s)', (isEmpty) => {
    const harness = new ShareHarness()
    harness.send()
    if (isEmpty) harness.beat('a', -1)
    const before = [...harness.records]
    expect(nameOf(harness.join().result)).toBe('INCONSISTENT_GROUP_PROTOCOL')
    expect(nameOf(harness.sync({ memberId: 'a' }).result)).toBe('UNKNOWN_MEMBER_ID')
    expect(harness.heartbeat('a', 2)).toBe('UNKNOWN_MEMBER_ID')
    expect(harness.leave('a').result).toMatchObject([{ name: 'UNKNOWN_MEMBER_ID' }])
    expect(harness.joinAsConsumer()).toBe('GROUP_ID_NOT_FOUND')
    expect(harness.commit(1)).toBe('GROUP_ID_NOT_FOUND')
    expect(harness.commit(1, { producerId: 7n })).toBe('GROUP_ID_NOT_FOUND')
    const deletion = harness.execute<Outcomes>((coordinator, respond) =>
      coordinator.deleteOffsets('g', [], respond),
    )
    expect(nameOf(deletion.result)).toBe('GROUP_ID_NOT_FOUND')
    expect(nameOf(harness.consumerGroup)).toBe('GROUP_ID_NOT_FOUND')
    expect(harness.records).toEqual(before)
  })

  it('cannot be that of an empty group with offsets', () => {
    const harness = new ShareHarness()
    harness.commit(1)
    expect(nameOf(harness.send())).toBe('GROUP_ID_NOT_FOUND')
    expect(harness.begin('alterOffsets').outcome).toBe('GROUP_ID_NOT_FOUND')
    expect(harness.isShareGroup).toBe(false)
    expect(harness.committed()).toBe(1)
  })
})

describe('an empty share group', () => {
  it('does not expire', () => {
    const harness = new ShareHarness({}, { offsetsRetentionMs: 1_000 })
    harness.send()
    harness.advance(10 * defaultGroupSettings.retentionCheckMs)
    expect(harness.listed).toEqual([
      { groupId: 'g', kind: 'share', protocolType: 'share', state: 'Empty' },
    ])
  })

  it('admits no member until all changes of its offsets have ended', () => {
    const harness = new ShareHarness()
    expect(harness.begin('deleteOffsets').outcome).toBe('GROUP_ID_NOT_FOUND')
    const first = harness.begin('alterOffsets')
    const second = harness.begin('deleteOffsets')
    expect(harness.isShareGroup).toBe(true)
    expect(harness.begin('deleteGroup').outcome).toBe('COORDINATOR_LOAD_IN_PROGRESS')
    first.end?.()
    expect(nameOf(harness.send())).toBe('COORDINATOR_LOAD_IN_PROGRESS')
    second.end?.()
    expect(nameOf(harness.send())).toBe('ok')
    expect(harness.begin('alterOffsets').outcome).toBe('NON_EMPTY_GROUP')
  })

  it('gets no new state while it is being deleted, and leaves no records', () => {
    const harness = new ShareHarness()
    harness.send()
    harness.beat('a', -1)
    const { end } = harness.begin('deleteGroup')
    expect(harness.isShareGroup).toBe(false)
    expect(harness.begin('alterOffsets').outcome).toBe('COORDINATOR_LOAD_IN_PROGRESS')
    expect(harness.delete()).toBe('ok')
    expect(harness.begin('alterOffsets').outcome).toBe('COORDINATOR_LOAD_IN_PROGRESS')
    end?.()
    harness.compact()
    expect(harness.records).toEqual([])
  })
})

it('restores the same groups from any sequence of operations, with or without compaction', async () => {
  const memberId = fc.constantFrom('a', 'b', 'c')
  const step = fc.oneof(
    memberId.map((id) => (harness: ShareHarness) => harness.send({ memberId: id, rackId: id })),
    memberId.map((id) => (harness: ShareHarness) => harness.beat(id, -1)),
    fc.nat(4).map((count) => (harness: ShareHarness) => harness.setTopic('jobs', count)),
    fc.constantFrom<(harness: ShareHarness) => unknown>(
      (harness) => harness.advance(sessionTimeoutMs),
      (harness) => harness.joinAsConsumer(),
      (harness) => harness.joinAsConsumer(-1),
      (harness) => harness.delete(),
      (harness) => harness.compact(),
    ),
  )
  const stateOf = ({ listed, view }: ShareHarness) => ({
    listed,
    view: isError(view)
      ? view.name
      : { ...view, members: view.members.toSorted((a, b) => a.memberId.localeCompare(b.memberId)) },
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 25, size: 'max' }), (steps) => {
      const harness = new ShareHarness()
      for (const run of steps) {
        run(harness)
        const before = stateOf(harness)
        harness.failOver()
        expect(stateOf(harness)).toEqual(before)
      }
    }),
  )
})
