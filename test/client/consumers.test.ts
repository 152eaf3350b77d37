// Manual assignment, pattern subscriptions and application-defined group protocols.
import {
  type AssignedGeneration,
  type ClientEvent,
  connect,
  type PartitionAssignor,
  type PartitionConsumer,
  serdes,
} from '@naru/client'
import { beforeEach, expect, it, vi } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { fastHeartbeats, GroupReader } from '../support/group-reader.ts'
import { describeOnNaruAndKafka, uniqueName } from '../support/naru-and-kafka.ts'

const fast = { fetchMaxWaitMs: 50 }
const fastMember = { ...fast, topicRefreshIntervalMs: 100 }

async function take(consumer: PartitionConsumer, count: number): Promise<string[]> {
  const values: string[] = []
  while (values.length < count) {
    for (const { records } of await consumer.poll({ maxRecords: count - values.length }))
      values.push(...records.map(({ value }) => String(value)))
  }
  return values
}

describeOnNaruAndKafka((broker) => {
  let topic: string
  let groupId: string

  beforeEach(async () => {
    topic = uniqueName('topic')
    groupId = uniqueName('group')
    await broker.client.admin.createTopic(topic, { partitions: 2 })
  })

  async function write(name: string, values: readonly (number | string)[], partition = 0) {
    await using producer = broker.client.producer()
    await producer.sendBatch(
      { topic: name, partition },
      values.map((value) => ({ value: String(value) })),
    )
  }

  it('consumes several topics and resumes from committed offsets with their epochs', async () => {
    const other = uniqueName('other')
    await write(topic, [1, 2, 3])
    await write(other, [4, 5])
    const first = { topic, partition: 0 }
    await using consumer = broker.client.partitionConsumer({ groupId, ...fast })
    await consumer.assign([{ ...first, offset: 'earliest' }])
    expect(await take(consumer, 2)).toEqual(['1', '2'])
    expect(consumer.lag(first)).toBe(1n)
    await consumer.commit(consumer.positions().map((entry) => ({ ...entry, metadata: 'note' })))
    expect(await consumer.committed()).toEqual([
      { ...first, offset: 2n, leaderEpoch: 0, metadata: 'note' },
    ])

    await using next = broker.client.partitionConsumer({
      groupId,
      autoOffsetReset: 'none',
      ...fast,
    })
    await next.assign([first, { topic: other, partition: 0, offset: -1n }])
    expect(next.positions()).toContainEqual({ ...first, offset: 2n, leaderEpoch: 0 })
    expect((await take(next, 2)).sort()).toEqual(['3', '5'])
    await next.seekToCommitted()
    expect((await take(next, 2)).sort()).toEqual(['3', '5'])
    await expect(next.assign([{ topic, partition: 1 }])).rejects.toThrow(
      `No committed offset for ${topic}:1`,
    )
  })

  it('fetches incrementally while partitions are paused and resumed (KIP-227)', async () => {
    const sizes: number[] = []
    const onEvent = (event: ClientEvent) => {
      if (event.type === 'request' && event.api === 'Fetch') sizes.push(event.requestBytes)
    }
    await write(topic, [0])
    await using client = await connect(broker.bootstrap, { onEvent })
    await using consumer = client.partitionConsumer(fast)
    await consumer.assign([0, 1].map((partition) => ({ topic, partition })))
    while (sizes.length < 2) await consumer.poll({ timeoutMs: 20 })
    expect(sizes[1]).toBeLessThan(sizes[0]! / 2)
    consumer.pause([{ topic, partition: 0 }])
    await write(topic, [1])
    await write(topic, [2], 1)
    expect(await take(consumer, 1)).toEqual(['2'])
    consumer.resume(consumer.paused)
    expect(await take(consumer, 1)).toEqual(['1'])
  })

  it.each([
    [1n, 'deleted'],
    [99n, 'truncated'],
  ])('by default, moves from the missing offset %s to the oldest record', async (offset, kind) => {
    const onError = vi.fn()
    await using client = await connect(broker.bootstrap, { onError })
    await write(topic, [0, 1, 2, 3])
    await client.admin.deleteRecords(topic, new Map([[0, 2n]]))
    await using consumer = client.partitionConsumer(fast)
    await consumer.assign([{ topic, partition: 0, offset }])
    expect(await take(consumer, 1)).toEqual(['2'])
    expect(onError.mock.calls.map(([gap]) => gap)).toMatchObject([{ kind, offset, nextOffset: 2n }])
  })

  it('reports rebalances, gaps, fetches and commits', async () => {
    const types = new Set<string>()
    await using client = await connect(broker.bootstrap, { onEvent: ({ type }) => types.add(type) })
    await write(topic, [1])
    await using nonMember = broker.client.partitionConsumer({ groupId })
    await nonMember.commit([{ topic, partition: 0, offset: 99n }])
    const reader = new GroupReader(client, { groupId, ...fastMember, ...fastHeartbeats() }, topic)
    await reader.until('the record', () => reader.values.length === 1)
    await reader[Symbol.asyncDispose]()
    const expected = [
      'group-join',
      // The start position of the other partition.
      'commit',
      'partitions-assigned',
      'background-error',
      'fetch',
      'partitions-revoked',
    ]
    expect([...types].filter((type) => expected.includes(type))).toEqual(expected)
    expect(await nonMember.committed([{ topic, partition: 0 }])).toMatchObject([
      { offset: 1n, leaderEpoch: 0 },
    ])
  })

  it('stops at a record that cannot be deserialized, or dead-letters its bytes', async () => {
    await write(topic, [1, '{', 3])
    const consumer = broker.client.consumer({ groupId, valueDeserializer: serdes.json<number>() })
    const stop = new AbortController()
    const values: (number | null)[] = []
    const handle = ({ value }: { value: number | null }) => {
      if (values.push(value) === 2) stop.abort()
    }
    const options = { autoOffsetReset: 'earliest', signal: stop.signal } as const
    await expect(consumer.process(topic, handle, options)).rejects.toMatchObject({
      topic,
      partition: 0,
      offset: 1n,
    })
    const deadLetterTopic = uniqueName('dead')
    await consumer.process(topic, handle, { ...options, deadLetterTopic })
    expect(values).toEqual([1, 3])
    const dead = broker.client.consume(deadLetterTopic, { from: 'earliest', untilEnd: true })
    expect(await Array.fromAsync(dead, ({ value }) => String(value))).toEqual(['{'])
  })

  it.each([{}, { strategies: ['cooperative-sticky'] }, { protocol: 'consumer' }] as const)(
    'follows a pattern as topics are created and deleted, with %j',
    async (protocol) => {
      const { client } = broker
      await write(topic, [0])
      await using reader = new GroupReader(
        client,
        { groupId, ...fastMember, ...fastHeartbeats(protocol), ...protocol },
        new RegExp(`^${topic}\\.`, 'g'),
      )
      await reader.until('the join', () => reader.consumer.groupMetadata.generationId > 0)
      await write(`${topic}.a`, [1])
      await reader.until('the first topic', () => reader.values.length === 1)
      await write(`${topic}.b`, [2])
      await reader.until('the second topic', () => reader.values.length === 2)
      await client.admin.deleteTopic(`${topic}.b`)
      await reader.until('the revocation', () => reader.partitions.length === 1)
      await write(`${topic}.a`, [3])
      await reader.until('the last record', () => reader.values.length === 3)
      expect(reader.values).toEqual([1, 2, 3])
    },
  )

  it('runs a cooperative assignor with user data, and withholds moving partitions', async () => {
    const received: string[] = []
    const join = (priority: string) => {
      const assignor: PartitionAssignor = {
        name: 'priority',
        isCooperative: true,
        userData: () => Buffer.from(priority),
        async assign(members) {
          const { memberId, userData } = members.toSorted((a, b) =>
            b.userData!.compare(a.userData!),
          )[0]!
          return new Map([[memberId, { partitions: [{ topic, partition: 0 }], userData }]])
        },
        onAssignment({ partitions, userData }) {
          if (userData !== null) received.push(`${userData} owns ${partitions.length}`)
        },
      }
      return new GroupReader(
        broker.client,
        { groupId, ...fastMember, ...fastHeartbeats(), strategies: [assignor] },
        topic,
      )
    }
    await write(topic, [0])
    await using low = join('a')
    await low.until('the partition', () => low.partitions.length === 1)
    await using high = join('b')
    await high.until('the partition', () => high.partitions.length === 1)
    expect([received, low.partitions]).toEqual([['a owns 1', 'b owns 0', 'b owns 1'], []])
  })

  it('fails if an assignor assigns a partition twice', async () => {
    const partitions = [0, 0].map((partition) => ({ topic, partition }))
    const assign: PartitionAssignor['assign'] = (members) =>
      new Map(members.map(({ memberId }) => [memberId, { partitions }]))
    const consumer = broker.client.consumer({ groupId, strategies: [{ name: 'bad', assign }] })
    await expect(consumer.subscribe(topic).next()).rejects.toThrow(`assigned ${topic}:0 twice`)
  })

  it('runs a group with its own protocol type', async () => {
    const join = (name: string) => {
      const state = { name, roster: '', onRevoked: vi.fn() }
      const membership = broker.client.groupMembership(
        { groupId, ...fastHeartbeats() },
        {
          protocolType: 'roster',
          protocols: () => [{ name: 'v1', metadata: Buffer.from(state.name) }],
          async assign({ members }) {
            const roster = Buffer.from(
              members
                .map(({ metadata }) => String(metadata))
                .sort()
                .join(),
            )
            return new Map(members.map(({ memberId }) => [memberId, roster]))
          },
          onAssigned({ assignment }: AssignedGeneration) {
            state.roster = String(assignment)
          },
          onRevoked: state.onRevoked,
        },
      )
      return Object.assign(state, { membership, running: membership.run() })
    }
    const [a, b] = [join('a'), join('b')]
    const expectRoster = (roster: string) =>
      eventually(roster, () => a.roster === roster || undefined)
    await expectRoster('a,b')
    expect(await broker.client.admin.groups.describe(groupId)).toMatchObject({
      protocolType: 'roster',
    })
    b.name = 'c'
    b.membership.requestRejoin()
    await expectRoster('a,c')
    await b.membership.close()
    await expectRoster('a')
    a.membership.stop()
    await Promise.all([a.running, b.running])
    expect(a.onRevoked.mock.calls.slice(-2)).toEqual([['rebalance'], ['leave']])
  })
})
