// Stops one broker without closing its sockets, under `@naru/client` and brokers with production
// timeouts. Virtual time makes the stalls safe to assert on a loaded machine.
import { type Client, createClient } from '@naru/client'
import { healthyNetwork, SimulatedProcess } from '@naru/fakes'
import { describe, expect, it, onTestFinished } from 'vitest'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { healthyDisk } from '../cluster/cluster-options.ts'
import { kafkaPort } from '../replication/broker-config.ts'
import { ReplicationCluster } from '../replication/replication-cluster.ts'
import {
  randomFailoverOptions,
  randomReplicationOptions,
} from '../replication/replication-options.ts'

const maxStallMs = 3_000
const topic = 'orders'
const partitions = [0, 1, 2]

/** Three brokers. Each leads a partition of `topic`, and coordinates some of the groups. */
class Scenario {
  readonly cluster: ReplicationCluster
  readonly victim: ClusterNode
  readonly #process: SimulatedProcess
  /** The longest call so far, by kind. */
  readonly stallsMs: Record<string, number> = {}

  private constructor(cluster: ReplicationCluster, victim: ClusterNode) {
    this.cluster = cluster
    this.victim = victim
    this.#process = new SimulatedProcess(cluster.clock)
  }

  static async start(seed: number, role: 'controller' | 'follower'): Promise<Scenario> {
    const cluster = new ReplicationCluster(seed, {
      cluster: (random) => ({
        ...randomFailoverOptions(random),
        voters: 3,
        observers: 0,
        network: healthyNetwork,
        disk: healthyDisk,
        skewMs: 0,
        electionTimeoutMs: 600,
        liveness: {},
      }),
      data: (random) => ({
        ...randomReplicationOptions(random),
        maxLagMs: 30_000,
        slowDiskChance: 0,
        lossChance: 0,
        maxClientLatencyMs: 1,
        brokerSettings: {
          'offsets.topic.num.partitions': 3,
          'offsets.commit.timeout.ms': 5_000,
          'transaction.state.log.num.partitions': 3,
        },
      }),
    })
    onTestFinished(() => {
      for (const node of cluster.nodes) cluster.kill(node, { isPowerLost: true })
    })
    for (const node of cluster.nodes) cluster.start(node)
    await cluster.runUntil(5_000)
    const controller = cluster.leader?.node
    const victim = cluster.nodes.find((node) => (node === controller) === (role === 'controller'))
    const scenario = new Scenario(cluster, victim as ClusterNode)
    const { admin } = scenario.client()
    await scenario.run(admin.createTopic(topic, { partitions: partitions.length, replicas: 3 }))
    return scenario
  }

  /** A new client. By default, the victim is its only bootstrap broker. */
  client(servers = [this.victim]): Client {
    const { cluster } = this
    const bootstrap = servers.map(({ host }) => ({ host, port: kafkaPort }))
    const clock = this.#process
    const transport = cluster.transport.forProcess('client', clock)
    return createClient(bootstrap, { clock, transport, random: cluster.random.split() })
  }

  get nowMs(): number {
    return this.cluster.clock.monotonic()
  }

  sleep(delayMs: number): Promise<void> {
    return this.#process.sleep(delayMs)
  }

  /** Stops the victim for good, at a random moment of the next second. */
  async fail(): Promise<void> {
    await this.sleep(this.cluster.random.below(1_000))
    this.cluster.network.stop(this.victim.host)
  }

  async timed<T>(kind: string, call: () => Promise<T>): Promise<T> {
    const startMs = this.nowMs
    const result = await call()
    this.stallsMs[kind] = Math.max(this.stallsMs[kind] ?? 0, this.nowMs - startMs)
    return result
  }

  /** Calls `step` every 50 ms for six seconds, during which the victim fails. */
  async repeat(kind: string, step: (count: number) => Promise<unknown>): Promise<number> {
    let count = 0
    for (const endMs = this.nowMs + 6_000; this.nowMs < endMs; count++) {
      await this.timed(kind, () => step(count))
      await this.sleep(50)
    }
    return count
  }

  async run<T>(task: Promise<T>): Promise<T> {
    let isDone = false
    const finish = () => {
      isDone = true
    }
    task.then(finish, finish)
    await this.cluster.runUntil(this.nowMs + 60_000, () => isDone)
    expect(isDone).toBe(true)
    return task
  }

  expectShortStalls(): void {
    expect(Object.entries(this.stallsMs).filter(([, ms]) => ms > maxStallMs)).toEqual([])
  }
}

async function readAll(client: Client, partition: number): Promise<string[]> {
  const options = { isolationLevel: 'read_committed' } as const
  const values: string[] = []
  for (let offset = 0n; ; ) {
    const { records, nextOffset } = await client.fetch({ topic, partition, offset }, options)
    if (nextOffset === offset) return values
    values.push(...records.map(({ value }) => String(value)))
    offset = nextOffset
  }
}

const sequence = (length: number) => Array.from({ length }, (_, index) => String(index))
/** These hash to different partitions of a coordinator topic. */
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
      // Its own client, so that it does not learn of the failover from the producer.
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
      const consumers = keys.map((groupId) =>
        scenario.client().consumer({ groupId, protocol }),
      )
      await scenario.run(Promise.all(consumers.map((consumer) => consumer.subscribe(topic, { : 'earliest' }).next())))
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
