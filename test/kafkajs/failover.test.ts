/** kafkajs itself can resolve such sends without all their messages. */
import { connect } from '@naru/client'
import { Kafka, logLevel } from '@naru/kafkajs'
import { expect, it, onTestFinished, vi } from 'vitest'
import { TestCluster } from '../support/test-cluster.ts'

vi.stubEnv('KAFKAJS_NO_PARTITIONER_WARNING', '1')

it.each(['stop', 'kill'] as const)(
  'stores each message of sends to several partitions once, across the %s of a leader',
  async (fault) => {
    await using cluster = await TestCluster.start({})
    await using client = await connect(cluster.bootstrap)
    const topic = 'orders'
    await client.admin.createTopic(topic, { partitions: 6, replicas: 3 })
    const brokers = cluster.bootstrap.split(',')
    const producer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    const acknowledged: string[] = []
    const send = async () => {
      const values = Array.from({ length: 12 }, (_, index) => `${acknowledged.length + index}`)
      await producer.send({ topic, messages: values.map((value) => ({ key: value, value })) })
      acknowledged.push(...values)
    }
    await send()
    let isDown = false
    const stopping = cluster
      .broker(1)
      [fault]()
      .finally(() => {
        isDown = true
      })
    while (!isDown) await send()
    await stopping
    await send()
    const records = client.consume(topic, { from: 'earliest', untilEnd: true })
    const stored = await Array.fromAsync(records, ({ value }) => String(value))
    expect(stored.sort()).toEqual(acknowledged.sort())
  },
)
