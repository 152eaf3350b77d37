/** What the change of an input's leader does to event time. */
import { join } from 'node:path'
import { silentLogger } from '@naru/base'
import { connect } from '@naru/client'
import { executableOf, launchTemporaryCluster } from '@naru/launcher'
import { KafkaStreams, StreamsBuilder } from '@naru/streams'
import { expect, it } from 'vitest'
import { smallInternalTopicSettings } from '../support/internal-topics.ts'

const poll = <T>(read: () => T) => expect.poll(read, { timeout: 90_000 })

it('time continues after a clean restart, and waits for the producers of a frozen leader, also in a new instance', async () => {
  await using cluster = await launchTemporaryCluster({
    executable: executableOf('@naru/cli', import.meta.url),
    brokers: 3,
    settingsOf: () => smallInternalTopicSettings,
  })
  const { bootstrap, control } = cluster
  await using client = await connect(bootstrap)
  await client.admin.createTopic('clicks', { partitions: 1, replicas: 3 })
  const describe = async () => (await client.admin.describeTopic('clicks')).partitions[0]!
  const producer = client.producer()
  const start = Date.now() - 3_600_000
  const send = (second: number) =>
    producer.send({
      topic: 'clicks',
      key: 'k',
      value: '1',
      timestamp: BigInt(start + 1000 * second),
    })

  const builder = new StreamsBuilder()
  builder.stream('clicks').groupByKey().windowedBy({ type: 'tumbling', sizeMs: 1000 }).count()
  const events: string[] = []
  const late: unknown[] = []
  await using instances = new AsyncDisposableStack()
  const startInstance = async () => {
    const instance = new KafkaStreams(builder.build(), {
      applicationId: 'counts',
      bootstrap,
      stateDir: join(cluster.directory, 'state'),
      logger: { ...silentLogger, warn: (event) => void events.push(event) },
      onLateRecord: (record) => late.push(record),
    })
    await instances.use(instance).start()
    return instance
  }
  let streams = await startInstance()
  const input = () => streams.tasks[0]?.inputs[0]

  const { leader: stopped } = await describe()
  await control.stop(stopped)
  await send(1)
  await poll(input).toMatchObject({ time: start + 1000, formerLeader: undefined })
  expect(events).not.toContain('streams-silent-leader')
  await control.restart(stopped)
  await poll(async () => (await describe()).isr).toHaveLength(3)

  const { leader: frozen } = await describe()
  {
    await using _pause = await control.pause(frozen)
    await send(60)
    await poll(() => events).toContain('streams-silent-leader')
    await poll(input).toMatchObject({ lag: 0, formerLeader: frozen })
    await streams.close()
    streams = await startInstance()
    await poll(input).toMatchObject({ lag: 0, formerLeader: frozen })
    // As from a second producer, which has waited longer for the frozen broker.
    await send(2)
  }
  await poll(input).toMatchObject({ time: start + 60_000, lag: 0, formerLeader: undefined })
  expect(late).toEqual([])
})
