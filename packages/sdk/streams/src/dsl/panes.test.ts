import { SeededRandom } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import { type LateRecord, StreamsBuilder, type Topology } from '../index.ts'
import type { TaskOptions } from '../processor/ports.ts'
import { blockOf, rowsOf } from '../processor/row-block.ts'
import { textSerde } from '../state/codec.ts'
import { TaskHarness } from '../testing/task-harness.ts'
import { TaskSimulator } from '../testing/task-simulator.ts'
import type { Subtopology } from '../topology/plan.ts'
import { combinedInPanes } from './panes.ts'
import { PartialAggregate } from './window-aggregators.ts'

const keySerde = textSerde<string>({ format: String, parse: String })
const valueSerde = textSerde<number | PartialAggregate<number>>({
  format: (value) => (typeof value === 'number' ? `${value}` : `${value.aggregate}/${value.count}`),
  parse(text) {
    const [sum = 0, count] = text.split('/').map(Number)
    return count === undefined ? sum : new PartialAggregate(sum, count)
  },
})
const shuffled = 'app-sums-repartition'
const failing = 13

/** Sums by key and window. A record with the value `failing` fails after it has been buffered. */
function sums({
  sizeMs = 10,
  advanceMs = sizeMs,
  graceMs = 0,
  aggregateBytes = 8,
}: Partial<Record<'sizeMs' | 'advanceMs' | 'graceMs' | 'aggregateBytes', number>> = {}) {
  const builder = new StreamsBuilder()
  const input = builder.stream<string, number>('in').selectKey<string | null>((key) => key)
  const windows = { sizeMs, advanceMs, graceMs }
  const initial = () => 0
  const add = (_key: unknown, value: unknown, sum: number) => sum + (value as number)
  combinedInPanes<string, number, number>(input, {
    windows,
    isFinal: true,
    name: 'sums',
    keySerde,
    aggregateBytes,
    initial,
    add,
  })
    .groupByKey({ keySerde, valueSerde })
    .windowedBy({ ...windows, type: 'hopping', emit: 'onWindowClose' })
    .aggregate(initial, add, { store: 'sums', merger: add })
    .toStream()
    .selectKey(({ key, window }) => `${key}@${window.start}`)
    .to('out')
  input.flatMapValues((value) => {
    if (value === failing) throw new Error('Unlucky')
    return []
  })
  return builder.build()
}

const recordOf = (key: string, value: number, timestamp: number, partition = 0) => ({
  topic: 'in',
  partition,
  key: Buffer.from(key),
  value: Buffer.from(`${value}`),
  timestamp,
})

