// Graceful shutdown under load preserves acknowledged records and exits with code 0.
import { connect } from '@naru/client'
import { apis } from '@naru/protocol'
import { expect, it, onTestFinished } from 'vitest'
import { AckRecorder } from '../support/ack-recorder.ts'
import { BrokerDriver, requireResponse } from '../support/broker-driver.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { startNaru } from '../support/naru.ts'
import { fetch, metadata } from '../support/requests.ts'
import { TestCluster } from '../support/test-cluster.ts'

it.each(['SIGTERM', 'SIGINT', 'SIGHUP'] as const)(
  '%s under load loses no records',
  async (signal) => {
    await using cluster = await TestCluster.prepare({ size: 1 })
    const broker = cluster.broker(1)
    // The signal goes to a broker that was started by hand: under a launcher, it ignores SIGINT.
    const settings = [...broker.settings].map((entry) => entry.join('='))
    const standalone = startNaru(['start', ...settings.flatMap((setting) => ['--set', setting])])
    onTestFinished(() => void standalone.child.kill('SIGKILL'))
    await standalone.until('broker-ready')
    await using client = await connect(broker.bootstrap, { retryTimeoutMs: 60_000 })
    await client.admin.createTopic('load', { partitions: 3 })
    const recorder = new AckRecorder(client, { topic: 'load', partitions: 3 })
    recorder.start()
    await recorder.until(1_000)
    standalone.child.kill(signal)
    expect(await standalone.exited).toMatchObject({ code: 0 })
    const before = recorder.acknowledged
    await broker.start()
    await recorder.until(before + 200)
    const { byPartition, failures } = await recorder.stop()
    expect(failures).toEqual([])
    await using reader = await connect(broker.bootstrap)
    for (const [partition, acknowledged] of byPartition.entries()) {
      const stored: string[] = []
      const options = { from: 'earliest', partitions: [partition], untilEnd: true } as const
      for await (const record of reader.consume('load', options)) stored.push(String(record.value))
      expect(stored).toEqual(stored.map((_, index) => String(index)))
      for (const { value, offset } of acknowledged)
        expect(stored[Number(offset)]).toBe(String(value))
    }
  },
)

it('completes a pending fetch before shutting down', async () => {
  await using broker = await BrokerProcess.start()
  await using driver = new BrokerDriver(broker.bootstrap)
  await driver.createTopic('idle')
  await using consumer = driver.connect()
  await consumer.send(apis.metadata, 12, metadata([]))
  await consumer.send(apis.fetch, 12, fetch([{ topic: 'idle' }], { maxWaitMs: 60_000 }))
  // Requests are read in order, so this response implies that the fetch has arrived too.
  requireResponse(await consumer.receive(apis.metadata, 12))
  expect(await broker.stop()).toBe(0)
  const response = requireResponse(await consumer.receive(apis.fetch, 12))
  expect(response.responses[0]?.partitions[0]).toMatchObject({ errorCode: 0, highWatermark: 0n })
})
