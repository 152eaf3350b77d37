// The traces of the services, as the OpenTelemetry SDK sees them.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { connectWorker } from '@naru/connect'
import { mirrorWorker } from '@naru/mirror'
import { startService } from '@naru/service-kit'
import { KafkaStreams, StreamsBuilder } from '@naru/streams'
import { SpanKind } from '@opentelemetry/api'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { scratchDirectory } from '../docs/programs.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import { smallInternalTopicSettings } from '../support/internal-topics.ts'
import { embedded, RestClient, startProxy } from '../support/rest-client.ts'
import { callJson, ServiceProcess } from '../support/service-process.ts'
import { suiteSettings } from '../support/shared-kafka.ts'
import { root } from '../support/sources.ts'
import { executeSql } from '../support/sql-client.ts'
import { startCollector } from './collector.ts'
import { headersOf, idOf, linksOf, RecordedSpans, remoteParent } from './recorded-spans.ts'

const resources = new AsyncDisposableStack()
let broker: BrokerProcess
let client: Client
let spans: RecordedSpans
let proxy: RestClient
let worker: { readonly url: string }

beforeAll(async () => {
  broker = resources.use(
    await BrokerProcess.start([...suiteSettings, ...smallInternalTopicSettings]),
  )
  client = resources.use(await connect(broker.bootstrap, { tracing: false }))
  spans = resources.use(new RecordedSpans())
  proxy = resources.use(await startProxy(broker.bootstrap))
  const config = {
    'bootstrap.servers': broker.bootstrap,
    'file.allowed.paths': [broker.directory],
    'offset.flush.interval.ms': 100,
  }
  worker = resources.use(await startService(connectWorker, { config }))
})

afterAll(() => resources.disposeAsync())

const read = (topic: string, source = client) =>
  Array.fromAsync(source.consume(topic, { from: 'earliest', untilEnd: true }))

const firstOf = (topic: string, source = client) =>
  eventually(`a record in ${topic}`, async () => (await read(topic, source))[0])

const ended = (name: string) =>
  eventually(
    () => `the span ${name}, got ${spans.all.map((span) => span.name)}`,
    () => spans.named(name)[0],
  )

async function createTopics(...names: string[]): Promise<void> {
  for (const name of names) await client.admin.createTopic(name, { partitions: 1 })
}

function post(target: RestClient, topic: string, trace: number, value: unknown = 'tea') {
  const headers = { ...embedded('json'), traceparent: remoteParent(trace) }
  return target.call(`POST /topics/${topic}`, { records: [{ key: 'ada', value }] }, headers)
}

/** Starts a service in a process that imports the guide's `tracing.mjs`. */
function startTraced(name: string, settings: string[], env: NodeJS.ProcessEnv) {
  const guide = readFileSync(join(root, 'docs/guides/TRACING.md'), 'utf8')
  const file = join(resources.use(scratchDirectory()).path, 'tracing.mjs')
  writeFileSync(file, /^```js\n(.*?)^```/ms.exec(guide)?.[1] ?? '')
  return ServiceProcess.start(name, broker.bootstrap, settings, 0, {
    ...env,
    NODE_OPTIONS: `--import=${file}`,
  })
}

it('one trace follows a record from an HTTP POST through Streams to a sink', async () => {
  await createTopics('orders', 'totals')
  const file = join(broker.directory, 'totals.txt')
  await callJson(worker, 'PUT /connectors/archive/config', {
    'connector.class': 'FileStreamSink',
    topics: 'totals',
    file,
    'key.converter': 'StringConverter',
    'value.converter': 'StringConverter',
  })
  const builder = new StreamsBuilder()
  builder
    .stream<string, string>('orders')
    .groupBy((_, product) => product, { name: 'by-product' })
    .reduce((_, product) => product)
    .toStream()
    .to('totals')
  await using streams = new KafkaStreams(builder.build(), {
    applicationId: 'shop',
    bootstrap: broker.bootstrap,
    stateDir: join(broker.directory, 'state'),
    processingGuarantee: 'exactly_once',
  })
  await streams.start()
  await post(proxy, 'orders', 1)

  const sink = await ended('process totals')
  await ended('send totals')
  expect(existsSync(file) && readFileSync(file, 'utf8')).toBe('"tea"\n')
  expect(spans.pathTo(sink)).toEqual([
    'POST /topics/:topic',
    'send orders',
    'process orders',
    'process shop-by-product-repartition',
    'send totals',
    'process totals',
  ])
  expect(Number(sink.spanContext().traceId)).toBe(1)
  expect(linksOf(spans.single('put archive'))).toEqual([idOf(sink)])
  expect(spans.single('POST /topics/:topic')).toMatchObject({
    kind: SpanKind.SERVER,
    attributes: { 'url.path': '/topics/orders', 'http.response.status_code': 200 },
  })
})

