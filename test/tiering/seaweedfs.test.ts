// Tiered storage on a real S3 server.
import { spawn } from 'node:child_process'
import { hash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createInterface } from 'node:readline'
import { buffer } from 'node:stream/consumers'
import { S3 } from '@aws-sdk/client-s3'
import type { ObjectStore } from '@naru/base'
import { resolveConfig } from '@naru/broker'
import { openObjectStore } from '@naru/broker/node'
import { connect } from '@naru/client'
import { manifestName } from '@naru/remote-log'
import { PartitionObjects } from '@naru/tiering'
import { afterAll, beforeAll, describe, expect, it, onTestFailed, onTestFinished } from 'vitest'
import {
  keysOf,
  objectStoreContract,
} from '../../packages/server/tiering/src/stores/object-store.contract.ts'
import { startSeaweedFs } from '../connectors/servers/seaweedfs.ts'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { hasJavaTools, javaArguments } from '../support/java-tools.ts'
import { naru } from '../support/naru.ts'
import { hasPythonClients, python } from '../support/python-clients.ts'
import { contentOf, leaderOf, waitForFullIsr } from '../support/replicated-topic.ts'
import { TestCluster } from '../support/test-cluster.ts'

const hasClients = hasJavaTools() && (await hasPythonClients())
let server: Awaited<ReturnType<typeof startSeaweedFs>>

beforeAll(async () => {
  server = await startSeaweedFs()
  await server.createBuckets()
})

afterAll(() => server?.[Symbol.asyncDispose]())

function settingsOf(url: string): Record<string, string> {
  return {
    'remote.log.storage.system.enable': 'true',
    'naru.remote.storage.url': url,
    'naru.remote.storage.s3.endpoint': server.url,
    'naru.remote.storage.s3.access.key.id': server.credentials.accessKeyId,
    'naru.remote.storage.s3.secret.access.key': server.credentials.secretAccessKey,
  }
}

async function openStore(url: string, changes: Record<string, string> = {}): Promise<ObjectStore> {
  const settings = {
    ...settingsOf(url),
    'naru.remote.storage.request.timeout.ms': '120000',
    ...changes,
  }
  const store = await openObjectStore(
    resolveConfig(Object.entries(settings).map(([name, value]) => ({ name, value, where: name }))),
  )
  onTestFinished(async () => store[Symbol.asyncDispose]())
  return store
}

/** Returns the settings of a proxy, which lets `inspect` see and change each request. */
async function proxy(inspect: (headers: IncomingHttpHeaders, body: Buffer) => void) {
  const listener = createServer(async (incoming, response) => {
    const { method, url, headers } = incoming
    const body = await buffer(incoming)
    inspect(headers, body)
    request(server.url + url, { method, headers }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode as number, reply.headers)),
    )
      .on('error', () => response.destroy())
      .end(body)
  })
  await once(listener.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => listener.close().closeAllConnections())
  const { port } = listener.address() as AddressInfo
  return { 'naru.remote.storage.s3.endpoint': `http://127.0.0.1:${port}` }
}

