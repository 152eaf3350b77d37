import type { Client } from '@naru/client'
import { SimulatedClock } from '@naru/fakes'
import { expect, it, vi } from 'vitest'
import { IdleSampler } from './idle-sampler.ts'

/** One broker with one partition. */
function clusterWith(topic: string) {
  const log = { topic, partition: 0, logEnd: 1n, sizeBytes: 100n }
  const partitions = [{ partition: 0, leader: 1, replicas: [1], isr: [1] }]
  const progress = vi.fn(async () => [{ ...log }])
  const logDirectories = vi.fn(async () => [{ replicas: [{ ...log }] }])
  const admin = {
    listTopics: async () => [{ name: topic, topicId: 'id', partitions }],
    availableEndOffsets: async () => [],
    partitions: { progress, withAdding: async (topics: unknown) => topics },
    cluster: {
      logDirectories,
      quorum: async () => ({
        leader: 1,
        voters: [],
        observers: [],
        soleRoles: [],
        impairedVoters: [],
      }),
      describe: async () => ({ brokers: [{ nodeId: 1 }] }),
      unreachableBrokers: async () => [],
    },
  }
  const sampler = new IdleSampler(new SimulatedClock())
  const sampleEnd = async () =>
    (await sampler.sample({ admin } as unknown as Client)).progress[0]?.logEnd
  return { log, progress, logDirectories, sampleEnd }
}

it('reads neither offsets nor sizes while there are only internal topics', async () => {
  const { progress, logDirectories, sampleEnd } = clusterWith('_schemas')
  await sampleEnd()
  expect(progress).not.toHaveBeenCalled()
  expect(logDirectories).not.toHaveBeenCalled()
})

it('stops reading the offsets of an idle cluster, and sees its next write at once', async () => {
  const { log, progress, sampleEnd } = clusterWith('orders')
  for (let step = 0; step < 10; step++) expect(await sampleEnd()).toBe(1n)
  expect(progress).toHaveBeenCalledTimes(2)
  Object.assign(log, { logEnd: 2n, sizeBytes: 200n })
  expect(await sampleEnd()).toBe(2n)
})
