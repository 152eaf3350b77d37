import { SimulatedClock } from '@naru/fakes'
import { expect, it, vi } from 'vitest'
import { type Comparison, compareClusters } from '../comparison/comparison.ts'
import { deletedKeysOf } from '../deleted-keys.ts'
import type { Mirror } from '../mirror.ts'
import { type Link, partitionKey } from '../store.ts'
import { checkPromotion } from './check.ts'
import type { PromotionRequest } from './protocol.ts'

vi.mock('../deleted-keys.ts', { spy: true })
vi.mock('../comparison/comparison.ts', () => ({ compareClusters: vi.fn() }))
vi.mock('../sync/topic-sync.ts', () => ({ syncTopics: async () => ({}) }))
vi.mock('../sync/resource-sync.ts', () => ({ syncResources: async () => [] }))

const topic = 'orders'
const link = { topic, targetTopic: topic, targetTopicId: 'id', partitions: 1 } as Link
const definition = { name: 'dr', mode: 'preserve', topics: [topic], excludedTopics: [] }

function groupAt(offset: bigint, ...subscriptions: string[]) {
  const members = subscriptions.map((name) => ({ subscribed: [name], assigned: [] }))
  return { members, offsets: [{ topic, partition: 0, offset }] }
}

/** A topic that has caught up, and the group `billing`. Tests change `world` before they check. */
function setUp() {
  const world = {
    end: 5n,
    topicNames: [topic],
    topic: {},
    group: {},
    targetGroups: new Map([['billing', {}]]) as object,
    audits: new Map<string, object>(),
  }
  vi.mocked(compareClusters)
    .mockReset()
    .mockImplementation(async () => {
      const log = { start: 0n, stableEnd: world.end, end: world.end }
      const copy = { topicId: 'id', partitions: [log], configs: [] }
      const partitions = [{ partition: 0, source: log, target: log, position: log.end }]
      const state = { phase: 'active', mirrorState: 'mirroring' }
      const group = { groupId: 'billing', isSelected: true, topics: [topic], untranslated: [] }
      return {
        definition,
        source: { topicNames: world.topicNames, topics: new Map(), groups: new Map() },
        target: { topics: new Map(), groups: world.targetGroups },
        topics: [{ topic, link, target: copy, partitions, ...state, ...world.topic }],
        groups: [{ ...group, source: groupAt(3n), target: groupAt(1n), ...world.group }],
        omissions: [],
      } as unknown as Comparison
    })
  const clock = new SimulatedClock()
  const empty = new Map()
  const mirrors = new Map([['other', { ...definition, topics: ['elsewhere'] }]])
  const store = {
    mirrors,
    failures: empty,
    syncErrors: empty,
    copiedOffsets: empty,
    audits: world.audits,
  }
  const mirror = { definition, context: { store, clock } } as unknown as Mirror
  const control = { signal: new AbortController().signal, onStep() {} }
  const check = (request: Partial<PromotionRequest> = {}) =>
    clock.drive(checkPromotion(mirror, { topics: [], ...request }, control))
  return { world, check }
}

it('warns if a forced promotion cannot check the groups of the target', async () => {
  const { world, check } = setUp()
  world.targetGroups = new Error('coordinator unavailable')
  expect((await check({ force: true })).warnings).toContainEqual(
    expect.stringContaining('coordinator unavailable'),
  )
})

it.each([
  ['promoted', undefined, 0n],
  ['1 key that the source has deleted', { count: 1, firstOffset: 0 }, 0n],
  ['records have changed since the check', undefined, 1n],
])('compares the keys of a pending audit itself: %s', async (outcome, deletedKeys, growth) => {
  const { world, check } = setUp()
  world.audits.set(partitionKey(link, 0), {})
  vi.mocked(deletedKeysOf).mockImplementationOnce(async () => {
    world.end += growth
    return deletedKeys
  })
  expect(await check().then(() => 'promoted', String)).toContain(outcome)
})

it('compares twice, and only once more for the fingerprint of that check', async () => {
  const { check } = setUp()
  await check({ fingerprint: (await check()).fingerprint })
  expect(compareClusters).toHaveBeenCalledTimes(3)
})

it.each([
  ['has 1 member on the source', { source: groupAt(3n, topic) }],
  ['has 1 member on the source', { source: groupAt(3n, topic), isSelected: false }],
  ['--keep-groups billing', { target: groupAt(5n, topic) }],
  ['cannot be read: loading', { source: { offsets: new Error('loading') }, topics: [] }],
])('rejects a group unless it is forced: %s', async (text, group) => {
  const { world, check } = setUp()
  world.group = group
  await expect(check()).rejects.toThrow(text)
  expect((await check({ force: true })).warnings).toContainEqual(expect.stringContaining(text))
})

it('ignores members on the source that read only other topics', async () => {
  const { world, check } = setUp()
  world.group = { source: groupAt(3n, 'payments') }
  expect((await check()).alignments).toMatchObject([{ commits: [{ offset: 3n }] }])
})

it('names a group that the mirror does not select, and leaves its offsets', async () => {
  const { world, check } = setUp()
  world.group = { isSelected: false }
  expect(await check()).toMatchObject({
    alignments: [],
    warnings: [expect.stringContaining('billing is not selected')],
  })
})

it('names the topics that no mirror selects when the last one is promoted by name', async () => {
  const { world, check } = setUp()
  world.topicNames.push('elsewhere', 'invoices')
  expect((await check({ topics: [topic] })).warnings).toEqual([
    expect.stringContaining('stay behind: invoices'),
  ])
})

it('rejects a misspelled name among the groups to keep', async () => {
  await expect(setUp().check({ keepGroups: ['biling'] })).rejects.toThrow('biling matches no group')
})

it.each([
  ['that is already writable', { mirrorState: 'none' }],
  ['whose source was recreated', { error: new Error('recreated') }],
])('changes no offset in a topic %s', async (_, state) => {
  const { world, check } = setUp()
  world.topic = state
  expect((await check({ force: true })).alignments).toEqual([])
})

it('does not report success on the cluster that a reversed mirror copies from', async () => {
  const { world, check } = setUp()
  world.topic = { link: { ...link, isPromoted: true }, phase: 'reversed' }
  await expect(check()).rejects.toThrow('call a worker of the other cluster')
})
