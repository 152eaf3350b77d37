// Tail and the REST proxy's event stream behave alike, whatever happens to their topic.
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { status } from '@grpc/grpc-js'
import { type Client, connect } from '@naru/client'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { GrpcStub } from '../support/grpc-stub.ts'
import { startProxy } from '../support/rest-client.ts'
import { TestCluster } from '../support/test-cluster.ts'

const resources = new AsyncDisposableStack()
let cluster: TestCluster
let client: Client
let stub: GrpcStub
let proxyUrl: string
let topic: string
let topicCount = 0

beforeAll(async () => {
  const settings = { 'min.insync.replicas': '1', 'transaction.state.log.num.partitions': '1' }
  cluster = resources.use(await TestCluster.prepare({ settings }))
  const [address = ''] = await cluster.enableGrpc()
  await cluster.startAll()
  stub = resources.use(new GrpcStub(address, 'ConsumerService'))
  proxyUrl = resources.use(await startProxy(cluster.broker(1).bootstrap)).url
  // Topics change through another broker than the one that serves the readers.
  client = resources.use(await connect(cluster.broker(2).bootstrap))
})
afterAll(() => resources.disposeAsync())
beforeEach(async () => {
  topic = `topic-${++topicCount}`
  await client.admin.createTopic(topic, { partitions: 2 })
})

interface Request {
  readonly cursor?: string
  readonly partitions?: readonly number[]
  readonly limit?: number
  readonly continueAtGaps?: boolean
  readonly untilEnd?: boolean
  readonly incrementalCursor?: boolean
}

/** What a stream has delivered so far. */
class Received {
  readonly values: string[] = []
  /** The kinds of the gaps that it has passed. */
  readonly gaps: string[] = []
  cursor = ''
  /** The gRPC status, or its equivalent. */
  end: string | undefined
  /** Whether an event stream has failed after status 200, so that a browser would reconnect. */
  reconnects = false

  until(condition: () => boolean): Promise<this> {
    const check = () => (condition() || this.end !== undefined ? this : undefined)
    return eventually(() => `progress after ${JSON.stringify(this)}`, check)
  }

  started(): Promise<this> {
    return this.until(() => this.cursor !== '')
  }

  ended(): Promise<this> {
    return this.until(() => false)
  }
}

function tail(request: Request = {}): Received {
  const received = new Received()
  const call = stub.openStream('Tail', { topic, ...request })
  onTestFinished(() => call.cancel())
  call.on('data', ({ batch, cursor, cursorUpdates, gaps }) => {
    for (const { kind } of gaps) received.gaps.push(kind.replace('GAP_KIND_', '').toLowerCase())
    for (const { value } of batch?.records ?? []) received.values.push(String(value))
    const items = (request.incrementalCursor ? cursor || received.cursor : cursor).split(',')
    for (const { index, item } of cursorUpdates) items[index] = item
    received.cursor = items.join()
  })
  call.on('error', () => {})
  call.on('status', ({ code }) => {
    received.end = status[code]
  })
  return received
}

const statusByErrorCode: Record<number, string> = {
  40002: 'INVALID_ARGUMENT',
  40401: 'NOT_FOUND',
  40402: 'NOT_FOUND',
  41650: 'OUT_OF_RANGE',
}

function events({
  cursor = '',
  partitions = [],
  limit = 1000,
  continueAtGaps,
}: Request = {}): Received {
  const received = new Received()
  const abort = new AbortController()
  onTestFinished(() => abort.abort())
  const query = [`format=string&limit=${limit}`, ...partitions.map((index) => `partition=${index}`)]
  if (continueAtGaps) query.push('on_gap=continue')
  const statusOf = (json: string) => statusByErrorCode[JSON.parse(json).error_code] ?? json
  const read = async () => {
    const options = { headers: { 'last-event-id': cursor }, signal: abort.signal }
    const response = await fetch(`${proxyUrl}/topics/${topic}/events?${query.join('&')}`, options)
    if (!response.ok) return statusOf(await response.text())
    const input = Readable.from(response.body!)
      .map((bytes) => Buffer.from(bytes))
      .on('error', () => {})
    for await (const line of createInterface({ input })) {
      const field = line.slice(line.indexOf(' ') + 1)
      if (received.reconnects) return statusOf(field)
      received.reconnects = line === 'event: failure'
      if (line.startsWith('id:')) received.cursor = field
      if (line.startsWith('data: ['))
        for (const { value, kind } of JSON.parse(field))
          received[kind ? 'gaps' : 'values'].push(kind ?? value)
    }
    return 'OK'
  }
  void read()
    .catch(String)
    .then((end) => Object.assign(received, { end }))
  return received
}

