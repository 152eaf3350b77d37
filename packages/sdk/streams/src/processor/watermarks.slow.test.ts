// Compares simulated runs on several partitions with results computed from the whole input.
import { setImmediate as tick } from 'node:timers/promises'
import { serdes } from '@naru/client'
import { SeededRandom } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import { type KStream, type KTable, StreamsBuilder, type Windowed } from '../index.ts'
import { TaskSimulator } from '../testing/task-simulator.ts'

interface Row {
  readonly key: string
  readonly id: number
  readonly group: string
  readonly time: number
}

type Stream = KStream<string, Row>

interface Scenario {
  /** How far a record may be behind an earlier one of its partition. */
  readonly disorderMs: number
  define(a: Stream, b: Stream): KStream<string, string> | KStream<Windowed<string>, string>
  expected(a: Row[], b: Row[]): string[]
}

const valueSerde = serdes.json<Row>()
const graceMs = 8
const tumbling = { type: 'tumbling', sizeMs: 20, graceMs } as const
const final = { ...tumbling, emit: 'onWindowClose' } as const
const byGroup = (stream: Stream) => stream.selectKey((_, row) => row.group)
const format = (table: KTable<Windowed<string>, number>) =>
  table.toStream().mapValues((count, { key, window }) => `${key} ${window.start} ${count}`)
const countFinal = (stream: Stream) =>
  format(byGroup(stream).groupByKey().windowedBy(final).count())
const pair = (left: Row | null, right: Row | null) => `${left?.id} ${right?.id}`
const isRare = (row: Row) => row.id % 9 === 0

function windowsOf(rows: Row[], sizeMs = 20) {
  const startOf = ({ time }: Row) => time - (time % sizeMs)
  return [...Map.groupBy(rows, (row) => `${row.group} ${startOf(row)}`)]
}

const counts = (rows: Row[], sizeMs?: number) =>
  windowsOf(rows, sizeMs).map(([window, { length }]) => `${window} ${length}`)

function joined(a: Row[], b: Row[], isMatch: (left: Row, right: Row) => boolean) {
  const matchesOf = (left: Row) => b.filter((right) => isMatch(left, right))
  return a.flatMap((left): [Row, Row | null][] =>
    matchesOf(left).length === 0 ? [[left, null]] : matchesOf(left).map((right) => [left, right]),
  )
}

const isNear = (left: Row, right: Row) => Math.abs(left.time - right.time) <= 5
const window = { withinMs: 5, graceMs }

/** The last row of a table as of `time`. */
const asOf = (rows: Row[], time: number) => rows.findLast((row) => row.time <= time) ?? null

