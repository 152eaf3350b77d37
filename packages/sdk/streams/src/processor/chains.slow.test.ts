// Applications that read each other's output, and what a record keeps across a repartitioning.
import { partitionForKey, serdes } from '@naru/client'
import { describe, expect, it } from 'vitest'
import { type KStream, type Produced, StreamsBuilder, type Topology } from '../index.ts'
import { TaskSimulator } from '../testing/task-simulator.ts'

type Stream = KStream<string, number>

function topologyOf(topic: string, define: (input: Stream) => void, delayMs = 0): Topology {
  const builder = new StreamsBuilder()
  define(builder.stream<string, number>(topic, { delayMs }))
  return builder.build()
}

const backlog = (count: number) =>
  Array.from({ length: count }, (_, time) => ({
    topic: 'in',
    key: Buffer.from(`k${time % 11}`),
    value: Buffer.from(`${time}`),
    timestamp: time,
  }))

const byParity = (input: Stream) => input.selectKey((_, time) => `${time % 2}`)
const tumbling = { type: 'tumbling', sizeMs: 5, graceMs: 0 } as const

describe('an ordered output', () => {
  const cases: [string, number, (time: number) => string | null, Produced<string, number>][] = [
    ['new keys', 3, (time) => `${time % 5}`, { ordering: 'repartition' }],
    ['no keys', 2, () => null, { ordering: 'repartition' }],
    ['no keys, in place', 7, () => null, { ordering: 'inPlace' }],
    [
      'a partitioner',
      3,
      () => 'a',
      { ordering: 'repartition', partitioner: (_, time) => time % 3 },
    ],
  ]

  it.each(cases)('with %s has every record, in order', async (_, count, keyOf, options) => {
    const topology = topologyOf('in', (input) =>
      input.selectKey((_, time) => keyOf(time) as string).to('out', options),
    )
    const partitions = (topic: string) => (topic === 'out' ? count : 4)
    using simulator = new TaskSimulator(topology, { seed: count, partitions })
    simulator.produce(backlog(200))
    await simulator.run()
    const records = simulator.records('out')
    expect(records).toHaveLength(200)
    expect(records).toEqual(
      records.toSorted((a, b) => a.partition - b.partition || a.timestamp - b.timestamp),
    )
    for (const { key, value, timestamp, partition, headers } of records) {
      expect([key && `${key}`, `${value}`, headers]).toEqual([keyOf(timestamp), `${timestamp}`, []])
      if (key !== null)
        expect(partition).toBe(options.partitioner ? timestamp % 3 : partitionForKey(key, count))
    }
  })

  it('is serialized for its own topic', async () => {
    const valueSerde = {
      serialize: (_: number, { topic }: { topic: string }) => Buffer.from(topic),
      deserialize: () => 0,
    }
    const topology = topologyOf('in', (input) =>
      input.to('out', { valueSerde, ordering: 'repartition' }),
    )
    using simulator = new TaskSimulator(topology, { seed: 1, partitions: 1 })
    simulator.produce(backlog(1))
    await simulator.run()
    expect(simulator.records('out').map(({ value }) => `${value}`)).toEqual(['out'])
  })

  it.each([1, 2, 3, 4])('gives the next application exact windows (seed %i)', async (seed) => {
    const first = topologyOf('in', (input) =>
      input
        .groupByKey()
        .windowedBy({ type: 'tumbling', sizeMs: 30, graceMs: 0, emit: 'onWindowClose' })
        .count()
        .toStream()
        .selectKey(({ key }) => key)
        .to('counts', { valueSerde: serdes.json(), ordering: 'inPlace' }),
    )
    const sum = (input: Stream) =>
      byParity(input)
        .groupByKey()
        .windowedBy({ ...tumbling, emit: 'onWindowClose' })
        .reduce((a, b) => a + b)
        .toStream()
        .to('out', { keySerde: serdes.json() })
    const second = topologyOf('counts', sum, first.outputDelayMs('counts'))
    const options = { seed, partitions: 4, idleTimeoutMs: 0, idleWatermarkLagMs: 3_600_000 }
    using simulator = new TaskSimulator([first, second], options)
    simulator.produce(backlog(200))
    await simulator.run()
    // A task that has restarted waits for the whole lag again before it follows the clock.
    simulator.stopKills()
    for (let round = 0; round < 3; round++) await simulator.advanceWallClockTime(7_200_000)
    const total = simulator.records('out').reduce((sum, { value }) => sum + Number(`${value}`), 0)
    expect([total, simulator.metrics.lateRecords]).toEqual([200, 0])
  })
})

