import { encodeMetadataRecords, type MetadataRecord, type TimelineEvent } from '@naru/metadata'
import { systemClock } from '@naru/platform'
import { expect, it, vi } from 'vitest'
import { type EventRecorder, MetadataStateMachine } from './metadata-state-machine.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAAQ'
const created: MetadataRecord[] = [
  { type: 'change', timestampMs: 7_000n, cause: 'createTopic' },
  { type: 'topic', topicId, name: 'orders' },
]
const deleted: MetadataRecord[] = [
  { type: 'change', timestampMs: 8_000n, cause: 'deleteTopic' },
  { type: 'removeTopic', topicId, pendingBrokers: [] },
]

/** A state machine whose recorder and listener callbacks are logged in order. */
function setup(options: { hasRecorder: boolean; hasListener: boolean }) {
  const calls: [string, unknown][] = []
  const spy = (name: string) => (value: unknown) => void calls.push([name, value])
  const recorder: EventRecorder = {
    apply: (index, events) => spy(`recorded ${index}`)(events),
    restored: spy('restored'),
    checkpoint: spy('checkpoint'),
  }
  const copy = new MetadataStateMachine({
    clock: systemClock,
    recorder: options.hasRecorder ? recorder : undefined,
    onEvents: options.hasListener ? spy('notified') : undefined,
    onApplied: (records) => spy('applied')(records.length),
    onFatal: (error) => {
      throw error
    },
  })
  return { copy, calls }
}

it.each([
  { hasRecorder: true, hasListener: true },
  { hasRecorder: true, hasListener: false },
  { hasRecorder: false, hasListener: true },
  { hasRecorder: false, hasListener: false },
])(
  'delivers the events of an entry to the recorder and listener before onApplied: %j',
  (options) => {
    const { copy, calls } = setup(options)
    copy.apply(encodeMetadataRecords(created), 4n)
    copy.apply(encodeMetadataRecords(deleted), 5n)
    const notifications = (index: number, events: Partial<TimelineEvent>[]) => [
      ...(options.hasRecorder ? [[`recorded ${index}`, events]] : []),
      ...(options.hasListener ? [['notified', events]] : []),
      ['applied', 2],
    ]
    // The topic name is resolved against the image before the entry.
    const topic = { topic: 'orders', topicId }
    expect(calls).toEqual([
      ...notifications(4, [
        { type: 'topicCreated', ...topic, timestampMs: 7_000, cause: 'createTopic' },
      ]),
      ...notifications(5, [
        { type: 'topicDeleted', ...topic, timestampMs: 8_000, cause: 'deleteTopic' },
      ]),
    ])
  },
)

it('derives the events of an entry once', () => {
  const { copy, calls } = setup({ hasRecorder: true, hasListener: true })
  copy.apply(encodeMetadataRecords(created), 4n)
  const [[, recorded], [, notifications]] = calls as [[string, unknown], [string, unknown]]
  expect(notifications).toBe(recorded)
})

it('reports the snapshot index to the recorder', async () => {
  const { copy, calls } = setup({ hasRecorder: true, hasListener: true })
  copy.apply(encodeMetadataRecords(created), 4n)
  const state = await copy.snapshot(4n)
  expect(calls.at(-1)).toEqual(['checkpoint', 4n])
  const other = setup({ hasRecorder: true, hasListener: true })
  const restore = await other.copy.prepareRestore(state, 4n)
  restore()
  expect(other.calls.map(([name]) => name)).toEqual(['restored', 'applied'])
  expect(other.calls[0]).toEqual(['restored', 4n])
})

it.each([4_000, 12_000])('restores %i records in steps, and all at once', async (count) => {
  const { copy } = setup({ hasRecorder: false, hasListener: false })
  copy.apply(encodeMetadataRecords(created), 4n)
  const features = Array.from({ length: count }, (_, index): MetadataRecord => {
    return { type: 'feature', name: `f${index}`, level: 1 }
  })
  using pauses = vi.spyOn(systemClock, 'setImmediate')
  const restore = await copy.prepareRestore(encodeMetadataRecords(features), 9n)
  expect(pauses).toHaveBeenCalledTimes(count / 2_000)
  const sizes = () => [copy.image.topics.size, copy.image.features.size, copy.followedIndex]
  expect(sizes()).toEqual([1, 0, 4n])
  restore()
  expect(sizes()).toEqual([0, count, 9n])
})

it('lets the listener prepare for a snapshot, one step per tick', async () => {
  const onApplied = vi.fn()
  const prepareSnapshot = vi.fn((_: readonly MetadataRecord[]) => Array<undefined>(3))
  const copy = new MetadataStateMachine({
    clock: systemClock,
    prepareSnapshot,
    onApplied,
    onFatal() {},
  })
  using pauses = vi.spyOn(systemClock, 'setImmediate')
  const restore = await copy.prepareRestore(encodeMetadataRecords(created), 9n)
  expect(pauses).toHaveBeenCalledTimes(3)
  restore()
  expect(onApplied.mock.lastCall?.[0]).toBe(prepareSnapshot.mock.lastCall?.[0])
})

it('advances followedIndex in order across coalesced entries and a snapshot', async () => {
  const { copy } = setup({ hasRecorder: false, hasListener: false })
  const resolvers: (() => void)[] = []
  const notifications: (number | string)[] = []
  const work = (value: number | string) => {
    notifications.push(value)
    return new Promise<void>((resolve) => resolvers.push(resolve))
  }
  /** Completes the in-flight follower call and lets the next one start. */
  const completeNext = async () => {
    resolvers.shift()?.()
    await new Promise((resolve) => setImmediate(resolve))
    return copy.followedIndex
  }
  await copy.follow({
    initialize: async () => {},
    applyRecords: (records) => work(records.length),
    applySnapshot: () => work('all'),
  })
  copy.apply(encodeMetadataRecords(created), 4n)
  await completeNext()
  copy.apply(encodeMetadataRecords(deleted), 5n)
  copy.apply(encodeMetadataRecords(created), 6n)
  const state = await copy.snapshot(6n)
  const restore = await copy.prepareRestore(state, 9n)
  restore()
  copy.apply(encodeMetadataRecords(deleted), 10n)
  expect([
    await completeNext(),
    await completeNext(),
    await completeNext(),
    await completeNext(),
  ]).toEqual([4n, 6n, 9n, 10n])
  expect(notifications).toEqual([2, 4, 'all', 2])
})