const scenarios: Record<string, Scenario> = {
  'final windows': { disorderMs: graceMs, define: countFinal, expected: (a) => counts(a) },
  'final windows after a filter that drops most records': {
    disorderMs: graceMs,
    define: (a) => countFinal(a.filter((_, row) => isRare(row))),
    expected: (a) => counts(a.filter(isRare)),
  },
  'suppressed windows of merged streams, one of them asynchronous': {
    disorderMs: graceMs,
    define: (a, b) =>
      format(
        byGroup(a.mapAsync((row) => tick(row), { concurrency: 4 }).merge(b))
          .groupByKey()
          .windowedBy(tumbling)
          .count()
          .suppress({ until: 'windowCloses' }),
      ),
    expected: (a, b) => counts([...a, ...b]),
  },
  sessions: {
    disorderMs: graceMs,
    define: (a) =>
      format(
        byGroup(a)
          .groupByKey()
          .windowedBy({ type: 'session', gapMs: 9, graceMs, emit: 'onWindowClose' })
          .count(),
      ),
    expected: (a) =>
      [...Map.groupBy(a, ({ group }) => group)].flatMap(([group, rows]) => {
        const sessions: number[][] = []
        for (const time of rows.map((row) => row.time).sort((x, y) => x - y)) {
          if (time - (sessions.at(-1)?.at(-1) ?? -Infinity) > 9) sessions.push([])
          sessions.at(-1)?.push(time)
        }
        return sessions.map((times) => `${group} ${times[0]} ${times.length}`)
      }),
  },
  ...Object.fromEntries(
    ['final', 'suppressed'].map((mode): [string, Scenario] => [
      `windows over ${mode} windows`,
      {
        disorderMs: graceMs,
        define(a) {
          const grouped = byGroup(a).groupByKey()
          const windows =
            mode === 'final'
              ? grouped.windowedBy(final).count()
              : grouped.windowedBy(tumbling).count().suppress({ until: 'windowCloses' })
          const totals = windows
            .toStream()
            .groupBy(() => 'all', { valueSerde: serdes.json<number>() })
            .windowedBy({ type: 'tumbling', sizeMs: 40, graceMs: 0, emit: 'onWindowClose' })
          return format(totals.reduce((x, y) => x! + y!) as KTable<Windowed<string>, number>)
        },
        expected: (a) =>
          counts(
            a.map((row) => ({ ...row, group: 'all' })),
            40,
          ),
      },
    ]),
  ),
  'an outer join of streams': {
    disorderMs: graceMs,
    define: (a, b) => byGroup(a).outerJoin(byGroup(b), pair, { window }),
    expected(a, b) {
      const isMatch = (x: Row, y: Row) => x.group === y.group && isNear(x, y)
      const unmatched = joined(b, a, isMatch).filter(([, left]) => left === null)
      return [...joined(a, b, isMatch), ...unmatched.map(([right]) => [null, right])].map(
        ([left, right]) => pair(left ?? null, right ?? null),
      )
    },
  },
  'a join of a stream with itself': {
    disorderMs: graceMs,
    define: (a) => a.leftJoin(byGroup(a), pair, { window }),
    expected: (a) =>
      joined(a, a, (x, y) => x.key === y.group && isNear(x, y)).map((rows) => pair(...rows)),
  },
  'windows over a left join': {
    disorderMs: graceMs,
    define: (a, b) => countFinal(a.leftJoin(byGroup(b), (left) => left, { window })),
    expected: (a, b) =>
      counts(
        joined(a, b, (x, y) => x.key === y.group && isNear(x, y)).map(([left, right]) => ({
          ...left,
          time: Math.max(left.time, right?.time ?? 0),
        })),
      ),
  },
  'a repartitioned stream joined with a table': {
    disorderMs: 0,
    define: (a, b) => byGroup(a).leftJoin(b.toTable(), pair),
    expected: (a, b) =>
      a.map((row) =>
        pair(
          row,
          asOf(
            b.filter(({ key }) => key === row.group),
            row.time,
          ),
        ),
      ),
  },
  'a stream joined with an aggregate of a repartitioned aggregate': {
    disorderMs: 0,
    define(a, b) {
      const perGroup = byGroup(b).groupByKey().count()
      const total = perGroup
        .groupBy((_, count) => ['k0', count], { valueSerde: serdes.json<number>() })
        .reduce(
          (x, y) => x + y,
          (x, y) => x - y,
        )
      return a.leftJoin(total, (row, count) => `${row.id} ${count ?? 0}`)
    },
    expected: (a, b) =>
      a.map(({ id, key, time }) => {
        const earlier = b.filter((row) => key === 'k0' && row.time <= time)
        return `${id} ${earlier.length}`
      }),
  },
  'windows over a foreign-key join': {
    disorderMs: 0,
    define: (a, b) =>
      countFinal(
        a
          .selectKey((_, { id }) => `${id}`)
          .toTable()
          .leftJoin(b.filter(() => false).toTable(), (row) => row, {
            foreignKey: (row) => row.group,
          })
          .toStream() as Stream,
      ),
    expected: (a) => counts(a),
  },
}

/** Few keys, so that some partitions stay empty, and times that repeat and jump. */
function generate(random: SeededRandom, disorderMs: number): Row[] {
  const keyCount = 1 + random.below(8)
  let time = 100
  return Array.from({ length: 20 + random.below(60) }, (_, id) => {
    time += random.chance(0.03) ? 200 : random.below(5)
    const [key, group] = [`k${random.below(keyCount)}`, `k${random.below(4)}`]
    return { key, id, group, time: time - random.below(disorderMs + 1) }
  })
}

const recordsOf = (topic: string, rows: Row[]) =>
  rows.map((row) => ({
    topic,
    key: Buffer.from(row.key),
    value: Buffer.from(JSON.stringify(row)),
    timestamp: row.time,
  }))

const seedCount = Number(
  process.env['NARU_ROUNDS'] ?? (process.env['NARU_EXTENDED'] === '1' ? 500 : 4),
)

describe('input that is ordered within the grace period gives the batch result', () => {
  it.each(Object.entries(scenarios))('of %s', { timeout: 600_000 }, async (_, scenario) => {
    for (let seed = 0; seed < seedCount; seed++) {
      const random = new SeededRandom(seed)
      const builder = new StreamsBuilder()
      const streamOf = (topic: string) => builder.stream<string, Row>(topic, { valueSerde })
      const results = scenario.define(streamOf('a'), streamOf('b')) as KStream<string, string>
      results.to('out', { keySerde: serdes.json(), valueSerde: serdes.string })
      using simulator = new TaskSimulator(builder.build(), {
        seed,
        partitions: 1 + random.below(6),
        idleTimeoutMs: random.pick([0, 1000]),
        idleWatermarkLagMs: 3_600_000,
        initialWallClockTime: 10_000_000,
      })
      const [a, b] = [generate(random, scenario.disorderMs), generate(random, scenario.disorderMs)]
      simulator.produce([...recordsOf('a', a), ...recordsOf('b', b)])
      await simulator.run()
      simulator.stopKills()
      await simulator.advanceWallClockTime(3_600_000)
      const output = simulator.records('out').map(({ value }) => `${value}`)
      expect(output.sort(), `seed ${seed}`).toEqual(scenario.expected(a, b).sort())
      expect(simulator.metrics.lateRecords, `seed ${seed}`).toBe(0)
    }
  })
})

