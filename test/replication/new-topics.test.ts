// A client that does not retry uses a new topic as soon as a broker names its leader.
import { kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { startCluster } from '../support/reported-cluster.ts'
import {
  batch,
  create,
  fetch,
  listOffsets,
  metadata,
  newTopic,
  produce,
} from '../support/requests.ts'
import { WireClient } from '../support/wire-client.ts'

const { NONE, UNKNOWN_TOPIC_OR_PARTITION } = kafkaErrors

it('the leader of a new topic serves the first requests, in order', async () => {
  await using cluster = await startCluster({ hasProxies: true })
  const controller = await cluster.controller()
  const leader = cluster.others(controller)[0] ?? expect.unreachable()
  await using client = new WireClient(leader.bootstrap)
  // The leader learns of each topic well after the controller has named it.
  cluster.network.delay(controller.id, leader.id, 50)

  async function createTopic(topic: string): Promise<string> {
    const assignments = [{ partitionIndex: 0, brokerIds: [leader.id, controller.id] }]
    const layout = { numPartitions: -1, replicationFactor: -1, assignments }
    await controller.request(apis.createTopics, 7, create([newTopic(topic, layout)]))
    const response = await controller.request(apis.metadata, 12, metadata([topic]))
    expect(response?.topics[0]?.partitions[0]?.leaderId).toBe(leader.id)
    return response?.topics[0]?.topicId ?? ''
  }

  for (const version of [9, 13]) {
    const topic = `produce-v${version}`
    const topicId = await createTopic(topic)
    const offsets = [0n, 1n, 2n]
    for (const offset of offsets) {
      const request = produce([{ topic, topicId, records: batch([`${offset}`]) }])
      await client.send(apis.produce, version, request)
    }
    for (const baseOffset of offsets) {
      expect(await client.receive(apis.produce, version)).toMatchObject({
        responses: [{ partitionResponses: [{ errorCode: NONE.code, baseOffset }] }],
      })
    }
  }

  for (const version of [11, 13]) {
    const topic = `fetch-v${version}`
    const request = fetch([{ topic, topicId: await createTopic(topic) }], { maxWaitMs: 0 })
    expect(await client.request(apis.fetch, version, request)).toMatchObject({
      responses: [{ partitions: [{ errorCode: NONE.code }] }],
    })
  }

  await createTopic('listed')
  for (const [topic, { code }] of [
    ['listed', NONE],
    ['absent', UNKNOWN_TOPIC_OR_PARTITION],
  ] as const) {
    const request = listOffsets(topic, [{ timestamp: -1n }])
    expect(await client.request(apis.listOffsets, 7, request)).toMatchObject({
      topics: [{ partitions: [{ errorCode: code }] }],
    })
  }
})
