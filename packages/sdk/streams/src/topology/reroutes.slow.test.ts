// Applications whose topics gain partitions, or have keys of another partitioner, while they run.
import { crc32 } from 'node:zlib'
import { partitionForKey, serdes } from '@naru/client'
import { describe, expect, it } from 'vitest'
import { type KStream, StreamsBuilder } from '../index.ts'
import { TaskSimulator } from '../testing/task-simulator.ts'

type Definition = (input: KStream<string, number>, builder: StreamsBuilder) => void

function topologyOf(define: Definition, topic = 'in') {
  const builder = new StreamsBuilder()
  const timestampExtractor = ({ value }: { value: number }) => value
  define(builder.stream<string, number>(topic, { timestampExtractor }), builder)
  return builder.build()
}

/** One record for each time, which is in its value. */
const backlog = (from: number, to: number, topic = 'in') =>
  Array.from({ length: to - from }, (_, index) => ({
    topic,
    key: Buffer.from(`k${(from + index) % 10}`),
    value: Buffer.from(`${from + index}`),
    timestamp: topic === 'in' ? 0 : from + index,
  }))

const latestOf = (simulator: TaskSimulator) =>
  Object.fromEntries(simulator.records('out').map(({ key, value }) => [`${key}`, `${value}`]))
const byKey = (resultOf: (index: number) => unknown) =>
  Object.fromEntries(Array.from({ length: 10 }, (_, it) => [`k${it}`, `${resultOf(it)}`]))

const finalCounts: Definition = (input) =>
  input
    .groupByKey()
    .windowedBy({ type: 'tumbling', sizeMs: 30, graceMs: 0, emit: 'onWindowClose' })
    .count()
    .toStream()
    .map(({ key, window }, count) => [`${key}@${window.start}`, count])
    .to('out', { valueSerde: serdes.json() })

describe.each([1, 2, 3, 4])('with seed %i', (seed) => {
  const partitions = 1 + (seed % 3)

  it('an aggregation by key keeps its state and its order when the input grows', async () => {
    const topology = topologyOf((input) =>
      input
        .groupByKey()
        .aggregate<number[]>(
          () => [],
          (_key, time, times) => [...times, time],
        )
        .toStream()
        .to('out'),
    )
    using simulator = new TaskSimulator(topology, { seed, partitions })
    for (const [round, count] of [4, 7].entries()) {
      simulator.produce(backlog(60 * round, 60 * round + 20))
      await simulator.run()
      // The old partitions still have a backlog.
      simulator.produce(backlog(60 * round + 20, 60 * round + 40))
      simulator.addPartitions('in', count)
      simulator.produce(backlog(60 * round + 40, 60 * round + 60))
      await simulator.run()
    }
    const timesOf = (key: number) => Array.from({ length: 12 }, (_, it) => 10 * it + key)
    expect(latestOf(simulator)).toEqual(byKey((key) => JSON.stringify(timesOf(key))))
  })

  it('an input without state can grow beside one with state', async () => {
    const topology = topologyOf((input, builder) =>
      builder.stream('other').groupByKey().count().toStream().merge(input).to('out'),
    )
    using simulator = new TaskSimulator(topology, { seed, partitions })
    for (const [round, count] of [partitions, 5].entries()) {
      simulator.addPartitions('in', count)
      simulator.produce(backlog(20 * round, 20 * round + 20))
      await simulator.run()
    }
    expect(simulator.records('out')).toHaveLength(40)
  })

  it('each window is emitted once, and stays closed', async () => {
    // Only the offset metadata then shows that the second window has closed.
    const skipsThird = (time: number) => (time >= 60 && time < 90 ? [] : [time])
    const topology = topologyOf((input, builder) =>
      finalCounts(input.flatMapValues(skipsThird), builder),
    )
    using simulator = new TaskSimulator(topology, { seed, partitions })
    simulator.produce(backlog(0, 80))
    await simulator.run()
    simulator.addPartitions('in', 5)
    simulator.produce(backlog(50, 51))
    await simulator.run()
    simulator.produce(backlog(80, 140))
    await simulator.run()
    expect(simulator.records('out').map(({ value }) => `${value}`)).toEqual(Array(30).fill('3'))
    expect(simulator.metrics.lateRecords).toBe(1)
  })

  it.each(['in', 'table'])('a join finds its rows when %s grows', async (topic) => {
    const topology = topologyOf((input, builder) =>
      input.join(builder.table<string, number>('table'), (_, row) => row).to('out'),
    )
    using simulator = new TaskSimulator(topology, { seed, partitions })
    simulator.produce([...backlog(0, 10, 'table'), ...backlog(10, 20)])
    await simulator.run()
    simulator.addPartitions(topic, 5)
    simulator.produce([...backlog(20, 25, 'table'), ...backlog(30, 40)])
    await simulator.run()
    expect(simulator.records('out')).toHaveLength(20)
    expect(latestOf(simulator)).toEqual(byKey((key) => (key < 5 ? 20 + key : key)))
  })

  it.each([
    ['inPlace', 'in'],
    ['inPlace', 'out'],
    ['inPlace', 'the partitioner'],
    ['repartition', 'out'],
  ] as const)(
    'an output that is ordered by %s stays so when %s changes',
    async (ordering, what) => {
      const topology = topologyOf((input) => input.to('out', { ordering }))
      using simulator = new TaskSimulator(topology, { seed, partitions: 3 })
      simulator.produce(backlog(0, 50))
      await simulator.run()
      const isGrown = what !== 'the partitioner'
      if (isGrown) simulator.addPartitions(what, 4)
      const partitionOf = (key: Buffer) => (isGrown ? undefined : crc32(key) % 3)
      simulator.produce(backlog(50, 150).map((it) => ({ ...it, partition: partitionOf(it.key) })))
      await simulator.run()
      const records = simulator.records('out')
      expect(records).toHaveLength(150)
      const later = records.filter(({ timestamp }) => timestamp >= (isGrown ? 0 : 60))
      expect(later).toEqual(
        later.toSorted((a, b) => a.partition - b.partition || a.timestamp - b.timestamp),
      )
      for (const { key, partition } of records.filter(({ timestamp }) => timestamp >= 50))
        expect(partition).toBe(partitionForKey(key!, what === 'out' ? 4 : 3))
    },
  )

  it.each([false, true])('windows wait for all writers (repartitioned: %s)', async (isMoved) => {
    const copy = (from: string, to: string) =>
      topologyOf((input) => input.to(to, { ordering: 'inPlace' }), from)
    const reader = topologyOf(
      (input, builder) => finalCounts(isMoved ? input.repartition() : input, builder),
      'copied',
    )
    const topologies = [copy('a', 'both'), copy('b', 'both'), copy('both', 'copied'), reader]
    using simulator = new TaskSimulator(topologies, { seed, partitions })
    simulator.produce([...backlog(0, 140, 'a'), ...backlog(0, 140, 'b')])
    await simulator.run()
    expect(simulator.records('out').map(({ value }) => `${value}`)).toEqual(Array(40).fill('6'))
    expect(simulator.metrics.lateRecords).toBe(0)
  })
})

