// The client's spans and headers, as the OpenTelemetry SDK and a real broker see them.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Client, connect, defineTopic } from '@naru/client'
import { defaultBootstrap } from '@naru/model'
import { context, propagation, SpanKind, SpanStatusCode } from '@opentelemetry/api'
import * as fc from 'fast-check'
import * as v from 'valibot'
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { programOf, scratchDirectory } from '../docs/programs.ts'
import { BrokerProcess } from '../support/broker-process.ts'
import { uniqueName } from '../support/naru-and-kafka.ts'
import { run } from '../support/run.ts'
import { suiteSettings } from '../support/shared-kafka.ts'
import { startCollector } from './collector.ts'
import {
  headersOf,
  idOf,
  inSpan,
  linksOf,
  RecordedSpans,
  remoteParent,
  traceparentOf,
} from './recorded-spans.ts'

const whole = { from: 'earliest', untilEnd: true } as const
let broker: BrokerProcess
let client: Client
let topic: string
let output: string

beforeAll(async () => {
  broker = await BrokerProcess.start([...suiteSettings, 'naru.grpc.listeners=127.0.0.1:0'])
  client = await connect(broker.bootstrap, { clientId: 'shop' })
})

afterAll(async () => {
  await client?.destroy()
  await broker?.[Symbol.asyncDispose]()
})

beforeEach(async () => {
  topic = uniqueName('in')
  output = uniqueName('out')
  for (const name of [topic, output]) await client.admin.createTopic(name, { partitions: 1 })
})

const stored = async (name = topic) =>
  (
    await Array.fromAsync(
      client.consume(name, { ...whole, isolationLevel: 'read_uncommitted', tracing: false }),
    )
  ).map(headersOf)

/** Writes one batch, with a record for each of these remote traces. */
async function writeTraces(...traces: number[]): Promise<void> {
  const records = traces.map((n) => ({ value: `${n}`, headers: { traceparent: remoteParent(n) } }))
  await client.producer({ tracing: false }).sendBatch({ topic, partition: 0 }, records)
}

function subscription() {
  const stop = new AbortController()
  const options = { autoOffsetReset: 'earliest', signal: stop.signal } as const
  return { consumer: client.consumer({ groupId: topic }), options, stop: () => stop.abort() }
}

it('traces only while an SDK is registered, even if the producer is older', async () => {
  const producer = client.producer()
  await producer.send({ topic, value: 'before' })
  let traceparent: string
  {
    await using spans = new RecordedSpans()
    await producer.send({ topic, value: 'during' })
    traceparent = traceparentOf(spans.single(`send ${topic}`))
  }
  await producer.send({ topic, value: 'after' })
  expect(await stored()).toEqual([[], [`traceparent=${traceparent}`], []])
})

it('a busy producer notices an SDK within 64 records', async () => {
  const producer = client.producer()
  const sends = [producer.send({ topic, value: 'before' })]
  await using spans = new RecordedSpans()
  for (let n = 0; n < 100; n++) sends.push(producer.send({ topic, value: 'during' }))
  await Promise.all(sends)
  expect(spans.all.length).toBeGreaterThan(100 - 64)
})

it('continues a trace in the handler of a queue', async () => {
  await using spans = new RecordedSpans()
  await inSpan('checkout', () => client.producer().send({ topic, value: 'job' }))
  const { options, stop } = subscription()
  await client.queue(topic).process(topic, () => inSpan('ship', stop), options)
  const path = ['checkout', `send ${topic}`, `process ${topic}`, 'ship']
  expect(spans.pathTo(spans.single('ship'))).toEqual(path)
})

