// Clients with `client.rack` fetch from the follower in their rack (KIP-392). A proxy in front of
// each broker counts the bytes served.
import { connect } from '@naru/client'
import { TcpProxy } from '@naru/fakes'
import { expect, it, onTestFinished } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { isInstalled } from '../support/installed.ts'
import { hasJavaTools, javaTool } from '../support/java-tools.ts'
import { createReplicated, leaderOf, waitForFullIsr } from '../support/replicated-topic.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { run } from '../support/run.ts'
import type { TestCluster } from '../support/test-cluster.ts'

const topic = 'near'
const half = 1_000
const valueBytes = 1_000
const rackAware = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

interface Client {
  readonly name: string
  readonly isAvailable: boolean
  /** Whether the client promptly falls back to the leader when the follower dies. */
  readonly fallsBackToLeader: boolean
  /** Consumes `count` values from the start of the partition. */
  read(bootstrap: string, rack: string, count: number): Promise<string>
}

const clients: readonly Client[] = [
  {
    name: 'console-consumer',
    isAvailable: hasJavaTools(),
    fallsBackToLeader: true,
    read: (bootstrap, rack, count) => {
      const from = ['--topic', topic, '--partition', '0', '--offset', 'earliest']
      const options = ['--max-messages', String(count), '--command-property', `client.rack=${rack}`]
      return javaTool('console-consumer', ['--bootstrap-server', bootstrap, ...from, ...options])
    },
  },
  {
    name: 'kcat',
    isAvailable: isInstalled('kcat'),
    // librdkafka 2.0.2 took over a minute: it ignores metadata in which the leader is unchanged.
    fallsBackToLeader: false,
    read: (bootstrap, rack, count) => {
      const from = ['-b', bootstrap, '-t', topic, '-p', '0', '-o', 'beginning']
      return run('kcat', ['-C', '-q', ...from, '-c', String(count), '-X', `client.rack=${rack}`])
    },
  },
]

/** Starts three brokers in separate racks, each advertising its proxy. */
async function startBehindProxies(): Promise<{
  cluster: TestCluster
  proxies: Map<ClusterBroker, TcpProxy>
}> {
  const cluster = await prepareCluster({ settings: { 'replica.selector.class': rackAware } })
  const proxies = new Map<ClusterBroker, TcpProxy>()
  onTestFinished(async () => {
    await cluster[Symbol.asyncDispose]()
    for (const proxy of proxies.values()) await proxy[Symbol.asyncDispose]()
  })
  for (const broker of cluster.brokers) {
    const proxy = await TcpProxy.start({ host: '127.0.0.1', port: broker.kafkaPort })
    proxies.set(broker, proxy)
    broker.settings.set('broker.rack', `rack-${broker.id}`)
    broker.settings.set('advertised.listeners', `PLAINTEXT://127.0.0.1:${proxy.port}`)
  }
  await cluster.startAll()
  await createReplicated(cluster, topic, 1)
  await waitForFullIsr(cluster, topic)
  return { cluster, proxies }
}

it.each(clients)(
  '$name reads from the follower in its rack',
  async (client) => {
    if (!client.isAvailable) return
    const { cluster, proxies } = await startBehindProxies()
    const leader = await leaderOf(cluster, topic)
    const [sameRack, otherRack] = cluster.others(leader) as [ClusterBroker, ClusterBroker]
    const bytesServed = (broker: ClusterBroker) => proxies.get(broker)?.downstream.bytes ?? 0
    const values = Array.from({ length: 2 * half }, (_, index) =>
      `${index} `.padEnd(valueBytes, '.'),
    )
    const write = async (from: number) => {
      await using naru = await connect(leader.bootstrap)
      await using producer = naru.producer()
      const sent = values.slice(from, from + half).map((value) => producer.send({ topic, value }))
      await Promise.all(sent)
    }
    await write(0)
    const count = client.fallsBackToLeader ? values.length : half
    const reading = client.read(leader.bootstrap, `rack-${sameRack.id}`, count)
    await eventually('the follower has served half of the records', () =>
      bytesServed(sameRack) > half * valueBytes ? true : undefined,
    )
    expect(bytesServed(leader)).toBeLessThan((half * valueBytes) / 2)
    if (client.fallsBackToLeader) {
      await sameRack.kill()
      await write(half)
    }
    const numbers = (lines: readonly string[]) => lines.map((line) => Number(line.split(' ')[0]))
    expect(numbers((await reading).trimEnd().split('\n'))).toEqual(numbers(values.slice(0, count)))
    if (client.fallsBackToLeader) expect(bytesServed(leader)).toBeGreaterThan(half * valueBytes)
    expect(bytesServed(otherRack)).toBeLessThan((half * valueBytes) / 2)
  },
  120_000,
)
