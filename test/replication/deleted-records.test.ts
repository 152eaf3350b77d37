// Deletions reach every replica. DeleteRecords waits for the in-sync followers (rule D24).
import { connect } from '@naru/client'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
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

it('a deleted key does not return with a replica that was down for delete.retention.ms', async () => {
  await using cluster = await startCluster({ settings: { 'log.cleaner.backoff.ms': '100' } })
  const [leader, absent] = [cluster.broker(1), cluster.broker(2)]
  await using client = await connect(cluster.bootstrap)
  const configs = {
    'cleanup.policy': 'compact',
    'delete.retention.ms': '0',
    'min.cleanable.dirty.ratio': '0',
    'segment.ms': '100',
  }
  const assignments = [{ partition: 0, replicas: [leader.id, absent.id, 3] }]
  await client.admin.createTopic(topic, { assignments, configs })
  const producer = client.producer()
  await producer.send({ topic, key: 'deleted', value: 'old' })
  await absent.stop()
  await producer.send({ topic, key: 'deleted', value: null })
  // An early pass starts the tombstone's retention, and each later one could remove it.
  await eventually('five passes of the cleaner', async () => {
    await producer.send({ topic, key: 'other', value: 'new' })
    return leader.log.match(/"log-compacted"/g)?.[4]
  })

  await absent.start()
  // As the only replica, it has to serve the read.
  await client.admin.partitions.reassign({ topic, partition: 0 }, [absent.id])
  const replicas = async () => (await client.admin.describeTopic(topic)).partitions[0]?.replicas
  await expect.poll(replicas, { timeout: 60_000 }).toEqual([absent.id])
  const table = new Map<string, string | undefined>()
  for await (const { key, value } of client.consume(topic, { from: 'earliest', untilEnd: true }))
    table.set(String(key), value?.toString())
  expect([table.get('deleted'), table.get('other')]).toEqual([undefined, 'new'])
})