it('state continues when an input of another partitioner grows', async () => {
  const topology = topologyOf((input) =>
    input.groupByKey().count().toStream().to('out', { valueSerde: serdes.json() }),
  )
  using simulator = new TaskSimulator(topology, { seed: 1, partitions: 3 })
  for (const count of [3, 4]) {
    simulator.addPartitions('in', count)
    simulator.produce(backlog(0, 10).map((it) => ({ ...it, partition: crc32(it.key) % count })))
    await simulator.run()
  }
  expect(latestOf(simulator)).toEqual(byKey(() => 2))
})

it('an input that grows within the tasks of a larger one keeps its state', async () => {
  const topology = topologyOf((input, builder) =>
    input
      .groupByKey()
      .count()
      .toStream()
      .merge(builder.stream('wide'))
      .to('out', { valueSerde: serdes.json() }),
  )
  const partitions = (topic: string) => (topic === 'wide' ? 4 : 1)
  using simulator = new TaskSimulator(topology, { seed: 1, partitions })
  for (const count of [1, 3]) {
    simulator.addPartitions('in', count)
    simulator.produce(backlog(10 * count, 10 * count + 10))
    await simulator.run()
  }
  expect(latestOf(simulator)).toEqual(byKey(() => 2))
})

it.each([1, 2, 3])('inputs of any partitioners and counts join, with seed %i', async (seed) => {
  const topology = topologyOf((input, builder) =>
    input.join(builder.table<string, number>('table'), (_, row) => row).to('out'),
  )
  const partitions = (topic: string) => (topic === 'table' ? 3 : 2)
  using simulator = new TaskSimulator(topology, { seed, partitions })
  simulator.produce(backlog(0, 10, 'table').map((it) => ({ ...it, partition: crc32(it.key) % 3 })))
  simulator.produce(backlog(10, 15, 'table'))
  simulator.produce(backlog(20, 40).map((it, index) => ({ ...it, partition: +(index < 10) })))
  await simulator.run()
  expect(simulator.records('out')).toHaveLength(20)
  expect(latestOf(simulator)).toEqual(byKey((key) => (key < 5 ? 10 + key : key)))
})