it.each(['kafka', 'grpc'] as const)(
  'continues a trace from send to process over %s',
  async (protocol) => {
    await using spans = new RecordedSpans()
    const address = protocol === 'grpc' ? broker.grpcAddress : broker.bootstrap
    await using own = await connect(address, { protocol, clientId: 'shop' })
    const baggage = propagation.createBaggage({ tenant: { value: 'a' } })
    await context.with(propagation.setBaggage(context.active(), baggage), () =>
      inSpan('checkout', () => own.producer().send({ topic, key: 'ada', value: null })),
    )
    const { options, stop } = subscription()
    const handle = () => {
      expect(propagation.getActiveBaggage()?.getEntry('tenant')?.value).toBe('a')
      return inSpan('ship', stop)
    }
    await inSpan('main', () => own.consumer({ groupId: topic }).process(topic, handle, options))

    const path = ['checkout', `send ${topic}`, `process ${topic}`, 'ship']
    expect(spans.pathTo(spans.single('ship'))).toEqual(path)
    const [send, process] = [spans.single(`send ${topic}`), spans.single(`process ${topic}`)]
    const attributes = (operation: string) => ({
      'messaging.system': 'kafka',
      'messaging.operation.name': operation,
      'messaging.operation.type': operation,
      'messaging.client.id': 'shop',
      'messaging.destination.name': topic,
      'messaging.destination.partition.id': '0',
      'messaging.kafka.offset': 0,
      'messaging.kafka.message.tombstone': true,
      'server.address': '127.0.0.1',
      'server.port': Number(address.split(':')[1]),
    })
    expect([send.kind, send.attributes]).toEqual([SpanKind.PRODUCER, attributes('send')])
    expect([process.kind, process.attributes, linksOf(process)]).toEqual([
      SpanKind.CONSUMER,
      { ...attributes('process'), 'messaging.consumer.group.name': topic },
      [idOf(send)],
    ])
  },
)

it.each([
  [undefined, undefined],
  ['false', undefined],
  ['true', 'ada'],
])('with the capture of keys set to %s, spans have the key %s', async (setting, key) => {
  vi.stubEnv('OTEL_INSTRUMENTATION_NARU_CAPTURE_KEYS', setting)
  onTestFinished(() => void vi.unstubAllEnvs())
  await using spans = new RecordedSpans()
  await using own = await connect(broker.bootstrap)
  await own.producer().send({ topic, key: 'ada', value: 'tea' })
  const { options, stop } = subscription()
  await own.consumer({ groupId: topic }).process(topic, stop, options)
  for (const name of [`send ${topic}`, `process ${topic}`])
    expect(spans.single(name).attributes['messaging.kafka.message.key']).toBe(key)
})

it('shares a span among the records of a topic, and keeps others in their own traces', async () => {
  await using spans = new RecordedSpans()
  const carried = [remoteParent(6), remoteParent(7)].map((value) =>
    Object.freeze({ key: 'traceparent', value: Buffer.from(value) }),
  )
  const state = { key: 'tracestate', value: Buffer.from('vendor=1') }
  const records = [
    { topic, value: 'a', headers: Object.freeze({ color: 'red', tracestate: 'stale=1' }) },
    { topic: output, value: 'b' },
    { topic, value: 'c', headers: Object.freeze([state, ...carried]) },
    { topic, value: 'd' },
  ].map((record) => Object.freeze(record))
  await inSpan('checkout', () => client.producer().sendAll(Object.freeze(records)))

  const [shared, own] = spans.named(`send ${topic}`)
  expect(await stored()).toEqual([
    ['color=red', `traceparent=${traceparentOf(shared!)}`],
    [`traceparent=${traceparentOf(own!)}`, 'tracestate=vendor=1'],
    [`traceparent=${traceparentOf(shared!)}`],
  ])
  expect(shared?.attributes['messaging.batch.message_count']).toBe(2)
  expect(spans.pathTo(spans.single(`send ${output}`))).toEqual(['checkout', `send ${output}`])
  expect(Number(own?.parentSpanContext?.spanId)).toBe(7)
  expect(linksOf(own!)).toEqual([idOf(spans.single('checkout'))])
})

it('reports the type of a failure, and rejects malformed records as usual', async () => {
  await using spans = new RecordedSpans()
  const producer = client.producer()
  await expect(producer.send({ topic, value: Buffer.alloc(2 << 20) })).rejects.toThrow()
  expect(spans.single(`send ${topic}`)).toMatchObject({
    status: { code: SpanStatusCode.ERROR },
    attributes: { 'error.type': 'MESSAGE_TOO_LARGE' },
  })
  const headers = [[null], [{ key: 1 }], [{ key: 'a', value: 'text' }], { a: 1 }]
  for (const record of [null, ...headers.map((headers) => ({ topic, value: '', headers }))])
    await expect(producer.send(record as never)).rejects.toThrow()
  await expect(producer.sendAll('a' as never)).rejects.toMatchObject({ code: 'NARU_INVALID' })
  expect(await stored()).toEqual([])
})

