// Stops one broker without closing its sockets, under `@naru/client` and brokers with production
// timeouts. Virtual time makes the stalls safe to assert on a loaded machine.
import type { Client } from '@naru/client'
import { createClient } from '@naru/client/internal'
import { SimulatedProcess } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import { kafkaPort } from '../replication/broker-config.ts'
import { partitions, Scenario, topic } from './scenario.contract.ts'

async function readAll(client: Client, partition: number): Promise<string[]> {
  const options = { isolationLevel: 'read_committed' } as const
  const values: string[] = []
  for (let offset = 0n; ;) {
    const { records, nextOffset } = await client.fetch({ topic, partition, offset }, options)
    if (nextOffset === offset) return values
    values.push(...records.map(({ value }) => String(value)))
    offset = nextOffset
  }
}

const sequence = (length: number) => Array.from({ length }, (_, index) => String(index))
/** Keys that hash to different partitions of a coordinator topic. */
const keys = ['a', 'b', 'c']

describe.each([
  ['follower', 1],
  ['controller', 3],
] as const)(
  'after a silent failure of a quorum %s (seed %i)',
  { timeout: 120_000 },
  (role, seed) => {
    it('producers and consumers resume, without duplicates or reordering', async () => {
      const scenario = await Scenario.start(seed, role)
      const client = scenario.client()
      const producer = client.producer()
      // The reader has its own client, so that it does not learn of the failover from the producer.
      const reader = scenario.client()
      await scenario.run(Promise.all([client.topic(topic), reader.topic(topic)]))
      const loops = partitions.map(async (partition) => {
        const records = reader.consume(topic, { from: 'earliest', partitions: [partition] })
        return scenario.repeat('round trip', async (count) => {
          const value = String(count)
          const [, next] = await Promise.all([
            producer.send({ topic, partition, value }),
            records.next(),
          ])
          expect(String(next.value.value)).toBe(value)
        })
      })
      void scenario.fail()
      const counts = await scenario.run(Promise.all(loops))
      scenario.expectShortStalls()
      const stored = await scenario.run(Promise.all(partitions.map((id) => readAll(client, id))))
      expect(stored).toEqual(counts.map(sequence))
    })

    it('transactions commit exactly once', async () => {
      const scenario = await Scenario.start(seed, role)
      const steps = keys.map((transactionalId, partition) => {
        const producer = scenario.client().producer({ transactionalId })
        return (count: number) =>
          producer.transaction(async (transaction) => {
            await transaction.send({ topic, partition, value: String(count) })
          })
      })
      await scenario.run(Promise.all(steps.map((step) => step(-1))))
      const reader = scenario.client()
      await scenario.run(reader.topic(topic))
      void scenario.fail()
      const counts = await scenario.run(
        Promise.all(steps.map((step) => scenario.repeat('transaction', step))),
      )
      scenario.expectShortStalls()
      const stored = await scenario.run(Promise.all(partitions.map((id) => readAll(reader, id))))
      expect(stored).toEqual(counts.map((count) => ['-1', ...sequence(count)]))
    })

    it.each(['classic', 'consumer'] as const)('%s groups keep committing', async (protocol) => {
      const scenario = await Scenario.start(seed, role)
      const producer = scenario.client().producer()
      await scenario.run(producer.send({ topic, partition: 0, value: 'first' }))
      const consumers = keys.map((groupId) => scenario.client().consumer({ groupId, protocol }))
      await scenario.run(
        Promise.all(
          consumers.map((consumer) =>
            consumer.subscribe(topic, { autoOffsetReset: 'earliest' }).next(),
          ),
        ),
      )
      void scenario.fail()
      const loops = consumers.map((consumer) =>
        scenario.repeat('commit', (count) =>
          consumer.commit([{ topic, partition: 0, offset: BigInt(count) }]),
        ),
      )
      await scenario.run(Promise.all(loops))
      scenario.expectShortStalls()
    })

    it('admin calls succeed on the other brokers', async () => {
      const scenario = await Scenario.start(seed, role)
      const offsets = [{ topic, partition: 0, offset: 0n, leaderEpoch: -1, metadata: '' }]
      const calls: Record<string, (client: Client) => Promise<unknown>> = {
        createTopic: ({ admin }) => admin.createTopic('created'),
        alterConfigs: ({ admin }) => admin.alterTopicConfigs(topic, { 'retention.ms': '99999999' }),
        describeConfigs: ({ admin }) => admin.describeTopicConfigs(topic),
        describeQuorum: ({ admin }) => admin.cluster.quorum(),
        listOffsets: (client) => client.offsets(topic, 'latest'),
        listGroups: async ({ admin }) =>
          expect(await admin.groups.list()).toHaveLength(keys.length),
        describeGroups: ({ admin }) => Promise.all(keys.map((key) => admin.groups.describe(key))),
      }
      const { admin } = scenario.client()
      await scenario.run(admin.createTopic('doomed'))
      await scenario.run(Promise.all(keys.map((key) => admin.groups.commit(key, offsets))))
      const warm = Object.entries(calls).map(([kind, call]) => {
        return { kind, call, client: scenario.client() }
      })
      await scenario.run(Promise.all(warm.map(({ client }) => client.topic(topic))))
      await scenario.run(scenario.fail())
      const survivors = scenario.cluster.nodes.filter((node) => node !== scenario.victim)
      const cold = scenario.client([scenario.victim, ...survivors])
      await scenario.run(
        Promise.all([
          ...warm.map(({ kind, call, client }) => scenario.timed(kind, () => call(client))),
          // Reaches a broker that still takes the victim for the controller.
          scenario.timed('deleteTopic', () =>
            scenario.client(survivors).admin.deleteTopic('doomed'),
          ),
          scenario.timed('new client', () => cold.offsets(topic, 'latest')),
        ]),
      )
      scenario.expectShortStalls()
    })
  },
)

