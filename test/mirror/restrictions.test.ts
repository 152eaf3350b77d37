// A source that denies optional requests or never responds to one, and a target with a low quota.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import net from 'node:net'
import { join } from 'node:path'
import { FrameSplitter } from '@naru/base'
import { type Client, connect } from '@naru/client'
import { apis } from '@naru/protocol'
import { type Cluster, startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import {
  allow,
  clientProperties,
  connectAs,
  startAclBroker,
  superUser,
} from '../support/acl-broker.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import {
  createMirror,
  fastCoordinators,
  recordsIn,
  startWorker,
  untilCaughtUp,
} from '../support/mirrors.ts'
import { reservePort } from '../support/reserved-ports.ts'
import { callJson, type ServiceProcess } from '../support/service-process.ts'

const resources = new AsyncDisposableStack()
let cluster: Cluster
let target: Client
let worker: ServiceProcess

beforeAll(async () => {
  cluster = resources.use(await startCluster({ config: fastCoordinators }))
  target = resources.use(await connect(cluster.bootstrap))
  const settings = [`source.config.allowed.paths=${cluster.directory}`]
  worker = resources.use(await startWorker(cluster.bootstrap, settings))
}, 120_000)
afterAll(() => resources.disposeAsync())

/** Promotes without force, and returns the warnings. */
async function promote(name: string): Promise<string[]> {
  await untilCaughtUp(worker, name)
  const { message, warnings } = await callJson(worker, `POST /mirrors/${name}/promote`, {
    topics: [],
  })
  expect(message).toBeUndefined()
  return warnings.toSorted()
}

/** Like Apache Kafka when its handler throws, serves nothing on a connection from `apiKey` on. */
async function startStallingProxy(upstreamPort: number, apiKey: number) {
  const sockets = new Set<net.Socket>()
  const server = net.createServer((client) => {
    const upstream = net.connect(upstreamPort, '127.0.0.1')
    for (const socket of [client, upstream]) {
      sockets.add(socket)
      socket.on('error', () => {}).on('close', () => [client.destroy(), upstream.destroy()])
    }
    const splitter = new FrameSplitter(1 << 24)
    let isStalled = false
    client.on('data', (chunk: Buffer) => {
      for (const frame of splitter.push(chunk)) isStalled ||= frame.readInt16BE() === apiKey
      if (!isStalled) upstream.write(chunk)
    })
    upstream.pipe(client)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return {
    address: `127.0.0.1:${(server.address() as net.AddressInfo).port}`,
    [Symbol.dispose]() {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}

it('copies and promotes all else if the source never lists its users', async () => {
  const port = await reservePort()
  using proxy = await startStallingProxy(port, apis.describeUserScramCredentials.key)
  await using _broker = await BrokerProcess.start([
    `listeners=PLAINTEXT://127.0.0.1:${port}`,
    `advertised.listeners=PLAINTEXT://${proxy.address}`,
  ])
  await using source = await connect(proxy.address)
  await source.admin.createTopic('silent', { partitions: 1 })
  await source.producer().send({ topic: 'silent', value: 'a' })
  await source.admin.quotas.alter({ user: 'ada' }, { producer_byte_rate: 1000 })
  await createMirror(worker, { name: 'silent', source: proxy.address, topics: ['silent'] })
  expect(await promote('silent')).toEqual([
    expect.stringMatching(/^SCRAM users are not checked: .*did not respond/),
  ])
  expect(await target.admin.quotas.list()).toEqual(await source.admin.quotas.list())
  await callJson(worker, 'DELETE /mirrors/silent')
}, 180_000)

it('warns of the schemas that it may not read, and of a topic that a denial hides', async () => {
  await using broker = await startAclBroker(['reader'])
  const source = broker.addresses.SASL_PLAINTEXT
  await using root = await connectAs(superUser, source)
  for (const topic of ['orders', 'payroll', '_schemas'])
    await root.admin.createTopic(topic, { partitions: 1 })
  await root.producer().send({ topic: '_schemas', key: '{"keytype":"NOOP"}', value: null })
  await root.admin.acls.create([
    allow('reader', 'READ', 'TOPIC', '*'),
    allow('reader', 'DESCRIBE_CONFIGS', 'TOPIC', '*'),
    allow('reader', 'DESCRIBE', 'GROUP', '*'),
    allow('reader', 'DESCRIBE', 'CLUSTER'),
    { ...allow('reader', 'READ', 'TOPIC', '_schemas'), permission: 'DENY' },
    { ...allow('reader', 'ALL', 'TOPIC', 'payroll'), permission: 'DENY' },
  ])
  const sourceConfig = join(cluster.directory, 'reader.properties')
  writeFileSync(sourceConfig, clientProperties('reader').join('\n'))
  await createMirror(worker, { name: 'denied', source, sourceConfig, topics: ['*'] })
  expect(await promote('denied')).toEqual([
    'ACLs are not copied: the target has no authorizer',
    expect.stringMatching(/^Quotas are not copied: .*CLUSTER_AUTHORIZATION_FAILED/),
    expect.stringMatching(/^SCRAM passwords cannot be copied/),
    expect.stringMatching(/^Schemas are not copied: .*TOPIC_AUTHORIZATION_FAILED/),
    expect.stringMatching(/^The worker may lack DESCRIBE on source topics .*: payroll$/),
  ])
}, 180_000)

it('completes a prefixed copy although a quota makes its first transaction expire', async () => {
  const config = { ...fastCoordinators, 'quota.window.num': 2 }
  await using throttled = await startCluster({ config })
  await using client = await connect(throttled.bootstrap)
  await using own = await startWorker(throttled.bootstrap)
  await target.admin.createTopic('bulk', { partitions: 1 })
  const values = Array.from({ length: 900 }, (_, id) => String(id).padEnd(1000))
  await target.producer().sendAll(values.map((value) => ({ topic: 'bulk', value })))
  // One fetch has all records, which take 45 s to write.
  await client.admin.quotas.alter({ user: null }, { producer_byte_rate: 20_000 })
  const source = cluster.bootstrap
  await createMirror(own, { name: 'slow', source, topics: ['bulk'], mode: 'prefixed' })
  const copied = async () => (await recordsIn(client, 'slow.bulk')).map(({ value }) => value)
  await expect.poll(copied, { timeout: 240_000, interval: 1000 }).toEqual(values)
  const written = await recordsIn(client, 'slow.bulk', 'read_uncommitted')
  expect(written.length).toBeGreaterThan(values.length)
}, 360_000)
