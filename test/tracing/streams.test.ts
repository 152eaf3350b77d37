// The traces of Streams applications, as the OpenTelemetry SDK and a real broker see them.
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '@naru/streams'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { eventually } from '../support/eventually.ts'
import { smallInternalTopicSettings } from '../support/internal-topics.ts'
import { suiteSettings } from '../support/shared-kafka.ts'
import { headersOf, inSpan, RecordedSpans, traceparentOf } from './recorded-spans.ts'

const resources = new AsyncDisposableStack()
let broker: BrokerProcess
let client: Client
let spans: RecordedSpans

beforeAll(async () => {
  broker = resources.use(
    await BrokerProcess.start([...suiteSettings, ...smallInternalTopicSettings]),
  )
  client = resources.use(await connect(broker.bootstrap))
  spans = resources.use(new RecordedSpans())
})

afterAll(() => resources.disposeAsync())

/** Sends each record in a trace of its own, whose root is named `<topic> <value>`. */
async function write(topic: string, ...records: [key: string, value: unknown][]): Promise<void> {
  await client.admin.createTopic(topic, { partitions: 1 })
  const producer = client.producer()
  for (const [key, value] of records) {
    const record = { topic, key, value: JSON.stringify(value), timestamp: BigInt(Date.now()) }
    await inSpan(`${topic} ${value}`, () => producer.send(record))
  }
}

const read = (topic: string) =>
  Array.fromAsync(client.consume(topic, { from: 'earliest', untilEnd: true, tracing: false }))

/** Runs a topology until `output` has a record with the value `last`. */
async function runUntil(
  builder: StreamsBuilder,
  [output, last]: [topic: string, value: unknown],
  options: Partial<StreamsOptions> & { applicationId: string },
): Promise<void> {
  await client.admin.createTopic(output, { partitions: 1 })
  const stateDir = join(broker.directory, 'state')
  const config = { bootstrap: broker.bootstrap, stateDir, commitIntervalMs: 100, ...options }
  const streams = new KafkaStreams(builder.build(), config)
  try {
    await inSpan('main', () => streams.start())
    await eventually(`${last} in ${output}`, async () =>
      (await read(output)).find(({ value }) => String(value) === JSON.stringify(last)),
    )
  } finally {
    await streams.close()
  }
}

/** By value, the spans that led to each record of a topic. */
async function pathsOf(topic: string): Promise<Record<string, string[]>> {
  const entries = (await read(topic)).map((record) => {
    const headers = headersOf(record).filter((header) => header.startsWith('traceparent='))
    const span = spans.all.find((span) => `traceparent=${traceparentOf(span)}` === String(headers))
    return [JSON.parse(String(record.value)), span && spans.pathTo(span)]
  })
  return Object.fromEntries(entries)
}

it.each(['at_least_once', 'exactly_once'] as const)(
  'a trace follows its record through mapAsync, a repartition and a cache with %s',
  async (processingGuarantee) => {
    const id = processingGuarantee
    const [input, output] = [`${id}-in`, `${id}-out`]
    await write(input, ['a', 'x'], ['b', 'y'], ['c', 'z'])
    const builder = new StreamsBuilder()
    builder
      .stream<string, string>(input)
      .mapAsync((value) => inSpan(`${id} lookup ${value}`, () => value), { name: 'enrich' })
      .groupBy(() => 'all')
      .reduce((all, value) => all + value, { store: 'joined' })
      .toStream()
      .to(output)
    await runUntil(builder, [output, 'xyz'], { applicationId: id, processingGuarantee })

    const topics = (await client.admin.listTopics()).map(({ name }) => name)
    const repartition = topics.find((name) => name.startsWith(id) && name.endsWith('-repartition'))
    const processed = [`${input} z`, `send ${input}`, `process ${input}`]
    expect((await pathsOf(output))['xyz']).toEqual([
      ...processed,
      `process ${repartition}`,
      `send ${output}`,
    ])
    const lookup = `${id} lookup z`
    expect(spans.pathTo(spans.single(lookup))).toEqual([...processed, 'enrich', lookup])
    expect(
      new Set((await read(`${id}-joined-changelog`)).map(({ headers }) => headers.length)),
    ).toEqual(new Set([0]))
    expect(spans.all.filter(({ name }) => name.includes('changelog'))).toEqual([])
    // The span in which the application was started is neither a parent nor linked.
    const traces = spans.named('main').map((span) => span.spanContext().traceId)
    const related = spans.all.filter((span) =>
      [span.parentSpanContext, ...span.links.map(({ context }) => context)].some((context) =>
        traces.includes(context?.traceId as string),
      ),
    )
    expect(related.map(({ name }) => name)).toEqual([])
  },
)

it('a join continues the trace of its later record, even if a processor drops the headers', async () => {
  await write('left', ['a', 'l'])
  await eventually(
    'a later timestamp',
    async () => (await read('left'))[0]!.timestamp < Date.now() || undefined,
  )
  await write('right', ['a', 'r'])
  const builder = new StreamsBuilder()
  builder
    .stream<string, string>('left')
    .join(builder.stream<string, string>('right'), (l, r) => l + r, {
      window: { withinMs: 600_000 },
    })
    .processValues<string>((context) => ({
      process: (record) => context.forward({ ...record, headers: [] }),
    }))
    .to('pairs')
  await runUntil(builder, ['pairs', 'lr'], { applicationId: 'join' })
  const moved = 'process join-join-1-right-repartition'
  expect(await pathsOf('pairs')).toEqual({
    lr: ['right r', 'send right', 'process right', moved, 'send pairs'],
  })
})

it('a suppressed update keeps its own trace when another record releases it', async () => {
  await write('rows', ['a', 'held'], ['b', 'trigger'])
  const builder = new StreamsBuilder()
  builder
    .table<string, string>('rows')
    .suppress({ until: 'timeLimit', timeLimitMs: 600_000, maxRecords: 1 })
    .toStream()
    .to('released')
  await runUntil(builder, ['released', 'held'], { applicationId: 'suppress' })
  expect(await pathsOf('released')).toEqual({
    held: ['rows held', 'send rows', 'process rows', 'send released'],
  })
})

it('a failed record has an error, and its dead letter stays in the trace', async () => {
  await write('risky', ['a', 'sync'], ['b', 'async'])
  const builder = new StreamsBuilder()
  builder
    .stream<string, string>('risky')
    .mapValues((value) => (value === 'sync' ? JSON.parse(value) : value))
    .mapAsync(() => Promise.reject(new RangeError('no')), { name: 'call' })
    .foreach(() => {})
  await runUntil(builder, ['dead', 'async'], { applicationId: 'risky', deadLetterTopic: 'dead' })
  const path = (value: string) => [`risky ${value}`, 'send risky', 'process risky', 'send dead']
  expect(await pathsOf('dead')).toEqual({ sync: path('sync'), async: path('async') })
  const failures = spans.all.flatMap(({ name, attributes }) =>
    attributes['error.type'] ? `${name}: ${attributes['error.type']}` : [],
  )
  expect(failures).toEqual([
    'process risky: SyntaxError',
    'call: RangeError',
    'process risky: RangeError',
  ])
})