it.each([1, 2, 3])('the clock of a reader waits for an early result (seed %i)', async (seed) => {
  const final = { ...tumbling, emit: 'onWindowClose' } as const
  const count = (to: string) => (input: Stream) =>
    input
      .groupByKey()
      .windowedBy(final)
      .count()
      .toStream()
      .selectKey(({ key }) => key)
      .to(to, { valueSerde: serdes.json(), ordering: 'inPlace' })
  const first = topologyOf('in', count('counts'))
  const second = topologyOf('counts', count('out'), first.outputDelayMs('counts'))
  const options = { seed, partitions: 1, idleWatermarkLagMs: 1000, maxFutureMs: 3_600_000 }
  using simulator = new TaskSimulator([first, second], options)
  simulator.produce(backlog(2).map((it, index) => ({ ...it, timestamp: 3_000_000 + index * 100 })))
  await simulator.run()
  for (let round = 0; round < 3; round++) await simulator.advanceWallClockTime(7_200_000)
  expect([simulator.records('out').length, simulator.metrics.lateRecords]).toEqual([2, 0])
})

it('an application without state passes on the delay of its input', () => {
  const copy = topologyOf('in', (input) => byParity(input).repartition().to('out'), 500)
  expect(copy.outputDelayMs('out')).toBe(500)
})

it.each([1, 2, 3])('a join never takes a skipped version for absent (seed %i)', async (seed) => {
  const counts = (options: Pick<Produced<string, number>, 'ordering'>) =>
    topologyOf('in', (input) =>
      input
        .groupByKey()
        .count()
        .toStream()
        .to('counts', { ...options, valueSerde: serdes.json() }),
    )
  const builder = new StreamsBuilder()
  builder
    .stream<string, number>('lookups')
    .leftJoin(builder.table<string, number>('counts'), (_, count) => count ?? 0)
    .to('out')
  const join = builder.build()
  using simulator = new TaskSimulator([counts({}), join], { seed, partitions: 3 })
  const records = backlog(220)
  simulator.produce(records.slice(0, 110))
  await simulator.run()
  simulator.replace([counts({ ordering: 'inPlace' }), join])
  simulator.produce([...records.slice(110), ...records.map((it) => ({ ...it, topic: 'lookups' }))])
  await simulator.run()
  const joined = simulator.records('out')
  for (const { timestamp, value } of joined)
    expect(Number(`${value}`)).toBe(Math.floor(timestamp / 11) + 1)
  expect(joined.filter(({ timestamp }) => timestamp >= 110)).toHaveLength(110)
  expect(joined.length + simulator.metrics.lateRecords).toBe(220)
})

it('a failure or a late record names its input record after repartitionings', async () => {
  const topology = topologyOf('in', (input) =>
    byParity(input)
      .repartition()
      .groupBy(() => 'all')
      .windowedBy(tumbling)
      .reduce((_, time) => {
        if (time === 13) throw new Error('unlucky')
        return time
      }),
  )
  const options = { seed: 1, partitions: 3, deadLetterTopic: 'dead', lateRecordTopic: 'late' }
  using simulator = new TaskSimulator(topology, options)
  const records = backlog(30).map((record) => ({ ...record, partition: 2 }))
  for (const batch of [records, [records[0]!]]) {
    simulator.produce(batch)
    await simulator.run()
  }
  const headersOf = (topic: string) =>
    simulator.records(topic).flatMap(({ headers }) => headers.map((it) => `${it.key}=${it.value}`))
  const position = (prefix: string, offset: number) =>
    ['topic=in', 'partition=2', `offset=${offset}`].map((field) => `__streams.${prefix}.${field}`)
  expect(headersOf('dead').slice(3)).toEqual(position('errors', 13))
  expect(headersOf('late').slice(0, 3)).toEqual(position('late', 30))
})
