import { once } from 'node:events'
import { ConnectError, type ConnectRecord, type RawConfig, RetriableError } from '@naru/connect-api'
import { configure, SinkDriver, SourceDriver } from '@naru/connect-api/testing'
import { nullData, validateValue } from '@naru/data'
import rhea, { type Connection, type Message } from 'rhea'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { activeMqSink } from '../../packages/connectors/activemq/src/sink.ts'
import { activeMqSource } from '../../packages/connectors/activemq/src/source.ts'
import { eventually } from '../support/eventually.ts'
import { checkSinkContract, checkSourceContract } from './contract.ts'
import { startActiveMq } from './servers/activemq.ts'
import { host } from './servers/server.ts'

let server: Awaited<ReturnType<typeof startActiveMq>>

beforeAll(async () => {
  server = await startActiveMq()
})

afterAll(() => server?.[Symbol.asyncDispose]())

function connect(): Connection & Disposable {
  const container = rhea.create_container()
  const connection = container.connect({
    host,
    port: server.port,
    reconnect: false,
    ...server.credentials,
  })
  connection.on('disconnected', () => {})
  return Object.assign(connection, { [Symbol.dispose]: () => connection.close() })
}

/** Resolves when the broker has stored the messages. */
async function send(address: string, messages: Message[]): Promise<void> {
  using connection = connect()
  const sender = connection.open_sender(address)
  let accepted = 0
  sender.on('accepted', () => accepted++)
  await once(sender, 'sendable')
  for (const message of messages) sender.send({ durable: true, ...message })
  await eventually('the messages are accepted', () => accepted === messages.length || undefined)
}

const configFor = (destination: string, config: RawConfig = {}) => ({
  'activemq.url': server.url,
  'activemq.username': server.credentials.username,
  'activemq.password': server.credentials.password,
  'jms.destination.name': destination,
  ...config,
})
const sourceOf = (
  destination: string,
  config: RawConfig = {},
  tolerance: 'none' | 'all' = 'none',
) =>
  new SourceDriver(activeMqSource, configFor(destination, { 'kafka.topic': 't', ...config }), {
    tolerance,
  })
const texts = (...bodies: string[]) => bodies.map((body) => ({ body }))
const values = (records: ConnectRecord[]) => records.map(({ value }) => Object(value.value))

describe('ActiveMQ source', () => {
  it('maps bodies, headers and properties', async () => {
    const long = Buffer.from('7fffffffffffffff', 'hex')
    const application_properties = { s: 'x', n: 1, big: rhea.types.wrap_long(long) }
    await send('queue://types', [
      { body: 'hi', message_id: 'm1', reply_to: 'topic://back', application_properties },
      { body: rhea.message.data_section(Buffer.from('ab')) },
      { body: { ok: true } },
    ])
    await using source = sourceOf('types')
    const records = await source.read(3)
    for (const { value } of records) validateValue(value.schema!, value.value)
    expect(values(records)).toMatchObject([
      {
        messageID: 'm1',
        messageType: 'text',
        text: 'hi',
        deliveryMode: 2,
        replyTo: { destinationType: 'topic', name: 'back' },
        destination: { destinationType: 'queue', name: 'types' },
        properties: { s: { string: 'x' }, n: { integer: 1 }, big: { long: 2n ** 63n - 1n } },
      },
      { messageType: 'bytes', bytes: Buffer.from('ab') },
      { messageType: 'map', map: { ok: { propertyType: 'boolean', boolean: true } } },
    ])
  })

  it('acknowledges only what is committed', async () => {
    await send('queue://ack', texts('a', 'b'))
    // Without commit requests, the test decides what is committed.
    const manual: typeof activeMqSource = {
      ...activeMqSource,
      read: (context) => activeMqSource.read({ ...context, requestCommit() {} }),
    }
    await using source = new SourceDriver(
      manual,
      configFor('ack', { 'kafka.topic': 't', 'batch.size': '1' }),
    )
    await source.read(1)
    await source.commit()
    await source.read(1)
    await source.stop()
    await send('queue://ack', texts('c'))
    expect(values(await source.read(2)).map(({ text }) => text)).toEqual(['b', 'c'])
  })

  it('keeps a message that it cannot read, unless errors are tolerated', async () => {
    await send('queue://poison', [{ body: [1, 2] }, { body: 'next' }])
    {
      await using strict = sourceOf('poison')
      await expect(strict.read(1)).rejects.toThrow('must have a body of text, bytes or a map')
    }
    await using source = sourceOf('poison', {}, 'all')
    expect(values(await source.read(1))).toMatchObject([{ text: 'next' }])
    expect(source.errors).toHaveLength(1)
  })

  it('receives the selected messages of a durable subscription while it is stopped', async () => {
    await using source = sourceOf('news', {
      'jms.destination.type': 'topic',
      'jms.subscription.durable': 'true',
      'jms.subscription.name': 'mine',
      'jms.message.selector': 'keep = TRUE',
    })
    const publish = (body: string, keep = true) =>
      send('topic://news', [{ body, application_properties: { keep } }])
    let isSubscribed = false
    const first = source.read(1).finally(() => {
      isSubscribed = true
    })
    while (!isSubscribed) await publish('probe')
    await first
    await source.stop()
    await publish('skipped', false)
    await publish('kept')
    const received: string[] = []
    while (!received.includes('kept'))
      received.push(...values(await source.read(1)).map(({ text }) => text))
    expect(received).not.toContain('skipped')
  })

  it.each([
    [{ 'activemq.password': 'wrong' }, /denied access.*Check activemq.username/],
    [{ 'jms.message.selector': 'a = = 1' }, /rejected the selector.*Fix jms.message.selector/s],
  ])('fails for %j, and says what to do', async (config, message) => {
    await using source = sourceOf('q', config)
    const error = await source.read(1).catch((failure) => failure)
    expect(`${error.message} ${error.hint}`).toMatch(message)
    expect(error.constructor).toBe(ConnectError)
  })

  it('retries an unreachable broker, and rejects an OpenWire URL', async () => {
    await using source = sourceOf('q', {
      'activemq.url': `amqp://${host}:${await server.reservePort()}`,
    })
    await expect(source.read(1)).rejects.toThrow(RetriableError)
    const openWire = configFor('q', { 'activemq.url': 'tcp://localhost:61616' })
    expect(() => configure(activeMqSink, openWire)).toThrow("use the broker's AMQP transport")
  })
})

