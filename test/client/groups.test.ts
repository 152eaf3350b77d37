// The Naru client in consumer groups of both protocols. The same suite runs against Apache Kafka
// and Naru.
import {
  type Client,
  connect,
  type GroupConsumerOptions,
  type GroupRecord,
  type TopicPartition,
} from '@naru/client'
import { beforeAll, describe, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { fastHeartbeats, GroupReader } from '../support/group-reader.ts'
import {
  type BrokerUnderTest,
  describeOnNaruAndKafka,
  uniqueName,
} from '../support/naru-and-kafka.ts'

const partitions = 4

const protocols: readonly [string, Pick<GroupConsumerOptions, 'protocol' | 'strategies'>][] = [
  ['classic groups', {}],
  ['classic groups, cooperative', { strategies: ['cooperative-sticky'] }],
  ['consumer groups', { protocol: 'consumer' }],
]

function groupSuite(
  broker: BrokerUnderTest,
  protocol: Pick<GroupConsumerOptions, 'protocol' | 'strategies'>,
): void {
  let client: Client
  let group: string
  let topic: string

  beforeAll(() => {
    client = broker.client
  })

  /** Uses a fresh topic and group, and produces `records` records round-robin. */
  async function prepare(records: number): Promise<void> {
    group = uniqueName('group')
    topic = uniqueName('topic')
    await client.admin.createTopic(topic, { partitions })
    await write(0, records)
  }

  async function write(from: number, to: number): Promise<void> {
    await using producer = client.producer()
    const numbers = Array.from({ length: to - from }, (_, index) => from + index)
    await Promise.all(
      numbers.map((n) => producer.send({ topic, partition: n % partitions, value: `${n}` })),
    )
  }

  function join(options: Partial<GroupConsumerOptions> = {}): GroupReader {
    const fast = fastHeartbeats(protocol, 3_000)
    return new GroupReader(client, { groupId: group, ...fast, ...protocol, ...options }, topic)
  }

  const range = (to: number) => Array.from({ length: to }, (_, n) => n)
  const consumed = (...readers: readonly GroupReader[]) =>
    readers.flatMap(({ values }) => values).sort((a, b) => a - b)

  it('balances partitions and reassigns them when a member leaves', async () => {
    await prepare(40)
    await using first = join()
    await first.until('all records', () => first.values.length === 40)
    await using second = join()
    await second.until('half', () => second.partitions.length === 2)
    await first.until('half', () => first.partitions.length === 2)
    await write(40, 80)
    await first.until('all records', () => consumed(first, second).length === 80)
    expect(consumed(first, second)).toEqual(range(80))
    expect(second.values.length).toBe(20)
    await first[Symbol.asyncDispose]()
    await second.until('all partitions', () => second.partitions.length === partitions)
    await write(80, 100)
    await second.until('the rest', () => consumed(first, second).length === 100)
    expect(consumed(first, second)).toEqual(range(100))
  })

  it('resumes after the last processed record', async () => {
    await prepare(20)
    const consumer = client.consumer({ groupId: group, ...protocol })
    const received: string[] = []
    for await (const { value } of consumer.subscribe(topic, { autoOffsetReset: 'earliest' })) {
      received.push(String(value))
      if (received.length === 7) break
    }
    await using next = join()
    // The seventh record is redelivered: leaving the loop may mean that processing failed.
    await next.until('the rest', () => next.values.length === 14)
    expect(next.values).toContain(Number(received[6]))
    expect(consumed(next)).toHaveLength(14)
  })

  it('commits progress only explicitly in manual commit mode', async () => {
    await prepare(20)
    const consumer = client.consumer({ groupId: group, ...protocol, commit: 'manual' })
    const committed: TopicPartition[] = []
    for await (const record of consumer.subscribe(topic, { autoOffsetReset: 'earliest' })) {
      if (record.offset !== 2n) continue
      await record.commit()
      committed.push(record)
      if (committed.length === 2) break
    }
    const offsets = await client.admin.groups.offsets(group)
    expect(offsets.map(({ offset }) => offset).sort()).toEqual([0n, 0n, 3n, 3n])
    for (const { topic: name, partition } of committed) {
      expect(offsets).toContainEqual(
        expect.objectContaining({ topic: name, partition, offset: 3n }),
      )
    }
  })

  it('seeks, pauses and resumes', async () => {
    await prepare(8)
    await using reader = join()
    await reader.until('all records', () => reader.values.length === 8)
    await reader.consumer.seek({ topic, partition: 1 }, 'earliest')
    await reader.until('two redelivered records', () => reader.values.length === 10)
    expect(reader.values.slice(8)).toEqual([1, 5])
    reader.consumer.pause([{ topic, partition: 2 }])
    await write(8, 16)
    await reader.until('the records of unpaused partitions', () => reader.values.length === 16)
    expect(reader.values.slice(10).filter((n) => n % partitions === 2)).toEqual([])
    reader.consumer.resume([{ topic, partition: 2 }])
    await reader.until('the records of the resumed partition', () => reader.values.length === 18)
    expect(reader.values.slice(16)).toEqual([10, 14])
  })

  it('processes concurrently in per-key order and commits completed records', async () => {
    await prepare(0)
    await using producer = client.producer()
    const keys = Array.from({ length: 40 }, (_, n) => `k${n % 5}`)
    await Promise.all(
      keys.map((key, n) => producer.send({ topic, partition: 0, key, value: `${n}` })),
    )
    const order = new Map<string, number[]>()
    const stop = new AbortController()
    let running = 0
    let maxConcurrency = 0
    let done = 0
    const handle = async ({ key, value }: GroupRecord) => {
      maxConcurrency = Math.max(maxConcurrency, ++running)
      await new Promise((resolve) => setTimeout(resolve, Number(value) % 3))
      running--
      const name = String(key)
      order.set(name, [...(order.get(name) ?? []), Number(value)])
      if (++done === 40) stop.abort()
    }
    const { signal } = stop
    const options = { orderBy: 'key', concurrency: 8, autoOffsetReset: 'earliest', signal } as const
    await client.consumer({ groupId: group, ...protocol }).process(topic, handle, options)
    expect(maxConcurrency).toBe(5)
    expect(
      [...order.values()].every((row) => row.every((n, i) => i === 0 || n > (row[i - 1] ?? 0))),
    ).toBe(true)
    expect((await client.admin.groups.offsets(group))[0]?.offset).toBe(40n)
  })

  it('stops at a poison record, or sends it to the dead-letter topic', async () => {
    await prepare(12)
    let attempts = 0
    const handle = ({ value }: GroupRecord) => {
      if (String(value) !== '4') return
      attempts++
      throw new Error('no')
    }
    const from = { autoOffsetReset: 'earliest' } as const
    const consumer = () =>
      client.consumer({ groupId: group, ...protocol, autoCommitIntervalMs: 100 })
    await expect(consumer().process(topic, handle, { ...from, attempts: 3 })).rejects.toThrow('no')
    expect(attempts).toBe(3)
    const offsets = await client.admin.groups.offsets(group)
    expect(offsets.find(({ partition }) => partition === 0)?.offset).toBe(1n)

    const stop = new AbortController()
    const deadLetterTopic = `${topic}.dead`
    const processing = consumer().process(topic, handle, {
      ...from,
      deadLetterTopic,
      signal: stop.signal,
    })
    await eventually('zero lag', async () => {
      const lags = await client.admin.groups.lag(group)
      return lags.every(({ lag }) => lag === 0n) || undefined
    })
    stop.abort()
    await processing
    for await (const dead of client.consume(deadLetterTopic, {
      from: 'earliest',
      untilEnd: true,
    })) {
      expect(String(dead.value)).toBe('4')
      expect(dead.headers.map(({ key, value }) => `${key}=${value}`)).toEqual([
        `naru-origin=${topic}:0@1`,
        'naru-error=Error: no',
      ])
    }
  })

  it('reassigns partitions when a member exceeds the max poll interval', async () => {
    await prepare(0)
    await using slow = join({ maxPollIntervalMs: 1_000 })
    await slow.until('all partitions', () => slow.partitions.length === partitions)
    const release = slow.blockAt(0)
    // Alone, because the member would commit records of other partitions that it received first.
    await write(0, 1)
    await slow.until('the record', () => slow.isBlocked)
    await write(1, 8)
    await using other = join()
    await other.until('all records', () => other.values.length === 8)
    expect(slow.lost).toBeGreaterThan(0)
    release()
    await slow.until('a new assignment', () => slow.partitions.length === 2)
    expect(other.values.toSorted((a, b) => a - b)).toEqual(range(8))
  })

  it('evicts a crashed member after its session timeout', async () => {
    await prepare(4)
    const crashingClient = await connect(broker.bootstrap)
    const dead = new GroupReader(
      crashingClient,
      { groupId: group, ...protocol, ...fastHeartbeats(protocol, 1_000) },
      topic,
    )
    await dead.until('all partitions', () => dead.partitions.length === partitions)
    await using survivor = join()
    await survivor.until('half', () => survivor.partitions.length === 2)
    dead.ignoreFailure()
    await crashingClient.destroy()
    await survivor.until('all partitions', () => survivor.partitions.length === partitions)
  })

  it('keeps the assignment of a static member across a restart', async () => {
    await prepare(0)
    await using other = join({ instanceId: 'other' })
    const first = join({ instanceId: 'first' })
    await first.until('half', () => first.partitions.length === 2)
    await other.until('half', () => other.partitions.length === 2)
    const before = first.partitions
    const assignmentCount = other.assignments
    await first[Symbol.asyncDispose]()
    await using restarted = join({ instanceId: 'first' })
    await restarted.until('half', () => restarted.partitions.length === 2)
    expect(restarted.partitions).toEqual(before)
    expect(other.assignments).toBe(assignmentCount)
  })

  it('describes the members and the lag of a group', async () => {
    await prepare(12)
    const reader = join()
    await reader.until('all records', () => reader.values.length === 12)
    const view = await client.admin.groups.describe(group)
    expect(view).toMatchObject({ groupId: group, state: 'Stable', protocolType: 'consumer' })
    expect(view.type).toBe(protocol.protocol ?? 'classic')
    expect(view.members).toMatchObject([{ clientId: 'naru', subscribed: [topic] }])
    expect(view.members[0]?.assigned).toHaveLength(partitions)
    expect(await client.admin.groups.list()).toContainEqual(
      expect.objectContaining({ groupId: group, state: 'Stable', type: view.type }),
    )
    await reader[Symbol.asyncDispose]()
    await write(12, 17)
    const lags = await client.admin.groups.lag(group)
    expect(lags.map(({ lag }) => lag)).toEqual([2n, 1n, 1n, 1n])
    expect(lags[0]).toEqual({ topic, partition: 0, committed: 3n, end: 5n, lag: 2n })
  })

  it('allows offset resets and deletion only for empty groups', async () => {
    await prepare(12)
    const { groups: admin } = client.admin
    const reader = join()
    await reader.until('all records', () => reader.values.length === 12)
    const rejected = {
      kafka: { name: 'NON_EMPTY_GROUP' },
      message: expect.stringContaining('naru at'),
    }
    await expect(admin.resetOffsets(group, { to: 'earliest' })).rejects.toMatchObject(rejected)
    await expect(admin.delete(group)).rejects.toMatchObject(rejected)
    await reader[Symbol.asyncDispose]()

    const plan = await admin.resetOffsets(group, { to: -1n }, { dryRun: true })
    expect(plan[0]).toEqual({ topic, partition: 0, before: 3n, after: 2n })
    expect((await admin.offsets(group)).map(({ offset }) => offset)).toEqual([3n, 3n, 3n, 3n])
    await admin.resetOffsets(group, { to: 1n, topics: [{ topic, partitions: [{ partition: 2 }] }] })
    expect((await admin.offsets(group)).map(({ offset }) => offset)).toEqual([3n, 3n, 1n, 3n])

    await admin.deleteOffsets(group, [{ topic, partition: 0 }])
    expect(await admin.offsets(group)).toHaveLength(3)
    await admin.delete(group)
    const notFound = { kafka: { name: 'GROUP_ID_NOT_FOUND' } }
    await expect(admin.describe(group)).rejects.toMatchObject(notFound)
    await expect(admin.delete(group)).rejects.toMatchObject(notFound)
  })

  it('consumes a topic that is created after the member joined', async () => {
    await prepare(0)
    topic = uniqueName('later')
    await using reader = join()
    await eventually('the member', async () => {
      const view = await client.admin.groups.describe(group).catch(() => undefined)
      return view?.members.length === 1 ? view : undefined
    })
    await client.admin.createTopic(topic, { partitions })
    await write(0, 4)
    await reader.until('all records', () => reader.values.length === 4)
  })
}

describeOnNaruAndKafka((broker) => {
  describe.each(protocols)('%s', (_, protocol) => groupSuite(broker, protocol))
})
