import {
  emptyImage,
  type MetadataImage,
  type MetadataRecord,
  replay,
  restoreImage,
} from '@naru/metadata'
import { isError } from '@naru/model'
import { systemClock } from '@naru/platform'
import { afterEach, beforeEach, expect, it } from 'vitest'
import type { MetadataUpdate } from './metadata-watch.ts'
import { MetadataWatches } from './metadata-watches.ts'

let image: MetadataImage
let watches: MetadataWatches
let abort: AbortController

beforeEach(() => {
  image = emptyImage()
  watches = new MetadataWatches(image, systemClock)
  abort = new AbortController()
})
afterEach(() => abort.abort())

function apply(...records: MetadataRecord[]): void {
  for (const record of records) replay(image, record)
  watches.onMetadataRecords(records)
}

const idOf = (name: string) => name.padEnd(22, 'A')

function partition(
  name: string,
  fields: { leader?: number; minIsr?: number } = {},
): MetadataRecord {
  const lists = { elr: [], lastKnownElr: [], addingReplicas: [], removingReplicas: [] }
  return {
    type: 'partition',
    topicId: idOf(name),
    partition: 0,
    replicas: [1, 2],
    isr: [1, 2],
    leader: 1,
    leaderEpoch: 0,
    partitionEpoch: 0,
    minIsr: 1,
    isFlushed: true,
    isRecovering: false,
    electionCause: 'clean',
    removedReplicas: [],
    directories: [idOf('x'), idOf('y')],
    ...lists,
    ...fields,
  }
}

function topic(name: string): MetadataRecord[] {
  return [{ type: 'topic', topicId: idOf(name), name }, partition(name)]
}

const removal = (name: string) => {
  return { type: 'removeTopic', topicId: idOf(name), pendingBrokers: [] } as const
}

/** Reduces an update to its changed and deleted topic names. */
function summarize(update: unknown) {
  const { topics, deletedTopics, isComplete } = update as MetadataUpdate
  return { topics: topics.map(({ name }) => name), deletedTopics, isComplete }
}

function watch(topics?: readonly string[]) {
  const updates = watches.watch(topics, abort.signal)
  return async () => summarize((await updates.next()).value)
}

it('sends a snapshot, then each change', async () => {
  apply(...topic('a'), ...topic('b'))
  const next = watch()
  expect(await next()).toEqual({ topics: ['a', 'b'], deletedTopics: [], isComplete: true })
  const changed = next()
  apply(partition('b', { leader: 2 }))
  expect(await changed).toEqual({ topics: ['b'], deletedTopics: [], isComplete: true })
  const deleted = next()
  apply(removal('a'))
  expect(await deleted).toEqual({ topics: [], deletedTopics: ['a'], isComplete: true })
})

it('omits changes that are not visible to clients', async () => {
  apply(...topic('a'), ...topic('b'))
  const next = watch()
  await next()
  const changed = next()
  apply(partition('a', { minIsr: 2 }))
  apply(partition('b', { leader: 2 }))
  expect((await changed).topics).toEqual(['b'])
})

it('coalesces changes for a slow watcher', async () => {
  apply(...topic('a'), ...topic('b'))
  const next = watch()
  await next()
  apply(partition('a', { leader: 2 }))
  apply(...topic('transient'))
  apply(removal('transient'))
  apply(removal('b'), { type: 'topic', topicId: idOf('b2'), name: 'b' })
  apply(partition('a', { leader: 1 }))
  apply(removal('a'))
  expect(await next()).toEqual({ topics: ['b'], deletedTopics: ['a'], isComplete: true })
})

it('detects deleted topics when a snapshot is installed', async () => {
  apply(...topic('a'), ...topic('b'), ...topic('c'))
  const next = watch()
  await next()
  const records = [...topic('b'), { type: 'topic', topicId: idOf('c2'), name: 'c' } as const]
  restoreImage(image, records)
  watches.onMetadataRecords(records)
  expect(await next()).toEqual({ topics: ['c'], deletedTopics: ['a'], isComplete: true })
})

it('sends only the requested topics, including those created later', async () => {
  apply(...topic('a'), ...topic('b'))
  const next = watch(['b', 'later'])
  expect((await next()).topics).toEqual(['b'])
  const changed = next()
  apply(partition('a', { leader: 2 }))
  apply(...topic('later'))
  expect((await changed).topics).toEqual(['later'])
})

it('splits many topics into several updates', async () => {
  for (let index = 0; index < 1_000; index++) apply(...topic(`topic-${index}`))
  const next = watch()
  const first = await next()
  const second = await next()
  expect([first.isComplete, second.isComplete]).toEqual([false, true])
  expect(first.topics.length).toBeGreaterThan(800)
  expect(new Set([...first.topics, ...second.topics]).size).toBe(1_000)
})

it('rejects watchers beyond the limit until one closes', async () => {
  const all = Array.from({ length: 101 }, () => watches.watch(undefined, abort.signal))
  const results = await Promise.all(all.map((stream) => stream.next()))
  const rejected = results.filter(({ value }) => isError(value))
  expect(rejected).toHaveLength(1)
  await all[0]?.return(undefined)
  expect(await watch()()).toMatchObject({ isComplete: true })
})