describe('a broker that is not fenced', { timeout: 120_000 }, () => {
  /** A client whose responses from the victim are delayed by `link.delayMs`. */
  async function start() {
    const scenario = await Scenario.start(1, 'follower')
    const { cluster, victim } = scenario
    const clock = new SimulatedProcess(cluster.clock)
    const transport = cluster.transport.forProcess('client', clock)
    const link = { delayMs: 0, retries: 0 }
    const connect: typeof transport.connect = async (address, timeoutMs) => {
      const socket = await transport.connect(address, timeoutMs)
      if (address.host !== victim.host) return socket
      const handle = socket.handle.bind(socket)
      socket.handle = (events) =>
        handle({
          ...events,
          data: (chunk) => clock.setTimer(link.delayMs, () => events.data(chunk)),
        })
      return socket
    }
    const client = createClient([{ host: victim.host, port: kafkaPort }], {
      clock,
      random: cluster.random.split(),
      transport: { connect },
      onEvent: ({ type }) => {
        if (type === 'retry') link.retries++
      },
    })
    const view = await scenario.run(client.topic(topic))
    const { partition, replicas } = view.partitions.find(({ leader }) => leader === victim.id) ?? {}
    const producer = client.producer()
    const send = (value: string) => producer.send({ topic, partition: partition ?? -1, value })
    await scenario.run(send('0'))
    link.delayMs = 8_000
    return { scenario, link, send, partition: partition ?? -1, replicas: replicas ?? [] }
  }

  it('is awaited for as long as it leads the partition', async () => {
    const { scenario, link, send } = await start()
    await scenario.run(scenario.timed('send', () => send('1')))
    expect(scenario.stallsMs['send']).toBeGreaterThan(link.delayMs)
    expect(link.retries).toBe(0)
  })

  it('is abandoned once another broker leads the partition', async () => {
    const { scenario, send, partition, replicas } = await start()
    const client = scenario.client()
    const sent = scenario.timed('send', () => send('1'))
    await scenario.run(scenario.sleep(1_000))
    await scenario.run(client.admin.partitions.reassign({ topic, partition }, replicas.slice(1)))
    await scenario.run(sent)
    scenario.expectShortStalls()
    expect(await scenario.run(readAll(client, partition))).toEqual(['0', '1'])
  })
})
