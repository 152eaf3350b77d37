import { setImmediate as tick } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import type { KStream, KTable, StreamsBuilder, Windowed } from '../index.ts'
import { SingleTaskBuilder, TaskHarness } from '../testing/task-harness.ts'
import { TaskSimulator } from '../testing/task-simulator.ts'
import type { TaskOffset } from './ports.ts'
import { pendingTimeOf } from './watermarks.ts'

type Stream = KStream<string, number>
type Input = readonly [topic: string, key: string, value: number, timestamp: number]

interface Scenario {
  define(builder: StreamsBuilder): KStream<string, string>
  readonly input: readonly Input[]
  readonly expected: readonly string[]
  /** Whether the topology has no repartition topic. */
  readonly isOneTask?: boolean
}

const range = (length: number) => Array.from({ length }, (_, index) => index)
const a = (builder: StreamsBuilder): Stream => builder.stream('a')
const b = (builder: StreamsBuilder): Stream => builder.stream('b')
const format = (table: KTable<Windowed<string>, number>) =>
  table.toStream().map(({ key, window }, count) => [key, `${key} ${window.start} ${count}`])
const pair = (left: number | null, right: number | null) => `${left} ${right}`
const tumbling = { type: 'tumbling', sizeMs: 1000, graceMs: 0 } as const
const final = { ...tumbling, emit: 'onWindowClose' } as const
const countFinal = (stream: Stream) => stream.groupByKey().windowedBy(final).count()

/** The last record expires the segments of all others. */
const keys: Input[] = [
  ...range(300).map((id): Input => ['a', `k${id}`, id, id]),
  ['a', 'k0', 0, 1e7],
]
const hotKey: Input[] = [
  ...range(1200).map((id): Input => ['b', 'k', id, id >> 4]),
  ...range(3).map((id): Input => ['a', 'k', id, 100 + id]),
  ['b', 'k', 1200, 110],
  ['a', 'other', 9, 1e7],
]
const hotPairs = range(3).flatMap((left) => range(1201).map((right) => pair(left, right)))
const window = { withinMs: 500, graceMs: 0 }

const scenarios: Record<string, Scenario> = {
  'a closing window': {
    define: (builder) => format(countFinal(a(builder))),
    input: keys,
    expected: range(300).map((id) => `k${id} 0 1`),
    isOneTask: true,
  },
  'closing sessions': {
    define: (builder) =>
      format(
        a(builder)
          .groupByKey()
          .windowedBy({ type: 'session', gapMs: 500, graceMs: 0, emit: 'onWindowClose' })
          .count(),
      ),
    input: keys,
    expected: range(300).map((id) => `k${id} ${id} 1`),
    isOneTask: true,
  },
  'a suppression': {
    define: (builder) =>
      format(
        a(builder).groupByKey().windowedBy(tumbling).count().suppress({ until: 'windowCloses' }),
      ),
    input: keys,
    expected: range(300).map((id) => `k${id} 0 1`),
    isOneTask: true,
  },
  'the release of an outer join': {
    define: (builder) => a(builder).outerJoin(b(builder), pair, { window }),
    input: [...keys, ['b', 'other', 0, 1e7]],
    expected: range(300).map((id) => pair(id, null)),
    isOneTask: true,
  },
  'the matches of a join': {
    define: (builder) => a(builder).join(b(builder), pair, { window }),
    input: hotKey,
    expected: hotPairs,
  },
  'the matches of an outer join between asynchronous stages': {
    define: (builder) =>
      a(builder)
        .mapAsync((id) => tick(id))
        .outerJoin(b(builder), pair, { window })
        .mapAsync(async (text) => text, { concurrency: 64 }),
    input: hotKey,
    expected: hotPairs,
  },
  'a window that closes into another, across a repartitioning': {
    define: (builder) =>
      format(countFinal(format(countFinal(a(builder))).map((_, text) => ['all', text.length]))),
    input: keys,
    expected: ['all 0 300'],
  },
  'the subscribers of a foreign key': {
    define: (builder) =>
      builder
        .table<string, number>('a')
        .join(builder.table<string, number>('b'), pair, { foreignKey: () => 'k' })
        .toStream()
        .filter((_, text) => text?.endsWith(' 2') === true) as KStream<string, string>,
    input: [...keys.slice(0, -1), ['b', 'k', 1, 0], ['b', 'k', 2, 1e7]],
    expected: range(300).map((id) => pair(id, 2)),
  },
}

function topologyOf({ define }: Pick<Scenario, 'define'>) {
  const builder = new SingleTaskBuilder()
  define(builder).to('out')
  return builder.build()
}

/** Lets a commit run about this many steps of jobs. */
const after = (steps: number) => () => steps-- <= 0

