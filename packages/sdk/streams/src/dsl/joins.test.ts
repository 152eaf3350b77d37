// What the comparison with Java's driver cannot show: batched commits and delayed internal topics.
import { SeededRandom } from '@naru/fakes'
import { expect, it } from 'vitest'
import { type KTable, StreamsBuilder } from '../index.ts'
import { TaskHarness } from '../testing/task-harness.ts'
import { TaskSimulator } from '../testing/task-simulator.ts'
import { resolvePartitions } from '../topology/plan.ts'

type Table = KTable<string, number>
type Rows = Map<string, number>

/** Applies random updates to tables `a` and `b`, and returns their rows and those of the result. */
async function converge(seed: number, define: (a: Table, b: Table) => Table) {
  const random = new SeededRandom(seed)
  const below = (limit: number) => random.uint32() % limit
  const builder = new StreamsBuilder()
  define(builder.table('a'), builder.table('b')).toStream().to('out')
  const topology = builder.build()
  const { subtopologies } = topology.plan('app')
  const tasks = subtopologies.map(
    (subtopology) => new TaskHarness(topology, { subtopology, maxTaskIdleMs: -1 }),
  )
  const readerOf = (topic: string) =>
    tasks[subtopologies.findIndex(({ sourceTopics }) => sourceTopics.includes(topic))]
  const rows: Record<'a' | 'b' | 'out', Rows> = { a: new Map(), b: new Map(), out: new Map() }
  const upsert = (table: Rows, key: string, value: unknown) =>
    value === null ? table.delete(key) : table.set(key, Number(String(value)))
  const commit = async (harness: TaskHarness) => {
    await harness.commit()
    for (const record of harness.sent.splice(0)) {
      if (record.topic === 'out') upsert(rows.out, String(record.key), record.value)
      readerOf(record.topic)?.task.addRecords(record.topic, [{ ...record, offset: 0n }], {
        nextOffset: 1n,
        isCaughtUp: true,
      })
    }
  }
  for (let step = 0; step < 60; step++) {
    const topic = below(3) === 0 ? 'b' : 'a'
    const [key, value] = [`${below(3)}`, below(4) === 0 ? null : `${below(100)}`]
    upsert(rows[topic], key, value)
    readerOf(topic)?.add(topic, [key, value, below(10)])
    if (below(4) === 0) await commit(tasks[below(tasks.length)]!)
  }
  for (let round = 0; round < 4; round++) for (const task of tasks) await commit(task)
  return rows
}

const seeds = Array.from({ length: 15 }, (_, seed) => seed)
const product = (a: number, b: number | null) => a * (b ?? -1)
const foreignKey = (value: number) => (value % 5 === 4 ? null : `${value % 5}`)
const total = (table: Table) =>
  table
    .groupBy((_, value): [string, number] => ['all', value])
    .reduce(
      (a, b) => a + b,
      (a, b) => a - b,
    )

it.each(seeds)('foreign-key joins converge despite stale responses (seed %i)', async (seed) => {
  for (const isInner of [true, false]) {
    const { a, b, out } = await converge(seed, (a, b) =>
      isInner ? a.join(b, product, { foreignKey }) : a.leftJoin(b, product, { foreignKey }),
    )
    const expected: Rows = new Map()
    for (const [key, value] of a) {
      const match = b.get(`${foreignKey(value)}`) ?? null
      if (match !== null || !isInner) expected.set(key, product(value, match) + 0)
    }
    expect(out).toEqual(expected)
  }
})

it.each(seeds)('aggregates of joined tables are exact (seed %i)', async (seed) => {
  for (const isSelfJoin of [false, true]) {
    const { a, b, out } = await converge(seed, (a, b) =>
      total(a.leftJoin(isSelfJoin ? a : b, product)),
    )
    const products = [...a].map(([key, value]) =>
      product(value, (isSelfJoin ? a : b).get(key) ?? null),
    )
    expect(out.get('all') ?? 0).toBe(products.reduce((sum, value) => sum + value, 0))
  }
})

it.each([
  ['the default partitioner', undefined, ['app-j-left-aligned-repartition']],
  ['a custom partitioner', () => 0, []],
])('a self-join through %s keeps the changelogs of its keys', (_, partitioner, aligned) => {
  const builder = new StreamsBuilder()
  const stream = builder.stream<string, number>('a').repartition({ name: 'a', partitioner })
  const window = { beforeMs: 1, afterMs: 1, graceMs: 0 }
  stream.join(stream.repartition({ name: 'r', partitioner }), () => 0, { name: 'j', window })
  const layout = resolvePartitions(builder.build().plan('app'), new Map([['a', 4]]))
  const former = [
    'app-a-repartition',
    'app-r-repartition',
    'app-j-left-changelog',
    'app-j-right-changelog',
  ]
  expect(layout.internalTopics.map(({ name, partitions }) => [name, partitions]).sort()).toEqual(
    [...former, ...aligned].map((name) => [name, 4]).sort(),
  )
})

it.each(['{"n":2}', null])(
  'a foreign-key join retracts a row that loses its key and then becomes %s',
  async (last) => {
    const builder = new StreamsBuilder()
    builder
      .table<string, { to?: string }>('left')
      .join(builder.table('right'), () => 'match', { foreignKey: ({ to }) => to })
      .toStream()
      .to('out')
    using simulator = new TaskSimulator(builder.build(), { seed: 1, partitions: 1 })
    const row = (topic: string, value: string | null) => ({
      topic,
      key: Buffer.from('a'),
      value: value === null ? null : Buffer.from(value),
      timestamp: 0,
    })
    simulator.produce([row('right', '1'), row('left', '{"to":"a"}')])
    await simulator.run()
    simulator.produce([row('left', '{"n":1}'), row('left', last)])
    await simulator.run()
    const values = simulator.records('out').map(({ value }) => value && `${value}`)
    expect([values[0], values.at(-1)]).toEqual(['"match"', null])
  },
)

it.each([
  ['its matches have expired', 'join', 12, []],
  ['some matches may have expired, and gets the others', 'join', 13, ['13 15']],
  ['it would be emitted as unmatched', 'leftJoin', 0, []],
  ['its match was emitted as unmatched', 'outerJoin', 24, ['null 15']],
] as const)('a record is late for a join of streams if %s', async (_, method, time, results) => {
  const builder = new StreamsBuilder()
  builder
    .stream<string, number>('a')
    [method as 'outerJoin'](builder.stream<string, number>('b'), (a, b) => `${a} ${b}`, {
      window: { withinMs: 10, graceMs: 0 },
    })
    .to('out')
  const late: number[] = []
  using simulator = new TaskSimulator(builder.build(), {
    seed: 1,
    partitions: 1,
    killRate: 0,
    onLateRecord: ({ timestamp }) => late.push(timestamp),
  })
  for (const [topic, key, timestamp] of [
    ['b', 'k', time > 12 ? 15 : 5],
    ['b', 'other', 30],
    ['a', 'another', 30],
    ['a', 'k', time],
  ] as const) {
    simulator.produce([
      { topic, key: Buffer.from(key), value: Buffer.from(`${timestamp}`), timestamp },
    ])
    await simulator.advanceWallClockTime(5000)
  }
  expect(simulator.records('out').map(({ value }) => JSON.parse(`${value}`))).toEqual(results)
  expect(late).toEqual([time])
})
