// Creates each kind of lasting state many times, and searches the broker's heap for small values
// that keep a large allocation alive. The cure for a failure is `copyBytes`.
import { type Client, connect, type GroupProtocol } from '@naru/client'
import { expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import type { PinReport } from '../support/pinned-buffers.ts'

const probe = new URL('../support/pinned-buffers.ts', import.meta.url)
const rounds = 40
const settings = [
  'group.initial.rebalance.delay.ms=0',
  'log.index.interval.bytes=1',
  'offsets.topic.num.partitions=1',
  'share.coordinator.state.topic.num.partitions=1',
  'transaction.state.log.num.partitions=1',
]

async function pinnedBuffersOf(broker: BrokerProcess): Promise<string[]> {
  const reports = () => broker.log.match(/\{"event":"pinned-buffers".*/g) ?? []
  const { length } = reports()
  process.kill(broker.pid, 'SIGWINCH')
  const line = await eventually('the heap is searched', () => reports()[length])
  return (JSON.parse(line) as PinReport).pinned
}

/** Leaves a topic, a user, an aborted transaction, a queue, and a group with a member. */
async function createState(client: Client, topic: string): Promise<void> {
  await client.admin.createTopic(topic, { partitions: 1 })
  await client.admin.users.setPassword(topic, 'a long enough password')
  await using producer = client.producer({ transactionalId: topic })
  const transaction = await producer.beginTransaction()
  await transaction.send({ topic, value: 'aborted' })
  await transaction.abort()
  await client.producer().send({ topic, value: 'job' })
  const stop = new AbortController()
  await client.queue(`queue-${topic}`).process(topic, () => stop.abort(), { signal: stop.signal })
  await new Promise((onAssigned, reject) => {
    const protocol: GroupProtocol = {
      protocolType: 'test',
      protocols: () => [{ name: 'v1', metadata: Buffer.from('member metadata') }],
      assign: ({ leaderId }) => new Map([[leaderId, Buffer.from('member assignment')]]),
      onAssigned,
    }
    client
      .groupMembership({ groupId: `group-${topic}` }, protocol)
      .run()
      .catch(reject)
  })
}

it('retains no allocation for each topic, user, transaction, queue or group', async () => {
  const env = { NODE_OPTIONS: `--import=${probe}` }
  await using broker = await BrokerProcess.start(settings, { env })
  await using client = await connect(broker.bootstrap, { onError() {} })
  await createState(client, 'first')
  // Constants, also those of libraries, pin a fixed number of allocations.
  const limit = (await pinnedBuffersOf(broker)).length + rounds / 2
  const topics = Array.from({ length: rounds }, (_, index) => `topic-${index}`)
  for (const topic of topics) await createState(client, topic)
  const created = await pinnedBuffersOf(broker)
  expect(created.length, created.join('\n')).toBeLessThan(limit)

  await broker.stop()
  await broker.restart()
  for (const topic of topics) await client.fetch({ topic, partition: 0, offset: 1n })
  const loaded = await pinnedBuffersOf(broker)
  expect(loaded.length, loaded.join('\n')).toBeLessThan(limit)
}, 180_000)
