// Usage: node test/performance/login-flood.ts [SECONDS]
// Floods one broker of three with TLS handshakes and wrong passwords, at the default timeouts.
// Reports the logins, the broker's memory, and whether the cluster fenced a broker.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import net from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@naru/client'
import { TestCluster } from '../support/test-cluster.ts'
import { TestPki } from '../support/test-pki.ts'

const durationMs = 1_000 * Number(process.argv[2] ?? 15)
const attackers = 1_000
const stalledHandshakes = 50

using pki = new TestPki()
await using cluster = await TestCluster.prepare({
  settings: {
    ...pki.settings,
    'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:SSL',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.jaas.config': 'PlainLoginModule required username="admin" password="secret";',
    'naru.bootstrap.users': 'admin:secret',
  },
})
await cluster.enableGrpc()
await cluster.startAll()
const login = (address: string, password: string) =>
  connect(address, {
    ssl: { ca: pki.authority.cert },
    sasl: { mechanism: 'PLAIN', username: 'admin', password },
  })
await using client = await login(cluster.bootstrap, 'secret')
await client.admin.createTopic('orders', { partitions: 3, replicas: 3 })
const victim = cluster.broker((await client.admin.cluster.quorum()).leader)
const producer = client.producer()
const startMs = performance.now()
const isRunning = () => performance.now() - startMs < durationMs
const totals = { rejected: 0, dropped: 0, writes: 0, slowestWriteMs: 0 }

async function guessPasswords(): Promise<void> {
  while (isRunning()) {
    await login(victim.bootstrap, 'wrong').catch(({ code }) => {
      totals[code === 'NARU_AUTHENTICATION' ? 'rejected' : 'dropped']++
    })
  }
}

async function stall(): Promise<void> {
  while (isRunning()) {
    const socket = net.connect({ host: '127.0.0.1', port: victim.kafkaPort })
    socket.resume().write('\x16')
    await Promise.race([once(socket, 'close').catch(() => {}), sleep(3_000)])
    socket.destroy()
  }
}

async function write(): Promise<void> {
  for (; isRunning(); totals.writes++) {
    const sentMs = performance.now()
    await producer.send({ topic: 'orders', partition: totals.writes % 3, value: 'value' })
    totals.slowestWriteMs = Math.max(totals.slowestWriteMs, Math.round(performance.now() - sentMs))
  }
}

for (const partition of [0, 1, 2]) await producer.send({ topic: 'orders', partition, value: '' })
await Promise.all([
  write(),
  ...Array.from({ length: attackers }, guessPasswords),
  ...Array.from({ length: stalledHandshakes }, stall),
])
const events = await Array.fromAsync(client.admin.cluster.events({}))
const status = readFileSync(`/proc/${victim.process.pid}/status`, 'utf8')
console.log({
  ...totals,
  peakMemory: /VmHWM:\s*(.*)/.exec(status)?.[1],
  events: events.map(({ type }) => type).join(' '),
})