async function produce(partition: number, ...values: string[]): Promise<void> {
  await eventually(
    'the partition',
    async () => (await client.admin.findTopic(topic))?.partitions[partition],
  )
  await using producer = client.producer()
  await Promise.all(values.map((value) => producer.send({ topic, partition, value })))
}

async function recreate(): Promise<void> {
  await client.admin.deleteTopic(topic)
  await client.admin.createTopic(topic, { partitions: 2 })
  await produce(0, 'new', 'new')
}

async function writeAndDelete(partition: number): Promise<void> {
  await produce(partition, 'deleted', 'kept')
  await client.admin.deleteRecords(topic, new Map([[partition, 1n]]))
}

const grow = () => client.admin.createPartitions(topic, 3)
const rejected = (end: string) => ({ end, values: [], reconnects: false })

describe.each([
  ['Tail', tail, events],
  [
    'Tail with cursor updates',
    (request?: Request) => tail({ ...request, incrementalCursor: true }),
    tail,
  ],
  ['the event stream', events, tail],
])('%s', (_, open, openOther) => {
  it('resumes within a batch, also through the other interface', async () => {
    await produce(0, 'before')
    let { cursor } = await open().started()
    await Promise.all([produce(0, 'a', 'b', 'c'), produce(1, 'd', 'e', 'f')])
    const values = []
    for (const resume of [open, openOther, open]) {
      const part = await resume({ cursor, limit: 2 }).ended()
      values.push(...part.values)
      cursor = part.cursor
    }
    expect(values.sort()).toEqual([...'abcdef'])
  })

  it('reads an added partition from its first record, during and between reads', async () => {
    const during = await open({ limit: 2 }).started()
    const { cursor } = during
    await grow()
    await produce(2, 'a', 'b')
    for (const stream of [during, open({ cursor, limit: 2 })])
      expect(await stream.ended()).toMatchObject({ end: 'OK', values: ['a', 'b'] })
  })

  it.each([
    ['the topic is deleted', () => client.admin.deleteTopic(topic), 'NOT_FOUND'],
    ['the topic is recreated', recreate, 'OUT_OF_RANGE'],
  ])('fails during a read and on resuming if %s', async (_change, change, end) => {
    const during = await open().started()
    await change()
    // A reader may notice the deletion before the topic exists again.
    expect([end, 'NOT_FOUND']).toContain((await during.ended()).end)
    expect(during.values).toEqual([])
    expect(await open({ cursor: during.cursor }).ended()).toMatchObject(rejected(end))
  })

  it.each([
    ['a known', () => writeAndDelete(0)],
    ['an added', () => grow().then(() => writeAndDelete(2))],
  ])('does not resume past deleted records of %s partition', async (_kind, change) => {
    const { cursor } = await open().started()
    await change()
    expect(await open({ cursor }).ended()).toMatchObject(rejected('OUT_OF_RANGE'))
  })

  it.each([
    ['is beyond the end', ':2:9.0,0.0', 'OUT_OF_RANGE'],
    ['has too many partitions', ':zzzzzz:0.0', 'NOT_FOUND'],
    ['is malformed', ':2:0', 'INVALID_ARGUMENT'],
  ])('rejects a cursor that %s', async (_fault, suffix, end) => {
    const cursor = (await open().started()).cursor.replace(/:.*/, suffix)
    expect(await open({ cursor }).ended()).toMatchObject(rejected(end))
  })

  it.each([
    ['deleted records', () => writeAndDelete(0), ['deleted'], ['kept']],
    ['a recreation', recreate, ['recreated', 'recreated'], ['new', 'new']],
  ])('reports %s once and continues, if asked to', async (_change, change, gaps, values) => {
    const { cursor } = await open().started()
    await change()
    const resumed = await open({ cursor, continueAtGaps: true, limit: values.length }).ended()
    expect(resumed).toMatchObject({ end: 'OK', gaps, values })
    await produce(1, 'next')
    expect((await open({ cursor: resumed.cursor, limit: 1 }).ended()).values).toEqual(['next'])
  })

  it('continues in a topic that is recreated during the read, if asked to', async () => {
    const during = await open({ continueAtGaps: true, limit: 2 }).started()
    await recreate()
    expect(await during.ended()).toMatchObject({
      gaps: ['recreated', 'recreated'],
      values: ['new', 'new'],
    })
  })

  it('reports an unknown partition or topic', async () => {
    expect(await open({ partitions: [2] }).ended()).toMatchObject(rejected('NOT_FOUND'))
    topic = 'misspelled'
    expect(await open().ended()).toMatchObject(rejected('NOT_FOUND'))
  })

  it('resumes with fewer partitions, but not with more', async () => {
    const { cursor } = await open().started()
    await Promise.all([produce(0, 'a'), produce(1, 'b')])
    const narrow = await open({ cursor, partitions: [1], limit: 1 }).ended()
    expect(narrow.values).toEqual(['b'])
    expect(await open({ cursor: narrow.cursor }).ended()).toMatchObject(
      rejected('INVALID_ARGUMENT'),
    )
  })

  it('passes a transaction marker, so that its deletion is no loss', async () => {
    const stream = await open({ partitions: [0] }).started()
    await using producer = client.producer({ transactionalId: topic })
    await producer.transaction((transaction) =>
      transaction.send({ topic, partition: 0, value: 'a' }),
    )
    const { cursor } = await stream.until(() => /:2\.\w+$/.test(stream.cursor))
    await client.admin.deleteRecords(topic, new Map([[0, 2n]]))
    await produce(0, 'b')
    expect((await open({ cursor, partitions: [0], limit: 1 }).ended()).values).toEqual(['b'])
  })
})

