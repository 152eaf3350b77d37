// What an operator may do to a cluster while a transaction is open.
import {
  type Client,
  connect,
  type IsolationLevel,
  type Producer,
  type Transaction,
} from '@naru/client'
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { fetch } from '../support/requests.ts'
import { TestCluster } from '../support/test-cluster.ts'

const settings = {
  'controller.quorum.election.timeout.ms': '1500',
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
}
const polling = { timeout: 60_000 }
let cluster: TestCluster
let client: Client
let topics = 0

beforeAll(async () => {
  cluster = await TestCluster.start({ settings })
  client = await connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
})

afterAll(async () => {
  await client?.destroy()
  await cluster?.[Symbol.asyncDispose]()
})

/** Waits until every broker knows the topic by its new id. */
async function createTopic(topic: string): Promise<void> {
  await client.admin.createTopic(topic, { partitions: 1, replicas: 3 })
  await waitForTopic(topic, true)
}

async function deleteTopic(topic: string): Promise<void> {
  await client.admin.deleteTopic(topic)
  await waitForTopic(topic, false)
}

async function waitForTopic(topic: string, exists: boolean): Promise<void> {
  for (const broker of cluster.brokers) {
    const isListed = async () =>
      (await cluster.topicsSeenBy(broker))?.some(({ name }) => name === topic)
    await expect.poll(isListed, polling).toBe(exists)
  }
}

/** Reads up to a new record, which a hanging transaction would hide. */
async function committed(topic: string): Promise<string[]> {
  await client.producer().send({ topic, value: null })
  const values: string[] = []
  const options = { from: 'earliest', isolationLevel: 'read_committed' } as const
  for await (const { value } of client.consume(topic, options)) {
    if (value === null) break
    values.push(String(value))
  }
  return values
}

