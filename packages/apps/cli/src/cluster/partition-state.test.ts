import { expect, it } from 'vitest'
import { roleOf, statesOf } from './partition-state.ts'

const partition = {
  topic: 'orders',
  partition: 0,
  leader: 1,
  leaderEpoch: 0,
  replicas: [1, 2, 3],
  isr: [1, 2, 3],
  elr: [],
  lastKnownElr: [],
  offline: [],
  adding: [],
  removing: [],
  minIsr: 2,
}

it.each([
  ['a healthy partition', {}, []],
  ['a leaderless partition', { leader: -1 }, ['offline']],
  ['a partition with an out-of-sync replica', { isr: [1, 2] }, ['under-replicated']],
  ['a partition below min ISR', { isr: [1] }, ['under-min-isr', 'under-replicated']],
  ['a partition with unknown min ISR', { isr: [1], minIsr: undefined }, ['under-replicated']],
  ['a partition with an adding replica', { isr: [1, 2], adding: [3] }, ['moving']],
  ['a partition with a removing replica', { removing: [3] }, ['moving']],
  [
    'a partition with an adding and an out-of-sync replica',
    { isr: [1], adding: [3], minIsr: 1 },
    ['under-replicated', 'moving'],
  ],
])('classifies %s', (_, changes, states) => {
  expect(statesOf({ ...partition, ...changes })).toEqual(states)
})

it('reports the role of each replica', () => {
  const degraded = {
    ...partition,
    isr: [1, 2],
    elr: [3],
    lastKnownElr: [3, 4],
    replicas: [1, 2, 3, 4, 5],
  }
  expect(degraded.replicas.map((id) => roleOf(degraded, id))).toEqual([
    'leader',
    'in-sync',
    'eligible',
    'last-known-eligible',
    'out-of-sync',
  ])
  expect(roleOf({ ...degraded, elr: undefined, lastKnownElr: undefined }, 3)).toBe('out-of-sync')
})
