// Acknowledged records survive SIGKILL, exactly once and in order.

import { connect } from '@naru/client'
import { expect, it } from 'vitest'
import { AckRecorder } from '../support/ack-recorder.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { roundCount } from '../support/run-length.ts'

const rounds = roundCount({ short: 2, extended: 50 })
const partitions = 3

it(`keeps every acknowledged record over ${rounds} kills under load`, async () => {
  await using broker = await BrokerProcess.start([`num.partitions=${partitions}`])
  await using client = await connect(broker.bootstrap, { retryTimeoutMs: 60_000 })
  await client.admin.createTopic('load', { partitions })
  const recorder = new AckRecorder(client, { topic: 'load', partitions })
  recorder.start()
  for (let round = 0; round < rounds; round++) {
    const before = recorder.acknowledged
    await recorder.until(before + 300 + 77 * (round % 7))
    await broker.kill()
    await broker.restart()
  }
  await recorder.until(recorder.acknowledged + 300)
  const sent = await recorder.stop()
  expect(sent.failures).toEqual([])
  await using reader = await connect(broker.bootstrap)
  for (let partition = 0; partition < partitions; partition++) {
    const stored: number[] = []
    const options = { from: 'earliest', partitions: [partition], untilEnd: true } as const
    for await (const record of reader.consume('load', options)) {
      expect(record.offset).toBe(BigInt(stored.length))
      stored.push(Number(record.value))
    }
    // Values are consecutive, so this detects lost, duplicated and reordered records.
    const acknowledged = sent.byPartition[partition] ?? []
    expect(stored).toEqual(stored.map((_, index) => index))
    expect(stored.length).toBeGreaterThanOrEqual(acknowledged.length)
    for (const { value, offset } of acknowledged) expect(BigInt(value)).toBe(offset)
  }
}, 600_000)

it('shuts down with exit code 0 and keeps its records across a restart', async () => {
  await using broker = await BrokerProcess.start()
  await using client = await connect(broker.bootstrap)
  await using producer = client.producer()
  await producer.send({ topic: 'orders', value: 'one' })
  expect(await broker.stop()).toBe(0)
  await broker.restart()
  await producer.send({ topic: 'orders', value: 'two' })
  const values: string[] = []
  for await (const record of client.consume('orders', { from: 'earliest', untilEnd: true })) {
    values.push(String(record.value))
  }
  expect(values).toEqual(['one', 'two'])
})