it('every produce route continues its trace, and a retry in another trace is deduplicated', async () => {
  await createTopics('routes')
  const v3 = await proxy.v3()
  const value = { type: 'JSON', data: 1 }
  const routes = [
    [proxy, '', { records: [{ value: 1 }] }, embedded('json')],
    [proxy, '/partitions/0', { records: [{ value: 1 }] }, embedded('json')],
    [v3, '/records', { value }, {}],
    [v3, '/records:batch', { entries: [{ id: 'a', value }] }, {}],
  ] as const
  const expected = []
  let trace = 100
  for (const [api, path, body, type] of routes) {
    const key = { 'idempotency-key': `key${path}` }
    for (const [index, keyHeader] of [{}, key, key].entries()) {
      const traceparent = remoteParent(++trace)
      const headers = { ...type, ...keyHeader, traceparent, tracestate: 'a=1', baggage: 'b=2' }
      const { text } = await api.call(`POST /topics/routes${path}`, body, headers)
      if (index < 2)
        expected.push([expect.stringContaining(traceparent.slice(0, 36)), 'tracestate=a=1'])
      expect(text).toContain(`"offset":${expected.length - 1}`)
    }
  }
  expect((await read('routes')).map(headersOf)).toEqual(expected)
  const malformed = { ...embedded('json'), traceparent: 'x'.repeat(4000) }
  expect(await proxy.call('POST /topics/routes', routes[0][2], malformed)).toMatchObject({
    status: 200,
  })
})

it('a source starts traces, and a sink marks the record that it cannot convert', async () => {
  await createTopics('lines', 'invalid')
  const file = join(broker.directory, 'lines.txt')
  writeFileSync(file, 'not json\n')
  await callJson(worker, 'PUT /connectors/tail/config', {
    'connector.class': 'FileStreamSource',
    topic: 'lines',
    file,
    'value.converter': 'StringConverter',
  })
  await callJson(worker, 'PUT /connectors/strict/config', {
    'connector.class': 'FileStreamSink',
    topics: 'lines',
    file: `${file}.copy`,
    'value.converter': 'JsonConverter',
    'errors.tolerance': 'all',
    'errors.deadletterqueue.topic.name': 'invalid',
  })
  const sink = await ended('process lines')
  expect(spans.pathTo(sink)).toEqual(['send lines', 'process lines'])
  expect(sink.attributes['error.type']).toBeDefined()
  const deadLetter = await ended('send invalid')
  expect(deadLetter.spanContext().traceId).toBe(sink.spanContext().traceId)
  await firstOf('connect-offsets')
})

it('a persistent query continues the traces of its input', async () => {
  // Queries run on worker threads, which only `--import` gives an SDK.
  await using collector = await startCollector()
  const stateDir = `ksql.streams.state.dir=${join(broker.directory, 'sql')}`
  await using server = await startTraced('sql', [stateDir], {
    ...collector.env,
    OTEL_BSP_SCHEDULE_DELAY: '50',
  })
  await executeSql(
    server,
    `CREATE STREAM sales (product STRING) WITH (KAFKA_TOPIC='sales', PARTITIONS=1, VALUE_FORMAT='JSON');
     CREATE TABLE counts WITH (KAFKA_TOPIC='counts') AS SELECT product, COUNT(*) FROM sales GROUP BY product;`,
  )
  await post(proxy, 'sales', 2, { product: 'tea' })
  const { traceId, spanId } = await eventually('the span of the result', () =>
    collector.spans.find(({ name }) => name === 'send counts'),
  )
  expect(Number(traceId)).toBe(2)
  expect(headersOf(await firstOf('counts'))).toEqual([`traceparent=00-${traceId}-${spanId}-01`])
})

it('a mirror copies headers unchanged', async () => {
  await createTopics('origin')
  const headers = { traceparent: remoteParent(3) }
  await client.producer().sendAll([
    { topic: 'origin', value: 'traced', headers },
    { topic: 'origin', value: 'plain' },
  ])
  await using target = await BrokerProcess.start([...suiteSettings, ...smallInternalTopicSettings])
  await using reader = await connect(target.bootstrap, { tracing: false })
  await using _ = await startService(mirrorWorker, {
    config: {
      'bootstrap.servers': target.bootstrap,
      'mirror.name': 'east',
      'mirror.source': broker.bootstrap,
      'mirror.topics': 'origin',
      'mirror.mode': 'prefixed',
    },
  })
  await firstOf('east.origin', reader)
  expect((await read('east.origin', reader)).map(headersOf)).toEqual(
    (await read('origin')).map(headersOf),
  )
})

it('the topics that hold state have neither headers nor spans', async () => {
  const topics = (await client.admin.listTopics())
    .map(({ name }) => name)
    .filter((name) => /^(connect-|_[^_])|-changelog$/.test(name) && !name.endsWith('-repartition'))
  expect(topics).toEqual(expect.arrayContaining(['connect-offsets', 'connect-configs']))
  for (const topic of topics) {
    expect((await read(topic)).flatMap(headersOf), topic).toEqual([])
    expect(spans.all.filter(({ name }) => name.endsWith(` ${topic}`)).length, topic).toBe(0)
  }
})

it('a service that is started as the guide says exports its spans before it exits', async () => {
  await createTopics('exported')
  await using collector = await startCollector()
  await using service = await startTraced('rest', [], {
    ...collector.env,
    OTEL_SERVICE_NAME: 'rest-proxy',
    // Longer than the test, so only the flush at the exit can export.
    OTEL_BSP_SCHEDULE_DELAY: '3600000',
  })
  await post(new RestClient(service.url), 'exported', 4)
  await service.terminate('SIGTERM')
  await eventually('the export', () => collector.spans[1])
  const common = { service: 'rest-proxy', traceId: remoteParent(4).slice(3, 35) }
  expect(collector.spans).toMatchObject([
    { ...common, name: 'send exported' },
    { ...common, name: 'POST /topics/:topic' },
  ])
})