it('a bounded Tail reports a position beyond the end, and finishes', async () => {
  await produce(0, 'a')
  const cursor = (await tail().started()).cursor.replace(/:.*/, ':2:9.0,0.0')
  const bounded = await tail({ cursor, continueAtGaps: true, untilEnd: true }).ended()
  expect(bounded).toMatchObject({ end: 'OK', gaps: ['truncated'], values: ['a'] })
})

it('a Tail with cursor updates sends only what has moved', async () => {
  const partitions = 100
  await client.admin.createPartitions(topic, partitions)
  await produce(partitions - 1, 'last')
  await using producer = client.producer()
  const sends = Array.from({ length: partitions - 1 }, (_, partition) =>
    producer.send({ topic, partition, value: 'a' }),
  )
  await Promise.all(sends)
  const request = { topic, position: { earliest: {} }, untilEnd: true }
  const read = (incrementalCursor: boolean) =>
    Array.fromAsync(stub.watch('Tail', { ...request, incrementalCursor }))
  const messages = await read(true)
  const [start, ...others] = messages.filter(({ cursor }) => cursor !== '')
  const updates = messages.flatMap(
    ({ cursorUpdates }) => cursorUpdates as { index: number; item: string }[],
  )
  expect([others.length, updates.length]).toEqual([0, partitions])
  const items = String(start?.['cursor']).split(',')
  for (const { index, item } of updates) items[index] = item
  expect(items.join()).toBe((await read(false)).at(-1)?.['cursor'])
})

it('both interfaces detect a log that was truncated and has grown again', async () => {
  topic = 'truncated'
  await client.admin.createTopic(topic, {
    assignments: [{ partition: 0, replicas: [2, 3] }],
    configs: { 'unclean.leader.election.enable': 'true' },
  })
  const openBoth = () => Promise.all([tail().started(), events().started()])
  const early = await openBoth()
  await cluster.broker(3).stop()
  await produce(0, 'lost')
  for (const stream of early) await stream.until(() => stream.values.length > 0)
  // The late readers have no record from which to learn the leader epoch.
  const late = await openBoth()
  await cluster.broker(2).kill()
  await cluster.broker(3).start()
  await produce(0, 'a', 'b')
  for (const stream of [...early, ...late]) {
    // Tail gives up if the outage is long.
    expect(['OUT_OF_RANGE', 'UNAVAILABLE']).toContain((await stream.ended()).end)
    expect(stream.values).toEqual(early.includes(stream) ? ['lost'] : [])
    for (const open of [tail, events])
      expect(await open({ cursor: stream.cursor }).ended()).toMatchObject(rejected('OUT_OF_RANGE'))
  }
})

it('Tail does not call a topic unknown while its metadata may be stale', async () => {
  await Promise.all(cluster.others(cluster.broker(1)).map((broker) => broker.kill()))
  topic = 'misspelled'
  expect(await tail().ended()).toMatchObject(rejected('UNAVAILABLE'))
})