describe('streams whose producers pause give the batch result at default settings', () => {
  // The lag of a table is measured on the wall clock, so its producer cannot pause for long.
  const ofStreams = Object.entries(scenarios).filter(([, { disorderMs }]) => disorderMs > 0)

  it.each(ofStreams)('of %s', { timeout: 600_000 }, async (_, scenario) => {
    for (let seed = 0; seed < seedCount; seed++) {
      const random = new SeededRandom(seed)
      const builder = new StreamsBuilder()
      const streamOf = (topic: string) =>
        builder.stream<string, Row>(topic, { valueSerde }).filter((_, { id }) => id >= 0)
      const results = scenario.define(streamOf('a'), streamOf('b')) as KStream<string, string>
      results.to('out', { keySerde: serdes.json(), valueSerde: serdes.string })
      const partitions = 1 + random.below(6)
      using simulator = new TaskSimulator(builder.build(), { seed, partitions })
      const [a, b] = [generate(random, graceMs), generate(random, graceMs)]
      // One record, which the filter removes, closes the windows of all partitions.
      const last = { key: 'k0', id: -1, group: '', time: 1e6 }
      const producers = [recordsOf('a', [...a, last]), recordsOf('b', [...b, last])]
      while (producers.some(({ length }) => length > 0)) {
        simulator.produce(random.pick(producers).splice(0, random.below(40)))
        await simulator.advanceWallClockTime(random.pick([0, 15_000, 3_600_000]))
      }
      const output = simulator.records('out').map(({ value }) => `${value}`)
      expect(output.sort(), `seed ${seed}`).toEqual(scenario.expected(a, b).sort())
      expect(simulator.metrics.lateRecords, `seed ${seed}`).toBe(0)
    }
  })
})

describe('a wrong clock affects only its own record', () => {
  const [now, maxFutureMs] = [10_000_000, 3_600_000]
  /** What exceeds the limit, whether or not a filter would remove it, and what is within it. */
  const wrong = [
    { id: -3, time: 1e13 },
    { id: -9, time: 1e13 },
    { id: -1, time: now + 3_000_000 },
  ]

  it.each(Object.entries(scenarios))('in %s', { timeout: 600_000 }, async (_, scenario) => {
    for (let seed = 0; seed < seedCount; seed++) {
      const random = new SeededRandom(seed)
      const builder = new StreamsBuilder()
      const streamOf = (topic: string) =>
        builder.stream<string, Row>(topic, { valueSerde }).filter((_, { id }) => id !== -3)
      const results = scenario.define(streamOf('a'), streamOf('b')) as KStream<string, string>
      results.to('out', { keySerde: serdes.json(), valueSerde: serdes.string })
      using simulator = new TaskSimulator(builder.build(), {
        seed,
        partitions: 1 + random.below(6),
        idleWatermarkLagMs: 3_600_000,
        initialWallClockTime: now,
        maxFutureMs,
        deadLetterTopic: 'dead',
      })
      const [a, b] = [generate(random, scenario.disorderMs), generate(random, scenario.disorderMs)]
      const spoil = (rows: Row[], kinds: typeof wrong) =>
        rows.flatMap((row) => (random.chance(0.2) ? [{ ...row, ...random.pick(kinds) }, row] : row))
      // The records of `b` that are within the limit would count in the expected results.
      const [dirtyA, dirtyB] = [spoil(a, wrong), spoil(b, wrong.slice(0, 1))]
      simulator.produce([...recordsOf('a', dirtyA), ...recordsOf('b', dirtyB)])
      await simulator.run()
      simulator.stopKills()
      await simulator.advanceWallClockTime(3_600_000)
      const output = simulator.records('out').map(({ value }) => `${value}`)
      const others = output.filter((result) => !/^-1 | 13000000 /.test(result))
      expect(others.sort(), `seed ${seed}`).toEqual(scenario.expected(a, b).sort())
      expect(simulator.metrics.lateRecords, `seed ${seed}`).toBe(0)
      const failed = [...dirtyA, ...(scenario.define.length > 1 ? dirtyB : [])].filter(
        (row) => row.time === 1e13,
      )
      expect(simulator.records('dead'), `seed ${seed}`).toHaveLength(failed.length)
    }
  })
})