describe('ActiveMQ sink', () => {
  it('forwards keys, headers and positions, and skips tombstones', async () => {
    const forward = ['key', 'metadata', 'headers'].map((part) => [
      `jms.forward.kafka.${part}`,
      'true',
    ])
    const config = configFor('out', {
      'jms.message.format': 'json',
      ...Object.fromEntries(forward),
    })
    await using sink = new SinkDriver(activeMqSink, config)
    const text = { schema: null, value: 'k' }
    await sink.put([
      { value: nullData },
      { key: text, value: { schema: null, value: { n: 1n } }, headers: [{ ...text, key: 'h' }] },
    ])
    await using source = sourceOf('out')
    expect(values(await source.read(1))).toMatchObject([
      {
        text: '{"n":1}',
        correlationID: 'k',
        deliveryMode: 2,
        properties: { h: { string: 'k' }, KAFKA_OFFSET: { integer: 1 } },
      },
    ])
  })

  it('keeps the order of more messages than fit in flight', async () => {
    const bodies = Array.from({ length: 2500 }, (_, index) => `${index}`)
    const config = configFor('many', { 'jms.producer.delivery.mode': 'non_persistent' })
    await using sink = new SinkDriver(activeMqSink, config)
    await sink.put(bodies.map((value) => ({ value: { schema: null, value } })))
    await using source = sourceOf('many', { 'max.pending.messages': '300', 'batch.size': '70' })
    expect(values(await source.read(bodies.length)).map(({ text }) => text)).toEqual(bodies)
  })
})

describe.concurrent('ActiveMQ under faults', () => {
  it('source loses no message', () =>
    checkSourceContract({
      config: configFor('from', {
        'connector.class': 'io.confluent.connect.activemq.ActiveMQSourceConnector',
        'kafka.topic': 'messages',
        'tasks.max': '2',
      }),
      guarantee: 'at-least-once',
      topic: 'messages',
      write: (ids) => send('queue://from', texts(...ids.map(String))),
      idOf: ({ text }) => Number(text),
      server,
    }))

  it('sink loses no record', async () => {
    using resources = new DisposableStack()
    const ids: number[] = []
    const consume = () =>
      resources
        .use(connect())
        .open_receiver('queue://to')
        .on('message', ({ message }) => ids.push(JSON.parse(message.body).id))
    consume()
    await checkSinkContract({
      config: configFor('to', {
        'connector.class': 'io.confluent.connect.jms.ActiveMqSinkConnector',
        'jms.message.format': 'json',
      }),
      guarantee: 'at-least-once',
      read: async () => [...ids],
      server,
      reconnect: consume,
    })
  })
})
