import { describe, expect, it } from 'vitest'
import type { PartitionImage } from '../partition-image.ts'
import { idOf } from '../testing/cluster.ts'
import {
  applyPartitionChange,
  type ChangeContext,
  type PartitionChange,
  type ReplicaActivity,
} from './partition-change.ts'

const healthy: PartitionImage = {
  topicId: idOf(1),
  partition: 0,
  replicas: [1, 2, 3],
  directories: [idOf(11), idOf(12), idOf(13)],
  isr: [1, 2, 3],
  leader: 1,
  leaderEpoch: 4,
  partitionEpoch: 9,
  elr: [],
  lastKnownElr: [],
  minIsr: 2,
  isFlushed: true,
  isRecovering: false,
  electionCause: 'clean',
  addingReplicas: [],
  removingReplicas: [],
  removedReplicas: [],
}

/** Brokers that are not listed are active. */
function context(others: Record<number, ReplicaActivity> = {}, minIsrSetting = 2): ChangeContext {
  return {
    activityOf: (_, nodeId) => others[nodeId] ?? 'active',
    impairmentOf: undefined,
    shareHost: () => false,
    minIsrSetting,
    firstLeaderEpoch: 0,
  }
}

const applyChange = (
  before: Partial<PartitionImage>,
  change: PartitionChange,
  inContext: ChangeContext = context(),
) => applyPartitionChange({ ...healthy, ...before }, change, inContext)

const withInactive = (...nodeIds: number[]) =>
  context(Object.fromEntries(nodeIds.map((id) => [id, 'inactive'])))

describe('eligible leader replicas (KIP-966)', () => {
  it('are empty while the ISR has at least minIsr members', () => {
    expect(applyChange({}, { targetIsr: [1, 2] })).toMatchObject({ isr: [1, 2], elr: [] })
    const below = { isr: [1], elr: [2], lastKnownElr: [3] }
    expect(applyChange(below, { targetIsr: [1, 3] })).toMatchObject({ elr: [], lastKnownElr: [] })
  })

  it('gain replicas whose departure leaves the ISR below minIsr', () => {
    const one = applyChange({ isr: [1, 2] }, { targetIsr: [1] })
    expect(one).toMatchObject({ isr: [1], elr: [2], leader: 1 })
    expect(applyChange(one, { targetIsr: [] }, withInactive(1, 2))).toMatchObject({
      isr: [],
      elr: [2, 1],
      leader: -1,
    })
  })

  it('are elected in replica order, and only if the ISR is empty', () => {
    const empty = { isr: [], elr: [3, 2], leader: -1 }
    expect(applyChange(empty, {}, withInactive(1))).toMatchObject({ isr: [2], elr: [3], leader: 2 })
    expect(applyChange(empty, {}, withInactive(1, 2))).toMatchObject({
      isr: [3],
      elr: [2],
      leader: 3,
    })
    const notEmpty = { isr: [1], elr: [2] }
    expect(applyChange(notEmpty, {}, withInactive(1))).toMatchObject({
      isr: [1],
      elr: [2],
      leader: -1,
    })
  })

  it('move to the last known ELR after losing their log tail', () => {
    const empty = { isr: [], elr: [2, 3], leader: -1 }
    const lossy = applyChange(empty, { unclean: { nodeId: 2, lost: 'end' } }, withInactive(1, 2, 3))
    expect(lossy).toMatchObject({ elr: [3], lastKnownElr: [2] })
    const wiped = applyChange(
      lossy,
      { unclean: { nodeId: 2, lost: 'everything' } },
      withInactive(1, 2, 3),
    )
    expect(wiped).toMatchObject({ elr: [3], lastKnownElr: [] })
    const notInElr = { isr: [], elr: [3], leader: -1 }
    const unknown = applyChange(
      notInElr,
      { unclean: { nodeId: 1, lost: 'end' } },
      withInactive(1, 2, 3),
    )
    expect(unknown.lastKnownElr).toEqual([])
  })

  it('are kept when minIsr increases and cleared when the ISR meets a lower minIsr', () => {
    const below = { isr: [1], elr: [2] }
    const raised = applyChange(below, { isMinIsrChange: true }, context({}, 3))
    expect(raised).toMatchObject({ minIsr: 3, elr: [2], partitionEpoch: 10, leaderEpoch: 4 })
    const lowered = applyChange(below, { isMinIsrChange: true }, context({}, 1))
    expect(lowered).toMatchObject({ minIsr: 1, elr: [] })
  })

  it('minIsr is at most the number of replicas', () => {
    expect(applyChange({}, { isMinIsrChange: true }, context({}, 9)).minIsr).toBe(3)
  })
})

