import type { ClusterEvent } from '@naru/client'
import { expect, it } from 'vitest'
import { matchesFilter, parseEventKinds } from './event-kinds.ts'

const event = (type: string, details: object = {}) => ({ type, ...details }) as ClusterEvent
const events = [
  event('eventsMissing'),
  event('brokerFenced', { nodeId: 1 }),
  event('leaderElected', { topic: 'orders' }),
  event('isrShrunk', { topic: 'orders' }),
  event('isrShrunk', { topic: 'sales' }),
  event('topicDeleted', { topic: 'sales' }),
]

it('matchesFilter() filters by kind and topic but always keeps gaps', () => {
  const types = (filter: Parameters<typeof matchesFilter>[1]) =>
    events.filter((entry) => matchesFilter(entry, filter)).map(({ type }) => type)
  expect(types({})).toHaveLength(events.length)
  expect(types({ kind: ['broker', 'leader'] })).toEqual([
    'eventsMissing',
    'brokerFenced',
    'leaderElected',
  ])
  expect(types({ topic: 'sales' })).toEqual(['eventsMissing', 'isrShrunk', 'topicDeleted'])
  expect(types({ kind: ['isr'], topic: 'orders' })).toEqual(['eventsMissing', 'isrShrunk'])
})

it('parseEventKinds() parses a list and rejects unknown kinds', () => {
  expect(parseEventKinds('leader, isr')).toEqual(['leader', 'isr'])
  expect(() => parseEventKinds('leaders')).toThrow('Unknown event kind "leaders"')
})
