import { silentLogger } from '@naru/base'
import type { TimelineEvent } from '@naru/metadata'
import { expect, it, vi } from 'vitest'
import { logClusterEvents } from './event-log.ts'

function election(partition: number, leader: number, cause: string): TimelineEvent {
  const fields = { topic: 't', topicId: '', previous: 1, leaderEpoch: 1, timestampMs: 0 }
  return { type: 'leaderElected', partition, leader, cause, ...fields }
}

it('logs each fencing, and one summary of partition elections per cause', () => {
  const info = vi.fn()
  const cause = 'session timeout'
  logClusterEvents({ ...silentLogger, info }, [
    election(0, -1, cause),
    ...Array.from({ length: 1_000 }, (_, index) => election(index + 1, 2, cause)),
    { type: 'brokerFenced', nodeId: 1, cause, timestampMs: 0 },
    election(7, 3, 'electLeaders'),
    // Only the leader epoch changes.
    election(8, 1, 'electLeaders'),
  ])
  const examples = ['t:0 1->none', 't:1 1->2', 't:2 1->2', 't:3 1->2', 't:4 1->2']
  const summary = 'partition-leaders-changed'
  expect(info.mock.calls).toEqual([
    ['broker-fenced', { broker: 1, cause }],
    [summary, { cause, elected: 1_000, offline: 1, examples }],
    [summary, { cause: 'electLeaders', elected: 1, offline: 0, examples: ['t:7 1->3'] }],
  ])
})

it('logs one summary of ISR changes per cause, with old and new members', () => {
  const info = vi.fn()
  const fields = { topic: 't', topicId: '', partition: 0, timestampMs: 0, cause: 'alterPartition' }
  const shrink = { ...fields, type: 'isrShrunk', isr: [3, 2], nodes: [1] } as const
  const cause = 'session timeout'
  logClusterEvents({ ...silentLogger, info }, [
    ...Array.from({ length: 10_000 }, (_, partition) => ({ ...shrink, partition, cause })),
    shrink,
    { ...fields, type: 'isrExpanded', isr: [3, 2], nodes: [2] },
    { ...fields, type: 'isrExpanded', partition: 1, isr: [3, 2], nodes: [2] },
  ])
  const fenced = [0, 1, 2, 3, 4].map((partition) => `t:${partition} [1,2,3]->[2,3]`)
  const examples = ['t:0 [1,3]->[2,3]', 't:1 [3]->[2,3]']
  expect(info.mock.calls).toEqual([
    ['partition-isr-changed', { cause, shrunk: 10_000, expanded: 0, examples: fenced }],
    ['partition-isr-changed', { cause: 'alterPartition', shrunk: 1, expanded: 2, examples }],
  ])
})
