import { anyTopic, type Command } from '@naru/metadata'
import { idOf, TestCluster } from '@naru/metadata/testing'
import type { LocalReplica } from '@naru/replicas'
import { expect, it, vi } from 'vitest'
import type { ShareProgress } from '../ports.ts'
import { QueueRetention } from './queue-retention.ts'
import { QueueTopics } from './queue-topics.ts'

const id = { topicId: idOf(1), partition: 0 }

/** The log starts at offset 10, and the epoch of the stored positions ends at 60. */
function setUp(startOffsets: Record<string, bigint | undefined>) {
  const cluster = new TestCluster(1)
  cluster.topic([1])
  const changes = [{ name: 'naru.share.defaults', operation: 'set', value: 'queue' } as const]
  for (const group of Object.keys(startOffsets)) {
    cluster.runOrThrow({ type: 'alterGroupConfig', group, changes, validateOnly: false })
    cluster.runOrThrow({ type: 'alterQueueTopics', group, added: ['orders'], removed: [anyTopic] })
  }
  const metadata = {
    image: cluster.image,
    isCurrent: async () => true,
    submit: async (command: Command) => cluster.runOrThrow(command) as never,
  }
  const replica = {
    ...id,
    topic: 'orders',
    isLeading: true,
    config: { retentionMs: 1 },
    leader: { logStartOffset: 10n },
    state: { epochs: { entries: [] } },
    endOfEpoch: (epoch: number) => ({ epoch, endOffset: 60n }),
  } as unknown as LocalReplica
  const describe = vi.fn(async (groupId: string) => {
    const startOffset = startOffsets[groupId]
    return startOffset ? [{ ...id, leaderEpoch: 1, startOffset } as ShareProgress] : []
  })
  const resume = vi.fn(() => undefined)
  const queueTopics = new QueueTopics(metadata, { describe })
  const retention = new QueueRetention({
    metadata,
    queueTopics,
    partitions: { get: () => replica, topicName: () => 'orders' },
    sharePartitions: { resume },
    isShareGroup: async (groupId) => groupId !== 'deleted',
  })
  return { retention, queueTopics, describe, resume }
}

it('stops at the existing queue that is furthest behind, and names it', async () => {
  const { retention } = setUp({ quick: 50n, slow: 20n, deleted: undefined })
  expect(await retention.unfinishedOffset(id, 100n)).toBe(20n)
  expect(retention.warnings).toEqual([expect.stringContaining('queue slow keeps topic orders')])
  expect(await retention.unfinishedOffset(id, 15n)).toBe(15n)
  expect(retention.warnings).toEqual([])
})

it.each([
  ['is missing', undefined],
  ['is below the log start', 5n],
  ['an unclean election has cut off', 100n],
])('keeps all records, and loads a position that %s', async (_, workers) => {
  const { retention, resume } = setUp({ workers })
  expect(await retention.unfinishedOffset(id, 100n)).toBe(0n)
  expect(resume).toHaveBeenCalledOnce()
})

it('does not recreate a position that is deleted meanwhile', async () => {
  const { retention, queueTopics, describe, resume } = setUp({ workers: 20n })
  describe.mockImplementation(() => queueTopics.remove('workers', ['orders']).then(() => []))
  await retention.unfinishedOffset(id, 100n)
  expect(resume).not.toHaveBeenCalled()
})

it('concurrent checks share a request, and an unchanged partition needs none', async () => {
  const { retention, describe } = setUp({ workers: 20n })
  await Promise.all([retention.review(id), retention.unfinishedOffset(id, 100n)])
  await retention.review(id)
  expect(describe).toHaveBeenCalledOnce()
})
