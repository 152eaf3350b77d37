import { SimulatedClock } from '@naru/fakes'
import { expect, it, vi } from 'vitest'
import { deletedKeysOf } from '../deleted-keys.ts'
import type { Mirror } from '../mirror.ts'
import { type Link, partitionKey } from '../store.ts'
import { planPromotedOffsets } from '../sync/group-alignment.ts'
import { promote } from './promote.ts'

vi.mock('../deleted-keys.ts', { spy: true })
vi.mock('../sync/group-sync.ts', () => ({ shareGroupWarnings: async () => [] }))
vi.mock('../sync/topic-sync.ts', () => ({ syncTopics: async () => ({}) }))
vi.mock('../comparison/comparison.ts', () => ({
  compareClusters: async () => ({ topics: [], omissions: [] }),
}))
vi.mock('../sync/topic-configs.ts', () => ({ mirrorStateOf: async () => 'mirroring' }))
vi.mock('../sync/resource-sync.ts', () => ({ syncResources: async () => [] }))
vi.mock('../sync/group-alignment.ts', () => ({
  planPromotedOffsets: vi.fn(() => Promise.reject(new Error('source unavailable'))),
  requireEmpty: async () => {},
  groupsWithLocalOffsets: () => Promise.reject(new Error('coordinator unavailable')),
}))

it('warns if a forced promotion cannot check the groups of the target', async () => {
  const link = { topic: 'orders', targetTopicId: 'id', partitions: 1 } as Link
  const target = { admin: { findTopic: async () => ({ topicId: 'id' }) } }
  const mirror = { definition: { name: 'dr' }, context: { target } } as unknown as Mirror
  const options = { topics: ['orders'], force: true, dryRun: true }
  const [promotion] = await promote(mirror, [link], options)
  expect(promotion?.warnings).toEqual([expect.stringContaining('coordinator unavailable')])
})

it.each([
  ['promoted', undefined, 0n],
  ['1 key that the source has deleted', { count: 1, firstOffset: 0 }, 0n],
  ['still receiving records', undefined, 1n],
])('compares the keys of a pending audit itself: %s', async (outcome, deletedKeys, growth) => {
  const link = { topic: 'orders', targetTopicId: 'id', partitions: 1 } as Link
  const ends = new Map([[0, 5n]])
  const admin = { findTopic: async () => ({ topicId: 'id' }) }
  const client = { admin, offsets: async () => ends }
  const clock = new SimulatedClock()
  const store = { failures: new Map(), audits: new Map([[partitionKey(link, 0), {}]]) }
  const mirror = {
    definition: { name: 'dr' },
    activeLinks: [link],
    source: async () => client,
    context: { target: client, store, clock },
  } as unknown as Mirror
  vi.mocked(planPromotedOffsets).mockReset().mockResolvedValueOnce([])
  vi.mocked(deletedKeysOf).mockImplementationOnce(async () => {
    ends.set(0, 5n + growth)
    return deletedKeys
  })
  const promotion = promote(mirror, [link], { topics: ['orders'], dryRun: true })
  expect(await clock.drive(promotion.then(() => 'promoted', String))).toContain(outcome)
})