describe.each([1, 2] as const)('an open transaction of version %i', (maxTransactionVersion) => {
  /** The topic's name, which is also the group id and the transactional id. */
  let topic: string
  let producer: Producer
  let open: Transaction
  const write = (value: string) => producer.transaction((tx) => tx.send({ topic, value }))
  const offsets = async () => (await client.admin.groups.offsets(topic)).map(({ offset }) => offset)

  beforeEach(async () => {
    topic = `operated-${++topics}`
    await createTopic(topic)
    producer = client.producer({
      transactionalId: topic,
      maxTransactionVersion,
      transactionTimeoutMs: 600_000,
    })
    open = await producer.beginTransaction()
    await open.send({ topic, value: 'first' })
    await open.sendOffsets([{ topic, partition: 0, offset: 1n }], topic)
  })

  it('holds back read_committed offsets, and fetch sessions on every replica', async () => {
    const latest = async (level: IsolationLevel) =>
      (await client.offsets(topic, 'latest', [0], level)).get(0)
    expect([await latest('read_committed'), await latest('read_uncommitted')]).toEqual([0n, 1n])
    const sessions = cluster.brokers.map((broker) => {
      const session = { sessionId: 0, sessionEpoch: 0, isolationLevel: 1 }
      return async () => {
        const request = fetch(session.sessionEpoch === 0 ? [{ topic }] : [], session)
        const { sessionId, responses } = (await broker.request(apis.fetch, 12, request))!
        session.sessionId = sessionId
        session.sessionEpoch++
        return responses[0]?.partitions[0]
      }
    })
    const unstable = { highWatermark: 1n, lastStableOffset: 0n, records: Buffer.alloc(0) }
    for (const next of sessions) await expect.poll(next, polling).toMatchObject(unstable)
    await open.abort()
    const aborted = { lastStableOffset: 2n, abortedTransactions: [{ firstOffset: 0n }] }
    for (const next of sessions) await expect.poll(next, polling).toMatchObject(aborted)
    expect(await latest('read_committed')).toBe(2n)
  })

  it('is found by its producer id', async () => {
    const admin = client.admin.transactions
    const [active] = await admin.describeProducers({ topic, partition: 0 })
    expect(await admin.findProducer(active!.producerId)).toBe(topic)
    expect(await admin.findProducer(1n << 40n)).toBeUndefined()
  })

  it('commits in its other topics after one is deleted', async () => {
    const other = `${topic}-other`
    await createTopic(other)
    await open.send({ topic: other, value: 'kept' })
    await deleteTopic(topic)
    await open.commit()
    await producer.transaction((tx) => tx.send({ topic: other, value: 'next' }))
    expect(await committed(other)).toEqual(['kept', 'next'])
  })

  it('leaves neither records nor offsets in a recreated topic', async () => {
    await deleteTopic(topic)
    await createTopic(topic)
    await open.commit()
    // Version 1 continues its sequence numbers, which the new topic rejects.
    if (maxTransactionVersion === 1)
      await expect(write('rejected')).rejects.toMatchObject({ kind: 'abortable' })
    await write('next')
    expect(await committed(topic)).toEqual(['next'])
    expect(await offsets()).toEqual([])
  })

  it('does not restore a deleted group', async () => {
    await client.admin.groups.delete(topic)
    await open.commit()
    expect(await committed(topic)).toEqual(['first'])
    expect(await offsets()).toEqual([])
  })

  it('does not block the lag report of its group', async () => {
    await open.commit()
    await using next = await producer.beginTransaction()
    await next.sendOffsets([{ topic, partition: 0, offset: 2n }], topic)
    expect(await client.admin.groups.lag(topic)).toMatchObject([{ committed: 1n }])
  })

  it.each([1n, 2n])('stays aborted after %s of its 2 records are deleted', async (count) => {
    await open.send({ topic, value: 'second' })
    await client.admin.deleteRecords(topic, new Map([[0, count]]))
    await open.send({ topic, value: 'third' })
    await open.abort()
    await write('next')
    expect(await committed(topic)).toEqual(['next'])
  })

  it('aborts after its partition and both coordinators have moved to new replicas', async () => {
    for (const replicas of [[1], [2, 3], [2, 3, 1]]) {
      const moves = [topic, '__transaction_state', '__consumer_offsets'].map(async (name) => {
        await client.admin.partitions.reassign({ topic: name, partition: 0 }, replicas)
        const state = async () => (await client.admin.describeTopic(name)).partitions[0]
        await expect
          .poll(state, polling)
          .toMatchObject({ replicas, isr: expect.arrayContaining(replicas) })
      })
      await Promise.all(moves)
    }
    await open.send({ topic, value: 'second' })
    await open.abort()
    await write('next')
    expect(await committed(topic)).toEqual(['next'])
    expect(await offsets()).toEqual([])
  })

  it('cannot commit after a forced abort', async () => {
    await client.admin.transactions.fenceProducers([topic])
    await expect(open.commit()).rejects.toMatchObject({ kind: 'fatal' })
    expect(await committed(topic)).toEqual([])
    expect(await offsets()).toEqual([])
  })

  it('commits across changes of transaction.version', async () => {
    const setLevel = (level: number, kind: 'upgrade' | 'safe-downgrade') =>
      client.admin.cluster.updateFeatures([{ feature: 'transaction.version', level, kind }])
    await setLevel(0, 'safe-downgrade')
    await open.commit()
    await producer.transaction(async (tx) => {
      await tx.send({ topic, value: 'next' })
      await setLevel(2, 'upgrade')
    })
    expect(await committed(topic)).toEqual(['first', 'next'])
  })

  it('commits after all brokers are killed', async () => {
    await cluster.killAll()
    await cluster.startAll()
    await open.send({ topic, value: 'second' })
    await open.commit()
    expect(await committed(topic)).toEqual(['first', 'second'])
    expect(await offsets()).toEqual([1n])
  })
})

it('a consumer does not carry its position over to a recreated topic', async () => {
  const target = { topic: 'recreated', partition: 0 }
  const fill = async (...values: string[]) => {
    await createTopic(target.topic)
    await client.producer().sendAll(values.map((value) => ({ ...target, value })))
  }
  await using consumer = client.partitionConsumer({ autoOffsetReset: 'earliest' })
  const next = async (): Promise<string[]> =>
    (await consumer.poll())[0]?.records.map(({ value }) => String(value)) ?? next()
  await fill('old')
  await consumer.assign([target])
  expect(await next()).toEqual(['old'])
  consumer.pause([target])
  await deleteTopic(target.topic)
  await fill('a', 'b')
  consumer.resume([target])
  expect(await next()).toEqual(['a', 'b'])
})

it('transform repeats a transaction whose output topic is recreated', async () => {
  await Promise.all(['source', 'sink'].map(createTopic))
  await client.producer().send({ topic: 'source', value: 'v' })
  const stop = new AbortController()
  await using producer = client.producer({ transactionalId: 'copier' })
  const options = { producer, autoOffsetReset: 'earliest', signal: stop.signal } as const
  let attempts = 0
  await client.consumer({ groupId: 'copier' }).transform('source', options, async (_, tx) => {
    await tx.send({ topic: 'sink', value: 'a' })
    if (++attempts === 1) await deleteTopic('sink').then(() => createTopic('sink'))
    await tx.send({ topic: 'sink', value: 'b' })
    stop.abort()
  })
  expect(await committed('sink')).toEqual(['a', 'b'])
})