describe('the leader', () => {
  it('is kept while it is active and in the ISR', () => {
    expect(applyChange({ leader: 3 }, { targetIsr: [2, 3] })).toMatchObject({
      leader: 3,
      leaderEpoch: 4,
    })
  })

  it('is otherwise the first active replica in the ISR', () => {
    expect(applyChange({}, { targetIsr: [3, 2] }, withInactive(1))).toMatchObject({
      leader: 2,
      leaderEpoch: 5,
    })
    expect(applyChange({}, { targetIsr: [3, 2] }, withInactive(1, 2))).toMatchObject({ leader: 3 })
  })

  it('yields to the preferred replica only if that is in the ISR', () => {
    expect(applyChange({ leader: 2 }, { preferred: 1 })).toMatchObject({
      leader: 1,
      leaderEpoch: 5,
    })
    const before = { ...healthy, leader: 2, isr: [2, 3] }
    expect(applyPartitionChange(before, { preferred: 1 }, context())).toBe(before)
  })

  it('is kept during controlled shutdown if no other replica can lead', () => {
    const stopping = context({ 1: 'stopping', 2: 'inactive', 3: 'inactive' })
    expect(applyChange({ isr: [1], elr: [2] }, {}, stopping)).toMatchObject({ leader: 1 })
    expect(applyChange({}, { targetIsr: [1, 3] }, context({ 1: 'stopping' }))).toMatchObject({
      leader: 3,
    })
  })
})

describe('epochs', () => {
  it('are unchanged by a no-op unless a bump is requested', () => {
    expect(applyPartitionChange(healthy, { targetIsr: [3, 2, 1] }, context())).toBe(healthy)
    expect(applyChange({}, { bump: true })).toMatchObject({ partitionEpoch: 10, leaderEpoch: 4 })
  })

  it('are bumped when the partition becomes leaderless', () => {
    const leaderless = applyChange({ isr: [1], elr: [] }, { targetIsr: [] }, withInactive(1, 2, 3))
    expect(leaderless).toMatchObject({ leader: -1, leaderEpoch: 5, partitionEpoch: 10 })
  })

  it.each<[string, PartitionChange]>([
    ['ISR', { targetIsr: [1, 2] }],
    ['durability', { isFlushed: false }],
    ['recovery', { isRecovering: true }],
  ])('only the partition epoch is bumped by a change of %s', (_, change) => {
    expect(applyChange({}, change)).toMatchObject({ partitionEpoch: 10, leaderEpoch: 4 })
  })
})

describe('a reassignment (KIP-455)', () => {
  const reassigning = {
    replicas: [4, 5, 1, 2],
    directories: [idOf(14), idOf(15), idOf(11), idOf(12)],
    isr: [1, 2],
    addingReplicas: [4, 5],
    removingReplicas: [1, 2],
  }

  it('completes when all adding replicas are in the ISR and tracks the removed replicas', () => {
    expect(applyChange(reassigning, { targetIsr: [1, 2, 4] })).toMatchObject({
      replicas: [4, 5, 1, 2],
      addingReplicas: [4, 5],
      leader: 1,
      leaderEpoch: 4,
    })
    expect(applyChange(reassigning, { targetIsr: [1, 2, 4, 5] })).toMatchObject({
      replicas: [4, 5],
      directories: [idOf(14), idOf(15)],
      isr: [4, 5],
      leader: 4,
      leaderEpoch: 5,
      addingReplicas: [],
      removingReplicas: [],
      removedReplicas: [1, 2],
    })
  })

  it('does not complete below minIsr', () => {
    const shrinking = {
      replicas: [1, 2, 3, 4],
      directories: [11, 12, 13, 14].map(idOf),
      isr: [1, 4],
      leader: 4,
      removingReplicas: [4],
    }
    expect(applyChange(shrinking, { targetIsr: [1, 4], bump: true }).replicas).toHaveLength(4)
    expect(applyChange(shrinking, { targetIsr: [1, 2, 4] })).toMatchObject({
      replicas: [1, 2, 3],
      leader: 1,
    })
  })

  it('excludes adding replicas from minIsr so that a single replica stays writable', () => {
    const single = { replicas: [1], directories: [idOf(11)], isr: [1], minIsr: 1 }
    const assignment = {
      replicas: [1, 2, 3],
      directories: [11, 12, 13].map(idOf),
      addingReplicas: [2, 3],
      removingReplicas: [],
    }
    const started = applyChange(single, { assignment })
    expect(started).toMatchObject({ minIsr: 1, isr: [1] })
    expect(applyChange(started, { targetIsr: [1, 2, 3] })).toMatchObject({ minIsr: 2 })
  })

  it('can be completed by an election', () => {
    const waiting = { isr: [], elr: [3], leader: -1, removingReplicas: [1, 2] }
    expect(applyChange(waiting, {}, withInactive(1, 2))).toMatchObject({
      replicas: [3],
      isr: [3],
      leader: 3,
      minIsr: 1,
    })
  })
})

it('an ISR change does not bump the leader epoch (KAFKA-15021)', () => {
  expect(applyChange({}, { targetIsr: [1, 2] })).toMatchObject({
    leaderEpoch: 4,
    partitionEpoch: 10,
  })
  const grown = applyChange({ isr: [1, 2] }, { targetIsr: [1, 2, 3] })
  expect(grown).toMatchObject({ leaderEpoch: 4, partitionEpoch: 10 })
})