it('omits the message of an error that quotes a record', async () => {
  await using spans = new RecordedSpans()
  const typed = defineTopic(topic, { value: v.number() })
  const record = { topic: typed, value: 'secret' as never }
  await expect(client.producer().send(record)).rejects.toThrow('secret')

  await client.producer({ tracing: false }).send({ topic, value: 'secret' })
  const valueDeserializer = { deserialize: (data: Buffer) => JSON.parse(String(data)) }
  const read = () =>
    Array.fromAsync(client.consume(topic, { ...whole, valueDeserializer })).catch((cause) => {
      throw new Error(`lookup failed: ${cause}`, { cause })
    })
  const [input] = await Array.fromAsync(client.consume(topic, { ...whole, tracing: false }))
  await expect(client.withSpan(input!, read)).rejects.toThrow('secret')

  expect([`send ${topic}`, `process ${topic}`].map((name) => spans.single(name).status)).toEqual([
    { code: SpanStatusCode.ERROR, message: 'ValidationError' },
    { code: SpanStatusCode.ERROR, message: 'DeserializationError' },
  ])
})

it('traces each attempt, and keeps a dead letter in its trace', async () => {
  await writeTraces(1)
  await using spans = new RecordedSpans()
  const { consumer, options, stop } = subscription()
  class OutOfStock extends Error {}
  let attempts = 0
  const handle = () => {
    if (++attempts === 2) stop()
    throw new OutOfStock('no tea')
  }
  await consumer.process(topic, handle, { ...options, attempts: 2, deadLetterTopic: output })
  const failed = { status: { message: 'no tea' }, attributes: { 'error.type': 'OutOfStock' } }
  expect(spans.named(`process ${topic}`)).toMatchObject([failed, failed])
  expect(Number(spans.single(`send ${output}`).spanContext().traceId)).toBe(1)
})

it('links the span of a transformed batch to its records', async () => {
  await writeTraces(3, 1, 1, 2)
  await using spans = new RecordedSpans()
  const { consumer, options, stop } = subscription()
  await using producer = client.producer({ transactionalId: topic })
  await consumer.transform(topic, { ...options, producer }, async ({ records }, transaction) => {
    // The first batch always has one record.
    if (records.length === 1) return
    await transaction.sendAll(
      records.map(({ value, headers }) => ({ topic: output, value, headers })),
    )
    await transaction.send({ topic: output, value: 'total' })
    stop()
  })
  const batch = spans.named(`process ${topic}`)[1]!
  expect(linksOf(batch).map(Number)).toEqual([1, 2])
  expect(batch.attributes['messaging.batch.message_count']).toBe(3)
  const traces = [1, 1, 2].map((n) => remoteParent(n).slice(3, 35))
  expect(await stored(output)).toEqual(
    [...traces, batch.spanContext().traceId].map((id) => [expect.stringContaining(id)]),
  )
  await (await producer.beginTransaction()).abort()
  for (const name of ['commit_transaction', 'abort_transaction'])
    expect(spans.named(name)[0]?.attributes['naru.transactional.id']).toBe(topic)
})

it('spans each iteration of a loop, and activates that span on request', async () => {
  await writeTraces(1, 2, 3)
  await using spans = new RecordedSpans()
  const { consumer, options } = subscription()
  const producer = client.producer()
  const loop = async () => {
    for await (const record of consumer.subscribe(topic, options)) {
      if (record.offset === 1n)
        await client.withSpan(record, () => Promise.reject(new RangeError()))
      await client.withSpan(record, () => producer.send({ ...record, topic: output }))
      expect(spans.named(`process ${topic}`)).toEqual([])
    }
  }
  await expect(loop()).rejects.toThrow(RangeError)
  const processed = spans.named(`process ${topic}`)
  expect(processed.map(({ attributes }) => attributes['error.type'])).toEqual([
    undefined,
    'RangeError',
  ])
  const send = spans.single(`send ${output}`)
  expect(spans.pathTo(send)).toEqual([`process ${topic}`, `send ${output}`])
  expect(await stored(output)).toEqual([[`traceparent=${traceparentOf(send)}`]])
})

