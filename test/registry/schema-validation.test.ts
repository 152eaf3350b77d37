// A broker that validates schema ids against a real registry, over HTTPS.
import { execFile } from 'node:child_process'
import { type Client, connect, NaruError } from '@naru/client'
import { createFetch } from '@naru/platform/http'
import { SchemaRegistryClient } from '@naru/serdes'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import { GrpcStub } from '../support/grpc-stub.ts'
import { smallInternalTopicSettings } from '../support/internal-topics.ts'
import { reservePort } from '../support/reserved-ports.ts'
import { ServiceProcess } from '../support/service-process.ts'
import { TestPki } from '../support/test-pki.ts'

const resources = new AsyncDisposableStack()
const validated = { 'confluent.value.schema.validation': 'true' }
let broker: BrokerProcess
let service: ServiceProcess
let proxy: ServiceProcess
let client: Client
let registry: SchemaRegistryClient
let startRegistry: () => Promise<ServiceProcess>
let valid: Buffer
let foreign: Buffer

async function register(subject: string, name: string): Promise<Buffer> {
  const schema = JSON.stringify({ type: 'record', name, namespace: 'shop', fields: [] })
  const id = await registry.register(subject, { schemaType: 'AVRO', schema })
  const prefix = Buffer.alloc(5)
  prefix.writeInt32BE(id, 1)
  return prefix
}

/** For each send: whether it was written, or its error. */
async function sendEach(topic: string, records: readonly object[]) {
  await using producer = client.producer()
  const sends = records.map((record) => producer.send({ topic, value: null, ...record }))
  return await Promise.all(
    sends.map((send) =>
      send.then(
        () => 'written',
        (error: NaruError) => error.kafka?.name,
      ),
    ),
  )
}

beforeAll(async () => {
  const pki = resources.use(new TestPki())
  const port = await reservePort()
  const url = `https://127.0.0.1:${port}`
  broker = resources.use(
    await BrokerProcess.start([
      `confluent.schema.registry.url=http://127.0.0.1:${await reservePort()},${url}`,
      `confluent.ssl.truststore.location=${pki.caFile}`,
      'naru.grpc.listeners=127.0.0.1:0',
      ...smallInternalTopicSettings,
    ]),
  )
  const keystore = `listeners.https.ssl.keystore.location=${pki.writeKeystore('r.pem', pki.broker)}`
  startRegistry = async () =>
    resources.use(
      await ServiceProcess.start(
        'registry',
        broker.bootstrap,
        [`listeners=${url}`, keystore],
        port,
      ),
    )
  ;[service, proxy] = await Promise.all([
    startRegistry(),
    ServiceProcess.start('rest', broker.bootstrap).then((rest) => resources.use(rest)),
  ])
  registry = new SchemaRegistryClient({
    urls: url,
    fetch: createFetch(async () => ({ ca: pki.authority.cert })),
  })
  client = resources.use(await connect(broker.bootstrap))
  await client.admin.createTopic('orders', { partitions: 1, configs: validated })
  valid = await register('orders-value', 'Order')
  foreign = await register('refunds-value', 'Refund')
})
afterAll(() => resources.disposeAsync())

it('rejects only the sends without a valid schema id for the topic', async () => {
  const values = [valid, foreign, null, 'text', Buffer.from([0, 0, 0, 9, 9]), valid, '']
  const [written, invalid] = ['written', 'INVALID_RECORD']
  expect(
    await sendEach(
      'orders',
      values.map((value) => ({ key: 'unchecked', value })),
    ),
  ).toEqual([written, invalid, written, invalid, invalid, written, invalid])
  expect((await client.offsets('orders', 'latest')).get(0)).toBe(3n)
})

it('names the invalid records of a compressed batch', async () => {
  await using producer = client.producer({ compression: 'zstd' })
  const records = [valid, foreign, valid, 'text'].map((value) => ({ value }))
  const error = await producer
    .sendBatch({ topic: 'orders', partition: 0 }, records)
    .catch((cause) => cause)
  expect(NaruError.is(error) && error.recordErrors).toEqual([
    { index: 1, message: expect.stringContaining('under the subject orders-value') },
    { index: 3, message: expect.stringContaining('magic byte') },
  ])
})