describe('the task before the repartitioning', () => {
  const harnessOf = (topology: Topology, options: Partial<TaskOptions> = {}) => {
    const subtopology = topology.plan('app', { watermarks: true }).subtopologies[0] as Subtopology
    return new TaskHarness(topology, { ...options, subtopology })
  }
  const sentBy = ({ sent }: TaskHarness) =>
    sent
      .flatMap((it) => (it.topic === shuffled && blockOf({ ...it, offset: 0n })) || [])
      .flatMap((block) => [...rowsOf(block)])
      .map(({ value }) => `${value}`)

  it('sends a pane when its window closes, and the others at the commit', async () => {
    const harness = harnessOf(sums())
    harness.add('in', ['a', '1', 1], ['b', '2', 2], ['a', '4', 9], ['a', '8', 10])
    harness.task.process()
    expect(sentBy(harness)).toEqual(['5/2', '2/1'])
    await harness.commit()
    expect(sentBy(harness)).toEqual(['5/2', '2/1', '8/1'])
  })

  it('leaves out the records that fail', async () => {
    const harness = harnessOf(sums(), { onError: () => 'continue' })
    harness.add('in', ['a', '1', 1], ['a', `${failing}`, 2], ['b', `${failing}`, 3], ['a', '2', 4])
    await harness.commit()
    expect(sentBy(harness)).toEqual(['3/2'])
  })

  it('skips only the record whose timestamp the topic rejects', async () => {
    const harness: TaskHarness = harnessOf(sums(), {
      onError: () => 'continue',
      collector: {
        send: (record) => harness.sent.push(record),
        rejectionOf: ({ topic, timestamp }) =>
          topic === shuffled && timestamp === 9 ? 'Too new' : undefined,
      },
    })
    harness.add('in', ['a', '1', 1], ['a', '4', 9], ['a', '2', 2])
    await harness.commit()
    expect(sentBy(harness)).toEqual(['3/2'])
    expect(harness.task.metrics.failedRecords).toBe(1)
  })

  it('shares a bound on memory with the other tasks, until they close', () => {
    const topology = sums({ aggregateBytes: 3 << 20 })
    const [first, second] = [harnessOf(topology), harnessOf(topology)]
    for (const harness of [first, second]) {
      harness.add('in', ['a', '1'], ['b', '2'])
      harness.task.process()
    }
    expect([first, second].map(sentBy)).toEqual([[], ['1/1', '2/1']])
    first.task.close()
    second.add('in', ['a', '1'], ['b', '2'])
    second.task.process()
    expect(sentBy(second)).toHaveLength(2)
  })

  it.each([
    ['a long key', 'k'.repeat(2000), {}],
    ['a topic for late records', 'k', { lateRecordTopic: 'late' }],
  ])('sends single records with %s', async (_, key, options) => {
    const harness = harnessOf(sums(), options)
    harness.add('in', [key, '1'], [key, '2'])
    await harness.commit()
    expect(sentBy(harness)).toEqual(['1', '2'])
  })
})

const seeds = Array.from({ length: 12 }, (_, seed) => seed)

it.each(seeds)(
  'sums and late counts are exact under disorder and kills (seed %i)',
  async (seed) => {
    const random = new SeededRandom(seed)
    const below = (bound: number) => random.uint32() % bound
    const [sizeMs, advanceMs, graceMs] = [20, [20, 10, 7][seed % 3] as number, below(8)]
    using simulator = new TaskSimulator(sums({ sizeMs, advanceMs, graceMs }), {
      seed,
      partitions: 2,
      killRate: 0.1,
    })
    const expected = new Map<string, number>()
    const times = [0, 0]
    let lateRecords = 0
    for (let index = 0; index < 300; index++) {
      const [key, value, partition] = [`k${below(3)}`, below(10), below(2)]
      const timestamp = Math.max(0, index - below(25))
      const time = Math.max(timestamp, times[partition] as number)
      times[partition] = time
      simulator.produce([recordOf(key, value, timestamp, partition)])
      for (let start = 0; start <= timestamp; start += advanceMs) {
        if (start + sizeMs <= timestamp) continue
        if (start + sizeMs + graceMs <= time) lateRecords++
        else expected.set(`${key}@${start}`, (expected.get(`${key}@${start}`) ?? 0) + value)
      }
    }
    simulator.produce([0, 1].map((partition) => recordOf('end', 0, 1000, partition)))
    await simulator.run()
    const results = simulator.records('out').map(({ key, value }) => `${key},${value}`)
    expect(results.sort()).toEqual([...expected].map(String).sort())
    expect(simulator.metrics.lateRecords).toBe(lateRecords)
  },
)

it('counts every record of a pane that is late because its task has restarted', async () => {
  const reports: LateRecord[] = []
  const onLateRecord = (late: LateRecord) => void reports.push(late)
  using simulator = new TaskSimulator(sums(), { seed: 1, partitions: 2, killRate: 0, onLateRecord })
  simulator.produce([recordOf('a', 1, 1), recordOf('a', 1, 100)])
  await simulator.run()
  // The silent partition has taken the time of the other, which a restart makes it forget.
  simulator.reconfigure({})
  simulator.produce(Array(50).fill(recordOf('a', 1, 2, 1)))
  await simulator.run()
  expect(simulator.metrics.lateRecords).toBe(50)
  expect(reports.length).toBeLessThan(50)
  expect(reports.reduce((sum, { count = 1 }) => sum + count, 0)).toBe(50)
})
