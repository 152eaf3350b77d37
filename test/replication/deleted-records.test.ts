// DeleteRecords waits for the in-sync followers (rule D24).
import { connect } from '@naru/client'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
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