describe('S3Store', () => {
  let count = 0
  objectStoreContract(() => {
    const url = `s3://files/contract/${count++}`
    return { connect: () => openStore(url) }
  })

  it('uploads a segment with a CRC-32C, by which the server rejects a damaged one', async () => {
    const content = randomBytes(3 << 20)
    const trailers: unknown[] = []
    let isDamaging = false
    const inspect = (headers: IncomingHttpHeaders, body: Buffer) => {
      if (body.length < content.length) return
      trailers.push(headers['x-amz-trailer'])
      if (isDamaging) body.writeUInt8(body.readUInt8(1_000) ^ 1, 1_000)
    }
    const store = await openStore('s3://files/checksums', await proxy(inspect))
    await store.put('intact', [Buffer.from(content)])
    expect((await store.get('intact'))?.bytes.equals(content)).toBe(true)
    isDamaging = true
    await expect(store.put('damaged', [Buffer.from(content)])).rejects.toMatchObject({
      code: 'UNAVAILABLE',
      message: expect.stringContaining('Digest'),
    })
    expect(new Set(trailers)).toEqual(new Set(['x-amz-checksum-crc32c']))
    expect(await keysOf(store, '')).toEqual(['intact'])
  })

  it('encrypts all objects, and gives a storage class only to large segments', async () => {
    const { url: endpoint, credentials } = server
    const client = new S3({ endpoint, credentials, region: 'us-east-1', forcePathStyle: true })
    onTestFinished(() => client.destroy())
    const store = await openStore('s3://files/options', {
      'naru.remote.storage.s3.encryption': 'sse-s3',
      'naru.remote.storage.s3.storage.class': 'STANDARD_IA',
      'naru.remote.storage.segment.bytes': String(2 << 20),
    })
    const content = randomBytes(1 << 20)
    for (const key of ['logs/large', 'shared/large', 'backups/large'])
      await store.put(key, [Buffer.from(content)])
    await store.put('logs/small', [Buffer.from(content.subarray(1))])
    const version = await store.replace('logs/manifest', Buffer.of(1), undefined)
    await store.replace('logs/manifest', content, version)

    for (const key of await keysOf(store, '')) {
      const object = await client.headObject({ Bucket: 'files', Key: `options/${key}` })
      expect([object.ServerSideEncryption, object.StorageClass ?? 'STANDARD'], key).toEqual([
        'AES256',
        key === 'logs/large' ? 'STANDARD_IA' : 'STANDARD',
      ])
    }
    const range = await store.getRange('logs/large', { position: 100_001, length: 99 })
    expect(range).toEqual(content.subarray(100_001, 100_100))
  })
})

it('an erasure says that a versioned bucket keeps the objects, and only then', async () => {
  const { url: endpoint, credentials } = server
  const s3 = new S3({ endpoint, credentials, region: 'us-east-1', forcePathStyle: true })
  onTestFinished(() => s3.destroy())
  const Bucket = 'versioned'
  await s3.createBucket({ Bucket })
  await using cluster = await TestCluster.prepare({
    size: 1,
    settings: settingsOf(`s3://${Bucket}/a`),
  })
  await cluster.enableGrpc()
  await cluster.startAll()
  await using client = await connect(cluster.bootstrap)
  const configs = { 'remote.storage.enable': 'true' }
  await client.admin.createTopic('kept', { partitions: 1, replicas: 1, configs })
  const warningOf = async (line: string) => {
    const { code, stderr } = await naru([...line.split(' '), '-b', cluster.bootstrap])
    expect(code, stderr).toBe(0)
    return stderr
  }
  expect(await warningOf('topic delete kept --erase --dry-run')).not.toContain('is versioned, so')
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } })
  const warning = 's3://versioned/a is versioned, so erased objects stay readable'
  expect(await warningOf('topic delete kept --erase --dry-run')).toContain(warning)
  await client.admin.deleteTopic('kept')
  expect(await warningOf('storage erase kept --yes')).toContain(warning)
})