it('aborts a transaction with an invalid record, and commits the next', async () => {
  await using producer = client.producer({ transactionalId: 'billing' })
  const write = (value: Buffer) =>
    producer.transaction(async (transaction) => {
      await transaction.send({ topic: 'orders', value: valid })
      await transaction.send({ topic: 'orders', value })
    })
  await expect(write(foreign)).rejects.toThrow('orders-value')
  await write(valid)
})

it.each([
  ['RecordNameStrategy', 'by-record', 'shop.Key'],
  ['TopicRecordNameStrategy', 'by-both', 'by-both-shop.Key'],
])('validates keys with %s', async (strategy, topic, subject) => {
  await client.admin.createTopic(topic, { partitions: 1 })
  await client.admin.alterTopicConfigs(topic, {
    'confluent.key.schema.validation': 'true',
    'confluent.key.subject.name.strategy': `io.confluent.kafka.serializers.subject.${strategy}`,
  })
  const records = [await register(subject, 'Key'), await register(`${topic}-key`, 'Other'), null]
  expect(
    await sendEach(
      topic,
      records.map((key) => ({ key, value: 'unchecked' })),
    ),
  ).toEqual(['written', 'INVALID_RECORD', 'written'])
})

it('accepts a GUID in the header __value_schema_id', async () => {
  const recordOf = (guid = '') => {
    const header = Buffer.from(`01${guid.replaceAll('-', '')}`, 'hex')
    return { value: 'no prefix', headers: [{ key: '__value_schema_id', value: header }] }
  }
  const versions = await Promise.all(
    ['orders-value', 'refunds-value'].map((subject) => registry.getVersion(subject)),
  )
  const records = [...versions.map(({ guid }) => guid), 'ab'.repeat(16)].map(recordOf)
  expect(await sendEach('orders', records)).toEqual(['written', 'INVALID_RECORD', 'INVALID_RECORD'])
})

it('reports the index over gRPC', async () => {
  using stub = new GrpcStub(broker.grpcAddress, 'ProducerService')
  const records = [valid, valid, foreign].map((value) => ({ value }))
  for (const idempotencyKey of ['', 'key']) {
    await expect(
      stub.call('Produce', { topic: 'orders', records, idempotencyKey }),
    ).rejects.toMatchObject({ reason: 'INVALID_RECORD', field: 'records[2]' })
  }
  const stream = stub.bidiStream('ProduceStream')
  stream.send({ topic: 'orders', records })
  expect(await stream.waitFor('errors')).toMatchObject([{ recordErrors: [{ index: 2 }] }])
})

it('reports each invalid record through the REST proxy', async () => {
  const records = [valid, foreign].map((value) => ({ value: value.toString('base64') }))
  const response = await fetch(`${proxy.url}/topics/orders`, {
    method: 'POST',
    headers: { 'content-type': 'application/vnd.kafka.binary.v2+json' },
    body: JSON.stringify({ records }),
  })
  expect(await response.json()).toMatchObject({
    offsets: [{ error: null }, { error: expect.stringContaining('INVALID_RECORD') }],
  })
})

it("rejects the invalid record of librdkafka's producer", async () => {
  const produce = (value: Buffer) =>
    new Promise((resolve) => {
      const args = ['-b', broker.bootstrap, '-P', '-t', 'orders', '-X', 'enable.idempotence=true']
      execFile('kcat', args, (error, _, stderr) => resolve(error ? stderr : 'written')).stdin?.end(
        value,
      )
    })
  expect(await produce(valid)).toBe('written')
  expect(await produce(foreign)).toContain('Broker failed to validate record')
})

it('delays only unknown ids while the registry is down', async () => {
  const added = await register('late-value', 'Late')
  await client.admin.createTopic('late', { partitions: 1, configs: validated })
  await client.admin.createTopic('plain', { partitions: 1 })
  await service[Symbol.asyncDispose]()
  await using patient = await connect(broker.bootstrap, { retryTimeoutMs: 100_000 })
  const delayed = patient.producer().send({ topic: 'late', value: added })
  await eventually('the warning', () => /schema-registry-unavailable/.exec(broker.log)?.[0])
  expect(await sendEach('orders', [{ value: valid }])).toEqual(['written'])
  expect(await sendEach('plain', [{ value: 'text' }])).toEqual(['written'])
  await startRegistry()
  expect(await delayed).toMatchObject({ offset: 0n })
})
