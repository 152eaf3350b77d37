// Deletions reach every replica. DeleteRecords waits for the in-sync followers (rule D24).
import { connect } from '@naru/client'
import { apis } from '@naru/protocol'
import { describe, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { startCluster } from '../support/reported-cluster.ts'
import { create, newTopic } from '../support/requests.ts'

const topic = 'orders'

it.each(['leader', 'follower'])('a deletion of records survives a failed %s', async (role) => {
  await using cluster = await startCluster({ hasProxies: true })
  const controller = await cluster.controller()
  const [leader = expect.unreachable(), follower = expect.unreachable()] =
    cluster.others(controller)
  const assignments = [{ partitionIndex: 0, brokerIds: [leader.id, follower.id, controller.id] }]
  const layout = { numPartitions: -1, replicationFactor: -1, assignments }
  await controller.request(apis.createTopics, 7, create([newTopic(topic, layout)]))
  await using client = await connect(controller.bootstrap)
  const producer = client.producer()
  for (const value of ['a', 'b', 'c']) await producer.send({ topic, value })
  // A leader that did not wait would respond well before its followers learn of the deletion.
  for (const { id } of [follower, controller]) cluster.network.delay(leader.id, id, 100)

  const startOffsets = new Map([[0, 2n]])
  if (role === 'follower') await follower.pause()
  expect(await client.admin.deleteRecords(topic, startOffsets)).toEqual(startOffsets)
  if (role === 'leader') {
    cluster.network.isolate(leader.id)
    await leader.kill()
  }

  expect(await client.offsets(topic, 'earliest')).toEqual(startOffsets)
})

describe('with a replica whose broker was down for longer than delete.retention.ms', () => {
  it.each(['kept', 'removed and added again'])(
    'no deleted key or aborted record returns if the replica was %s',
    async (change) => {
      await using cluster = await startCluster({ settings: { 'log.cleaner.backoff.ms': '100' } })
      const [leader, absent] = [cluster.broker(1), cluster.broker(2)]
      await using client = await connect(cluster.bootstrap)
      const configs = {
        'cleanup.policy': 'compact',
        'delete.retention.ms': '0',
        'min.cleanable.dirty.ratio': '0',
        'segment.ms': '100',
      }
      const all = [leader.id, absent.id, 3]
      const assignments = [{ partition: 0, replicas: all }]
      await client.admin.createTopic(topic, { assignments, configs })
      const reassign = async (target: number[]) => {
        await client.admin.partitions.reassign({ topic, partition: 0 }, target)
        const state = async () => (await client.admin.describeTopic(topic)).partitions[0]
        await expect.poll(state, { timeout: 60_000 }).toMatchObject({ replicas: target })
      }
      const read = async () => {
        const table = new Map<string, string | null>()
        const records = client.consume(topic, { from: 'earliest', untilEnd: true })
        for await (const { key, value } of records) table.set(String(key), value && String(value))
        return Object.fromEntries(table)
      }
      const producer = client.producer({ transactionalId: 'writer' })
      const commit = (key: string, value: string | null) =>
        producer.transaction((tx) => tx.send({ topic, key, value }))

      await commit('deleted', 'old')
      const aborted = producer.transaction(async (tx) => {
        await tx.send({ topic, key: 'aborted', value: 'old' })
        await absent.stop()
        throw new Error('Aborted on purpose')
      })
      await expect(aborted).rejects.toThrow('Aborted on purpose')
      await commit('deleted', null)
      if (change !== 'kept') await reassign([leader.id, 3])
      // An early pass starts the retention of the tombstone and of the abort marker, and each later
      // one could remove them.
      const countPasses = () => leader.log.match(/"log-compacted"/g)?.length ?? 0
      const earlierPasses = countPasses()
      await eventually('five passes of the cleaner', async () => {
        await commit('other', 'new')
        return countPasses() >= earlierPasses + 5 || undefined
      })
      if (change !== 'kept') await reassign(all)

      await absent.start()
      // As the only replica, it has to serve the reads. The tombstone expires once the others have
      // deleted their logs.
      await reassign([absent.id])
      const writeAndRead = () => commit('other', 'new').then(read)
      const { deleted = null, ...others } = await read()
      expect({ deleted, ...others }).toEqual({ deleted: null, other: 'new' })
      await expect.poll(writeAndRead, { timeout: 60_000 }).toEqual({ other: 'new' })
    },
  )
})