describe.each(Object.entries(scenarios))('%s', (_, scenario) => {
  const { input, expected } = scenario

  it.each([1, 2])('has each result once, with kills between slices (seed %i)', async (seed) => {
    const options = { seed, partitions: seed === 1 ? 1 : 2, killRate: 0.05 }
    using simulator = new TaskSimulator(topologyOf(scenario), options)
    const recordOf = ([topic, key, value, timestamp]: Input) => ({
      topic,
      timestamp,
      key: Buffer.from(key),
      value: Buffer.from(String(value)),
    })
    const isLast = ({ timestamp }: { timestamp: number }) => timestamp === 1e7
    const records = input.map(recordOf)
    simulator.produce(records.filter((record) => !isLast(record)))
    await simulator.run()
    // Time must advance in every partition. The windows of these records stay open.
    const clocks = range(options.partitions).map((partition) => ({
      ...recordOf(['a', `clock${partition}`, 0, 1e7]),
      partition,
      key: Buffer.alloc(0),
    }))
    const isTable = input.at(-1)?.[0] === 'b' && !scenario.isOneTask
    simulator.produce([
      ...records.filter((it) => isLast(it) && it.topic === 'b'),
      ...(isTable ? [] : clocks),
    ])
    await simulator.run()
    const results = simulator.records('out').map(({ value }) => JSON.parse(String(value)))
    expect(results.sort()).toEqual(expected.toSorted())
    expect(simulator.metrics.lateRecords).toBe(0)
  })

  it.each(scenario.isOneTask ? [true, false] : [])(
    'is committed in slices, each by another owner (watermarks: %s)',
    async (watermarks) => {
      const topology = topologyOf(scenario)
      const [subtopology] = topology.plan('app', { watermarks }).subtopologies
      const options = { maxTaskIdleMs: -1, idleTimeoutMs: 0, ...(subtopology && { subtopology }) }
      let harness = new TaskHarness(topology, options)
      for (const topic of subtopology?.sourceTopics ?? []) harness.add(topic)
      for (const [topic, key, value, time] of input) harness.add(topic, [key, `${value}`, time])
      while (harness.task.bufferedRecords('a') > 0) harness.task.process(1)
      const [changelog, results]: [TaskHarness['sent'], string[][]] = [[], []]
      let committed: TaskOffset[]
      do {
        committed = await harness.task.flush(after(50))
        changelog.push(...harness.sent)
        results.push(harness.values().map((value) => JSON.parse(String(value))))
        harness = new TaskHarness(topology, { ...options, changelog, committed })
      } while (pendingTimeOf(committed[0]?.metadata ?? '') === 0)
      expect(results.flat().sort()).toEqual(expected.toSorted())
      expect(Math.max(...results.map(({ length }) => length))).toBeLessThanOrEqual(50)
    },
  )
})

describe('a join with matches left', () => {
  const topology = topologyOf(scenarios['the matches of a join'] as Scenario)
  const headers = [{ key: 'h', value: Buffer.from([255]) }]

  function interrupted(options = {}) {
    const harness = new TaskHarness(topology, { idleTimeoutMs: 0, ...options })
    harness.add('b', ...range(1100).map((id) => ['k', `${id}`, 5] as const))
    const record = { offset: 0n, key: Buffer.from('k'), value: Buffer.from('7'), timestamp: 9 }
    harness.task.addRecords('a', [{ ...record, headers }], { nextOffset: 1n, isCaughtUp: true })
    return harness
  }

  async function commitFirstSlice({ task }: TaskHarness) {
    while (task.bufferedRecords('a') > 0) task.process(1)
    return task.flush(after(0))
  }

  it('keeps the headers and the order of its results across a restart', async () => {
    const first = interrupted({ cacheBytes: 1 << 24 })
    const committed = await commitFirstSlice(first)
    const second = new TaskHarness(topology, { committed, changelog: first.sent })
    await second.commit()
    expect(first.values()).toHaveLength(1000)
    expect([...first.values(), ...second.values()]).toEqual(range(1100).map((id) => `"7 ${id}"`))
    expect(second.sent[0]?.headers).toEqual(headers)
  })

  it('finishes in one transaction if the changelog would reject its cursor', async () => {
    const collector = {
      send() {},
      rejectionOf: ({ key }: { key: unknown }) =>
        String(key).includes('pending') ? 'too large' : undefined,
    }
    const harness = interrupted({ cacheBytes: 1 << 24, collector })
    await commitFirstSlice(harness)
    expect(harness.task.pendingJobs).toBe(0)
  })
})

it('a release that fills the cache downstream is committed in slices', async () => {
  const topology = topologyOf({
    define: (builder) =>
      format(countFinal(a(builder)).mapValues((count) => count, { store: 'copy' })),
  })
  const harness = new TaskHarness(topology, { cacheBytes: 1 << 18 })
  harness.add('a', ...range(3000).map((id) => [`k${id}`, '1', 0] as const), ['k', '1', 5000])
  const slices: number[] = []
  while (harness.values().length < 3000) {
    const before = harness.values().length
    await harness.commit()
    slices.push(harness.values().length - before)
  }
  expect(slices.filter(Boolean)).toEqual([1000, 1000, 1000])
})

it('without a transaction, no window is lost wherever a crash cuts the changelog', async () => {
  const topology = topologyOf(scenarios['a closing window'] as Scenario)
  const closing = ['k', '1', 1e7] as const
  const first = new TaskHarness(topology)
  first.add('a', ...range(5).map((id) => [`k${id}`, '1', 0] as const))
  const committed = await first.commit()
  const logged = first.sent.length
  first.add('a', closing)
  while (first.task.bufferedRecords('a') > 0) first.task.process(1)
  await first.task.flush(after(2))
  expect(first.values()).toHaveLength(2)
  for (let length = logged + 2; length <= first.sent.length; length++) {
    const second = new TaskHarness(topology, { committed, changelog: first.sent.slice(0, length) })
    second.add('a', closing)
    await second.commit()
    await second.commit()
    expect(new Set([...first.values(), ...second.values()]).size).toBe(5)
  }
})