it('a broker names what is wrong with its store, and serves plain topics meanwhile', async () => {
  const url = 's3://files/errors'
  await using cluster = await TestCluster.start({ size: 1, settings: settingsOf(url) })
  const broker = cluster.broker(1)
  const logs = (event: string) =>
    eventually(
      () => `${event} in\n${broker.report}`,
      () => broker.process.log.split('\n').find((line) => line.includes(event)),
    )
  const errorWith = async (changes: Record<string, string>) => {
    await broker.stop()
    for (const [key, value] of Object.entries({ ...settingsOf(url), ...changes }))
      broker.settings.set(key, value)
    await broker.start()
    return logs('remote-storage-misconfigured')
  }
  await logs('remote-storage-ready')

  expect(await errorWith({ 'naru.remote.storage.s3.secret.access.key': 'wrong-secret' })).toMatch(
    /s3:\/\/files\/errors.*SignatureDoesNotMatch.*Check .*secret\.access\.key/,
  )
  await using client = await connect(cluster.bootstrap)
  await client.admin.createTopic('plain', { partitions: 1, replicas: 1 })
  await client.producer().send({ topic: 'plain', value: 'served' })
  expect(await errorWith({ 'naru.remote.storage.url': 's3://missing/errors' })).toMatch(
    /s3:\/\/missing\/errors.*Create the bucket/,
  )
  expect(await errorWith({ 'naru.remote.storage.url': 's3://files/typo' })).toMatch(
    /s3:\/\/files\/typo has no object 'cluster'. Set naru.remote.storage.url/,
  )
  await broker.kill()
  broker.wipe()
  expect(await errorWith({})).toMatch(/s3:\/\/files\/errors belongs to cluster .*cluster restore/)
  expect(broker.log).not.toMatch(/wrong-secret|naru-s3-secret/)
})

const topic = 'history'
const partitions = [0, 1]
const localBytes = 1 << 20
const valueBytes = 4_096
/** Per partition. */
const recordCount = (21 * localBytes) / valueBytes

const valueAt = (partition: number, offset: number) =>
  hash('sha256', `${partition}/${offset}`).repeat(valueBytes / 64)

const librdkafkaReader = `
import sys
from confluent_kafka import Consumer, TopicPartition
consumer = Consumer({"bootstrap.servers": sys.argv[1], "group.id": "unused",
    "enable.auto.commit": False, "auto.offset.reset": "error", "check.crcs": True,
    "queued.max.messages.kbytes": 1024, "fetch.queue.backoff.ms": 10})
consumer.assign([TopicPartition("${topic}", partition, 0) for partition in [${partitions}]])
while True:
    m = consumer.poll()
    if m.error(): print(m.error(), file=sys.stderr)
    else: print(f"Partition:{m.partition()}\\tOffset:{m.offset()}\\t{m.value().decode()}", flush=True)
`

/** Runs a consumer that prints the topic. It stalls on its output between calls of `verify`. */
function startReader(program: string, args: readonly string[]) {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] })
  let stderr = ''
  child.stderr.on('data', (data) => (stderr += data))
  const positions = partitions.map(() => 0)
  onTestFinished(() => void child.kill('SIGKILL'))
  onTestFailed(() => console.error(`${program} is at ${positions}\n${stderr.slice(-4_000)}`))
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  return {
    /** Expects each of the next records to follow its predecessor, and to have its value. */
    async verify(count: number): Promise<void> {
      for (let index = 0; index < count; index++) {
        const { value: line = 'the end of the output' } = await lines.next()
        const partition = Number(/^Partition:(\d)/.exec(line)?.[1])
        const offset = positions[partition] as number
        expect(line).toBe(`Partition:${partition}\tOffset:${offset}\t${valueAt(partition, offset)}`)
        positions[partition] = offset + 1
      }
    },
  }
}

/** The keys of the manifests and of the objects that they list, if each lists every record. */
async function referencedKeys(store: ObjectStore, remoteLogId: string) {
  const keys: string[] = []
  for (const partition of partitions) {
    const objects = new PartitionObjects(store, remoteLogId, partition)
    const { manifest } = (await objects.readManifest()) ?? {}
    if (manifest?.endOffset !== BigInt(recordCount)) return undefined
    const names = [manifestName, ...manifest.extents.map(({ name }) => name)]
    keys.push(...names.map((name) => objects.keyOf(name)))
  }
  return keys.sort()
}