it('links each delivered batch to at most 128 of its records', async () => {
  await writeTraces(...Array.from({ length: 200 }, (_, index) => index + 1))
  await using spans = new RecordedSpans()
  const { consumer, options } = subscription()
  for await (const _ of consumer.batches(topic, options)) break
  await Array.fromAsync(client.consumeBatches(topic, whole))
  await using assigned = client.partitionConsumer()
  await assigned.assign([{ topic, partition: 0, offset: 0n }])
  while ((await assigned.poll()).length === 0);
  const poll = {
    name: `poll ${topic}`,
    kind: SpanKind.CLIENT,
    attributes: { 'messaging.operation.type': 'receive', 'messaging.batch.message_count': 200 },
    links: { length: 128 },
    droppedLinksCount: 0,
  }
  expect(spans.all).toMatchObject([poll, poll, poll])
})

it('forwards records with hostile headers, each with one valid traceparent', async () => {
  const value = fc.oneof(
    fc.constant(null),
    fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    fc
      .constantFrom(
        remoteParent(1),
        remoteParent(0),
        `${remoteParent(1)}-x`,
        'a=%E0%A4%A',
        'a=b,'.repeat(9000),
      )
      .map((text) => Buffer.from(text)),
  )
  const key = fc.constantFrom('traceparent', 'tracestate', 'baggage', '__proto__', '')
  const seed = Number(process.env['NARU_SEED'] ?? 1)
  const samples = await fc.sample(fc.array(fc.record({ key, value })), { seed, numRuns: 200 })
  const records = samples.map((headers) => ({ topic, value: 'v', headers }))
  await client.producer().sendAll(records)
  await using spans = new RecordedSpans()
  const producer = client.producer()
  const sends = []
  for await (const { value, headers } of client.consume(topic, whole))
    sends.push(producer.send({ topic: output, value, headers }))
  await Promise.all(sends)
  const parents = (await stored(output)).map((headers) =>
    headers.filter((header) => header.startsWith('traceparent=')),
  )
  expect(parents, `seed ${seed}`).toEqual(
    spans.named(`send ${output}`).map((span) => [`traceparent=${traceparentOf(span)}`]),
  )
  expect(spans.named(`process ${topic}`).length).toBe(200)
})

it('traces nothing that the option turns off', async () => {
  await using spans = new RecordedSpans()
  await using untraced = await connect(broker.bootstrap, { tracing: false })
  const producers = [
    untraced.producer(),
    client.producer({ tracing: false }),
    client.producer({ tracing: (name) => name !== topic }),
  ]
  for (const producer of producers) await producer.send({ topic, value: 'v' })
  await Array.fromAsync(untraced.consume(topic, whole))
  expect(await stored()).toEqual([[], [], []])
  expect(spans.all).toEqual([])
  expect(() => client.producer({ tracing: 'no' as never })).toThrow('tracing must be')
})

it('sends and consumes where the OpenTelemetry API is not installed', async () => {
  const program = `
    import { registerHooks } from 'node:module'
    registerHooks({
      resolve: (name, context, next) => next(name.replace('@opentelemetry/', '@missing/'), context),
    })
    const { connect } = await import('@naru/client')
    await using client = await connect('${broker.bootstrap}')
    await client.producer().send({ topic: '${topic}', value: 'tea' })
    for await (const record of client.consume('${topic}', { from: 'earliest', untilEnd: true }))
      await client.withSpan(record, () => console.log(String(record.value), record.headers))`
  using directory = scratchDirectory()
  const file = join(directory.path, 'main.mjs')
  writeFileSync(file, program)
  expect(await run(process.execPath, [file])).toBe('tea []\n')
})

it('the examples of the guide print what it says, and export their spans', async () => {
  await using collector = await startCollector()
  using directory = scratchDirectory()
  const program = programOf('docs/guides/TRACING.md').replace(defaultBootstrap, broker.bootstrap)
  const file = join(directory.path, 'main.ts')
  writeFileSync(file, program)
  const printed = await run(process.execPath, [file], { env: { ...process.env, ...collector.env } })
  expect(printed.trimEnd().split('\n')).toEqual(program.match(/(?<=\/\/ prints ).*/g))
  expect(collector.spans.map(({ name }) => name)).toContain('process invoices')
})
