// Clients with `client.rack` fetch from the follower in their rack (KIP-392). A proxy in front of
// each broker counts the bytes served.
import { connect } from '@naru/client'
import { expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { isInstalled } from '../support/installed.ts'
import { hasJavaTools, javaTool } from '../support/java-tools.ts'
import { useProxiedRacks } from '../support/proxied-racks.ts'
import { leaderOf } from '../support/replicated-topic.ts'
import { run } from '../support/run.ts'

const half = 1_000
const valueBytes = 1_000
const { clusterWith, proxyOf } = useProxiedRacks()

interface Client {
  readonly name: string
  readonly isAvailable: boolean
  /** Whether the client promptly falls back to the leader when the follower dies. */
  readonly fallsBackToLeader: boolean
  /** Consumes `count` values from the start of the partition. */
  read(bootstrap: string, topic: string, rack: string, count: number): Promise<string>
}

const clients: readonly Client[] = [
  {
    name: 'kcat',
    isAvailable: isInstalled('kcat'),
    // librdkafka 2.0.2 took over a minute: it ignores metadata in which the leader is unchanged.
    fallsBackToLeader: false,
    read: (bootstrap, topic, rack, count) => {
      const from = ['-b', bootstrap, '-t', topic, '-p', '0', '-o', 'beginning']
      return run('kcat', ['-C', '-q', ...from, '-c', String(count), '-X', `client.rack=${rack}`])
    },
  },
  {
    name: 'console-consumer',
    isAvailable: hasJavaTools(),
    fallsBackToLeader: true,
    read: (bootstrap, topic, rack, count) => {
      const from = ['--topic', topic, '--partition', '0', '--offset', 'earliest']
      const options = ['--max-messages', String(count), '--command-property', `client.rack=${rack}`]
      return javaTool('console-consumer', ['--bootstrap-server', bootstrap, ...from, ...options])
    },
  },
]

it.each(clients)('$name reads from the follower in its rack', async (client) => {
  if (!client.isAvailable) return
  const topic = client.name
  const cluster = await clusterWith(topic)
  const leader = await leaderOf(cluster, topic)
  const [sameRack, otherRack] = cluster.others(leader) as [ClusterBroker, ClusterBroker]
  const totalOf = (broker: ClusterBroker) => proxyOf(broker).downstream.bytes
  const before = new Map(cluster.brokers.map((broker) => [broker, totalOf(broker)]))
  const bytesServed = (broker: ClusterBroker) => totalOf(broker) - (before.get(broker) ?? 0)
  const values = Array.from({ length: 2 * half }, (_, index) => `${index} `.padEnd(valueBytes, '.'))
  const write = async (from: number) => {
    await using naru = await connect(leader.bootstrap)
    await using producer = naru.producer()
    const sent = values.slice(from, from + half).map((value) => producer.send({ topic, value }))
    await Promise.all(sent)
  }
  await write(0)
  const count = client.fallsBackToLeader ? values.length : half
  const reading = client.read(leader.bootstrap, topic, `rack-${sameRack.id}`, count)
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
})
