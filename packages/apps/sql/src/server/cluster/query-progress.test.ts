import type { InputStatus, TaskStatus } from '@naru/streams'
import { expect, it } from 'vitest'
import { progressOf, type QuerySource } from './query-progress.ts'

const stream = { kind: 'STREAM', watermarkLagMs: 5, isLookup: false, hasUpstream: false } as const
const sources: QuerySource[] = [
  { ...stream, name: 'ORDERS', topic: 'orders' },
  { ...stream, name: 'PAYMENTS', topic: 'payments', watermarkLagMs: 20 },
  { ...stream, name: 'DERIVED', topic: 'derived', hasUpstream: true },
  { ...stream, name: 'PRICES', topic: 'prices', kind: 'TABLE', isLookup: true },
]

function task(partition: number, ...inputs: Partial<InputStatus>[]): TaskStatus {
  const defaults = { partition, time: 100, lag: 0, isCatchingUp: false, awaitedTopics: [] }
  return {
    id: `0_${partition}`,
    state: 'running',
    lag: 0,
    metrics: { processedRecords: 9, lateRecords: 1, droppedRecords: 2, failedRecords: 3 },
    inputs: inputs.map(({ topic = 'orders', ...rest }) => ({
      ...defaults,
      topic,
      sourceTopics: [topic],
      ...rest,
    })),
  }
}

it('takes the slowest input that is not looked up, minus its lag', () => {
  const tasks = [
    task(0, {}, { topic: 'prices', time: 1 }),
    task(1, { topic: 'payments', time: 70 }),
  ]
  expect(progressOf(tasks, 2, sources)).toEqual({
    watermark: 50,
    heldBackBy: { source: 'PAYMENTS', partition: 1, cause: 'silence', reason: 'no newer rows' },
    missingTasks: 0,
  })
})

it('has no watermark while an input has no time', () => {
  const progress = progressOf([task(0, {}), task(1, { time: undefined })], 2, sources)
  expect(progress).toMatchObject({ watermark: null, heldBackBy: { reason: 'no rows yet' } })
})

it.each<[string, Partial<InputStatus>]>([
  ['backlog of 7', { lag: 7 }],
  ['not fetched yet', { lag: undefined }],
  ['waiting for the table PRICES', { lag: 7, awaitedTopics: ['prices'] }],
  ['waiting for the stream PAYMENTS', { lag: 7, awaitedTopics: ['payments'] }],
  ['waiting for the query that writes DERIVED', { lag: 7, awaitedTopics: ['derived'] }],
  ['waiting for the query that writes DERIVED', { topic: 'derived' }],
  ['waiting for the topic z, which feeds DERIVED', { topic: 'derived', slowestUpstreamTopic: 'z' }],
  ['waiting for producers that may still be writing to broker 0', { formerLeader: 0, lag: 3 }],
  ['no newer rows, following the other partitions', { isCatchingUp: true }],
])('gives the reason "%s" for %j', (reason, input) => {
  expect(progressOf([task(0, input)], 1, sources).heldBackBy?.reason).toBe(reason)
})

it.each([
  [{ time: 90, lag: 7 }, 'backlog of 7 after repartitioning'],
  [{ time: 90, lag: 0 }, 'no newer rows'],
  [{ time: 100, lag: 7 }, 'no newer rows'],
])('names a repartition topic only if its backlog keeps it behind: %j', (input, reason) => {
  const tasks = [task(0, { ...input, topic: 'grouped', sourceTopics: ['orders'] }), task(1, {})]
  expect(progressOf(tasks, 2, sources).heldBackBy).toMatchObject({ source: 'ORDERS', reason })
})

it('counts a moving task once, and tasks that are not running as missing', () => {
  const tasks: TaskStatus[] = [task(0), task(0), { ...task(1), state: 'restoring' }]
  expect(progressOf(tasks, 3, sources)).toMatchObject({
    heldBackBy: null,
    missingTasks: 2,
  })
})