it.skipIf(!hasClients)(
  'Java and librdkafka read 20 times the local retention while brokers and the store are killed',
  async () => {
    const url = 's3://files/history'
    const settings = {
      ...settingsOf(url),
      'naru.remote.storage.segment.bytes': String(2 * localBytes),
      'naru.remote.storage.cache.bytes': String(8 * localBytes),
      'naru.remote.storage.sweep.interval.ms': '2000',
      'naru.remote.upload.interval.ms': '1000',
      'remote.log.manager.task.interval.ms': '200',
      'log.retention.check.interval.ms': '500',
      'offsets.topic.num.partitions': '3',
    }
    await using cluster = await TestCluster.start({ settings })
    onTestFailed(() => console.error(cluster.report))
    await using client = await connect(cluster.bootstrap)
    const configs = {
      'remote.storage.enable': 'true',
      'local.retention.bytes': String(localBytes),
      'segment.bytes': String(localBytes),
    }
    await client.admin.createTopic(topic, { partitions: partitions.length, replicas: 3, configs })
    const producer = client.producer()
    const produceThird = async (third: number) => {
      const step = 64
      for (
        let from = (third * recordCount) / 3;
        from < ((third + 1) * recordCount) / 3;
        from += step
      ) {
        const offsets = Array.from({ length: step }, (_, index) => from + index)
        const sends = partitions.flatMap((partition) =>
          offsets.map((offset) =>
            producer.send({ topic, partition, value: valueAt(partition, offset) }),
          ),
        )
        await Promise.all(sends)
      }
    }
    const killLeader = async (partition: number) => {
      await waitForFullIsr(cluster, topic)
      await (await leaderOf(cluster, topic, partition)).kill()
    }
    const store = await openStore(url)
    const remoteLogId = await eventually('a manifest', async () =>
      (await keysOf(store, 'logs/'))[0]?.split('/').at(1),
    )

    await produceThird(0)
    await server.kill()
    await killLeader(0)
    await produceThird(1)
    await Promise.all([server.start(), cluster.startAll()])
    await produceThird(2)
    await killLeader(1)
    await cluster.startAll()
    const hasOnlyTail = (broker: ClusterBroker) =>
      partitions.every((partition) => sizeOf(broker, partition) <= 2 * localBytes)
    await eventually(
      'only the tails are local',
      () => cluster.brokers.every(hasOnlyTail) || undefined,
      120_000,
    )

    const javaFlags = [
      ...['--bootstrap-server', cluster.bootstrap, '--topic', topic, '--from-beginning'],
      // A member that is evicted during the faults would start over.
      ...['--command-property', 'session.timeout.ms=600000'],
      ...['--command-property', 'max.poll.interval.ms=600000'],
      ...[
        '--formatter-property',
        'print.partition=true',
        '--formatter-property',
        'print.offset=true',
      ],
    ]
    const readers = [
      startReader('java', javaArguments('console-consumer', javaFlags)),
      startReader(python, ['-c', librdkafkaReader, cluster.bootstrap]),
    ]
    const verify = (count: number) => Promise.all(readers.map((reader) => reader.verify(count)))
    const quarter = (partitions.length * recordCount) / 4
    await verify(quarter)
    await server.kill()
    await killLeader(0)
    // The readers meet a new leader that cannot read its manifest yet.
    const rest = verify(3 * quarter)
    await Promise.all([
      rest,
      leaderOf(cluster, topic).then(() => server.start()),
      cluster.startAll(),
    ])

    // The kills need not have interrupted an upload, so this stands in for one.
    await store.put(
      `logs/${remoteLogId}/0/${'9'.padStart(20, '0')}-2-${'a'.repeat(16)}.segment`,
      [],
    )
    let difference = ''
    const isSwept = async () => {
      const [expected, actual] = [
        await referencedKeys(store, remoteLogId),
        await keysOf(store, 'logs/'),
      ]
      difference = `only ${expected} remain, got ${actual}`
      return String(actual) === String(expected) || undefined
    }
    await eventually(() => difference, isSwept)
  },
  600_000,
)

/** Infinite if a segment is deleted during the call. */
function sizeOf(broker: ClusterBroker, partition: number): number {
  try {
    return contentOf(broker, `${topic}-${partition}`).length
  } catch {
    return Number.POSITIVE_INFINITY
  }
}
