import { setImmediate as tick } from 'node:timers/promises'
import { type Serde, serdes } from '@naru/client'
import { expect, it } from 'vitest'
import { StreamsBuilder } from '../index.ts'
import { TaskSimulator } from './task-simulator.ts'

async function countParities(seed: number) {
  const builder = new StreamsBuilder()
  builder
    .stream<string, number>('in')
    .groupBy((_, value) => `${value % 2}`)
    .aggregate(
      () => 0,
      (_key, _value, count) => count + 1,
    )
    .toStream()
    .to('out')
  using simulator = new TaskSimulator(builder.build(), { seed, partitions: 4, killRate: 0.1 })
  simulator.produce(
    Array.from({ length: 100 }, (_, index) => {
      const data = Buffer.from(`${index}`)
      return { topic: 'in', key: data, value: data, timestamp: index }
    }),
  )
  await simulator.run()
  expect(simulator.metrics.processedRecords).toBe(200)
  return simulator.records('out').map(({ key, value }) => [`${key}`, `${value}`] as const)
}

it.each([1, 2, 3])('a simulation is exactly-once and repeatable (seed %i)', async (seed) => {
  const updates = await countParities(seed)
  expect(Object.fromEntries(updates)).toEqual({ 0: '50', 1: '50' })
  expect(await countParities(seed)).toEqual(updates)
})

it.each([1, 2, 3])('added partitions make no record late (seed %i)', async (seed) => {
  const builder = new StreamsBuilder()
  builder
    .stream<string, number>('in')
    .groupBy(() => 'all')
    .windowedBy({ type: 'tumbling', sizeMs: 10, graceMs: 0, emit: 'onWindowClose' })
    .count()
    .toStream()
    .selectKey(({ key }) => key)
    .to('out', { valueSerde: serdes.json() })
  using simulator = new TaskSimulator(builder.build(), { seed, partitions: 2 })
  for (const [round, count] of [2, 3, 7].entries()) {
    simulator.addPartitions('in', count)
    simulator.produce(
      Array.from({ length: 67 }, (_, index) => {
        const data = Buffer.from(`${index}`)
        return { topic: 'in', key: data, value: data, timestamp: 67 * round + index }
      }),
    )
    await simulator.run()
  }
  expect(simulator.records('out').map(({ value }) => `${value}`)).toEqual(Array(20).fill('10'))
})

it('a run is not suspended while a restarted task waits for its serde', async () => {
  const builder = new StreamsBuilder()
  const json = serdes.json<number>()
  const valueSerde: Serde<number> = {
    serialize: json.serialize,
    deserialize: async (data) => {
      await tick()
      return json.deserialize(data)
    },
  }
  builder
    .stream<string, number>('in', { valueSerde })
    .process((context) => ({
      // Each stall moves the clock to this timer, which is later than any idle timeout.
      init: () => void context.schedule({ type: 'wallClock', intervalMs: 60_000 }, () => {}),
      process: (record) => context.forward(record),
    }))
    .to('out', { valueSerde: json })
  const topology = builder.build()
  for (let seed = 1; seed <= 10; seed++) {
    using simulator = new TaskSimulator(topology, { seed, partitions: 1, killRate: 0.2 })
    simulator.produce(
      Array.from({ length: 20 }, (_, index) => {
        const data = Buffer.from(`${index}`)
        return { topic: 'in', key: data, value: data, timestamp: index }
      }),
    )
    await simulator.run(true)
    expect(simulator.records('out'), `seed ${seed}`).toHaveLength(20)
  }
})
