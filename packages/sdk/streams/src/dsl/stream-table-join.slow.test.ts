import { serdes } from '@naru/client'
import { SeededRandom } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import {
  type KStream,
  type KTable,
  type LateRecord,
  StreamsBuilder,
  type TableJoined,
  TopologyTestDriver,
} from '../index.ts'
import type { TaskOptions } from '../processor/ports.ts'
import { SingleTaskBuilder, TaskHarness } from '../testing/task-harness.ts'
import { TaskSimulator } from '../testing/task-simulator.ts'

type Stream = KStream<string, number>
type Table = KTable<string, number>
type Options = TableJoined<string, number>

interface Row {
  readonly key: string
  readonly value: number | null
  readonly time: number
}

const valueSerde = serdes.json<number>()
const pair = (id: number, row: number | null) => `${id} ${row}`
const moved = (stream: Stream) => stream.repartition({ valueSerde })

function topologyOf(
  options: Options = {},
  tableOf = (table: Table) => table,
  builder = new StreamsBuilder(),
) {
  builder
    .stream<string, number>('events')
    .leftJoin(tableOf(builder.table('rows', { store: 'rows' })), pair, { name: 'j', ...options })
    .to('out', { valueSerde: serdes.string })
  return builder.build()
}

/** Among equal timestamps, the later record wins. */
function asOf(rows: readonly Row[], { key, time }: Row): number | null {
  const versions = rows.filter((row) => row.key === key && row.time <= time)
  return versions.toSorted((a, b) => a.time - b.time).at(-1)?.value ?? null
}

const recordsOf = (topic: string, rows: readonly Row[]) =>
  rows.map(({ key, value, time }) => ({
    topic,
    key: Buffer.from(key),
    value: value === null ? null : Buffer.from(`${value}`),
    timestamp: time,
  }))

interface Scenario {
  define(rows: Stream, others: Table): Table
  /** The row of the table, given those of its inputs. */
  expected(row: number | null, other: number | null): number | null
  /** Whether another application writes the topic of the table. */
  readonly isChained?: boolean
}

const isEven = (value: number | null) => value !== null && value % 2 === 0
const scenarios: Record<string, Scenario> = {
  'a table': { define: (rows) => rows.toTable(), expected: (row) => row },
  'a repartitioned table': { define: (rows) => moved(rows).toTable(), expected: (row) => row },
  'the table of another application': {
    define: (rows) => rows.toTable(),
    expected: (row) => row,
    isChained: true,
  },
  'a table that is filtered, and then repartitioned': {
    define(rows) {
      const even = rows.toTable({ store: 'all' }).filter((_, value) => isEven(value))
      return moved(even.toStream() as Stream).toTable()
    },
    expected: (row) => (isEven(row) ? row : null),
  },
  'a join of tables': {
    define: (rows, others) =>
      rows
        .toTable()
        .mapValues((row) => 1000 * row)
        .leftJoin(others, (row, other) => row + (other ?? 999)),
    expected: (row, other) => (row === null ? null : 1000 * row + (other ?? 999)),
  },
}

const seedCount = Number(
  process.env['NARU_ROUNDS'] ?? (process.env['NARU_EXTENDED'] === '1' ? 500 : 8),
)

describe('a record joins the version of its timestamp, in whatever order the topics are', () => {
  const spanMs = 300
  const historyRetentionMs = 20

  it.each(Object.entries(scenarios))('in %s', { timeout: 600_000 }, async (_, scenario) => {
    for (let seed = 0; seed < seedCount; seed++) {
      const random = new SeededRandom(seed)
      const [builder, writer] = [new StreamsBuilder(), new StreamsBuilder()]
      moved(writer.stream('upstream')).to('rows')
      const events = builder.stream<string, number>('events')
      const table = scenario.define(builder.stream('rows'), builder.table('others'))
      const input = random.chance(0.5) ? moved(events) : events
      input.leftJoin(table, pair, { historyRetentionMs }).to('out', { valueSerde: serdes.string })
      const topologies = [...(scenario.isChained ? [writer.build()] : []), builder.build()]
      using simulator = new TaskSimulator(topologies, {
        seed,
        partitions: 1 + random.below(4),
        idleTimeoutMs: random.pick([0, 1000]),
      })
      const keyCount = 1 + random.below(8)
      const key = () => `k${random.below(keyCount)}`
      const versionsFrom = (start: number) => {
        const rows = Array.from({ length: random.below(40) }, () => ({
          key: key(),
          value: random.chance(0.2) ? null : random.below(900),
          time: start + 5 * random.below(spanMs / 5),
        }))
        return random.chance(0.5) ? rows : rows.sort((a, b) => a.key.localeCompare(b.key))
      }
      const [rows, others, stream]: [Row[], Row[], Row[]] = [[], [], []]
      // The second load finds idle inputs, and a version store that has partly expired.
      for (const start of [0, spanMs]) {
        const [ownRows, ownOthers] = [versionsFrom(start), versionsFrom(start)]
        const ownEvents = Array.from({ length: 40 }, (_, index) => ({
          key: key(),
          value: stream.length + index,
          time: start + 7 * index + random.below(historyRetentionMs + 1),
        }))
        simulator.produce([
          ...recordsOf('events', ownEvents),
          ...recordsOf(scenario.isChained ? 'upstream' : 'rows', ownRows),
          ...recordsOf('others', ownOthers),
        ])
        await simulator.run()
        rows.push(...ownRows)
        others.push(...ownOthers)
        stream.push(...ownEvents)
      }
      const expected = stream.map((event) =>
        pair(event.value as number, scenario.expected(asOf(rows, event), asOf(others, event))),
      )
      const output = simulator.records('out').map(({ value }) => `${value}`)
      expect(output.sort(), `seed ${seed}`).toEqual(expected.sort())
      expect(simulator.metrics.lateRecords, `seed ${seed}`).toBe(0)
    }
  })
})

it('an early record gets the first version of its key or is late, while versions expire', async () => {
  const firstVersionBefore = 200
  for (let seed = 0; seed < 10 * seedCount; seed++) {
    const random = new SeededRandom(seed)
    const late: number[] = []
    using driver = new TopologyTestDriver(
      topologyOf({ historyRetentionMs: 20, firstVersionBefore }),
      {
        onLateRecord: ({ offset }) => late.push(Number(offset)),
      },
    )
    const key = () => `k${random.below(6)}`
    const rows = Array.from({ length: 30 }, (_, value) => ({
      key: key(),
      value: random.chance(0.4) ? null : value,
      time: 1 + random.below(300),
    }))
    const isStraggler = (id: number) => id % 5 === 4
    const events = Array.from({ length: 60 }, (_, id) => ({
      key: key(),
      value: id,
      time: isStraggler(id) ? random.below(5 * id) : 5 * id,
    }))
    for (const [topic, all] of Object.entries({ rows, events }))
      await driver.input(topic).pipe(...all.map(({ time, ...it }) => ({ ...it, timestamp: time })))
    const expected = events.flatMap((event) => {
      const first = Math.min(...rows.flatMap((row) => (row.key === event.key ? row.time : [])))
      const time = event.time < firstVersionBefore ? Math.max(event.time, first) : event.time
      return late.includes(event.value) ? [] : pair(event.value, asOf(rows, { ...event, time }))
    })
    const output = await driver.output('out', { valueSerde: serdes.string }).read()
    expect(
      output.map(({ value }) => value),
      `seed ${seed}`,
    ).toEqual(expected)
    expect(
      late.filter((id) => !isStraggler(id)),
      `seed ${seed}`,
    ).toEqual([])
  }
}, 600_000)

it('a join with an aggregate of records that are out of order is exact, or reports the record', async () => {
  for (let seed = 0; seed < seedCount; seed++) {
    const random = new SeededRandom(seed)
    const builder = new StreamsBuilder()
    builder
      .stream<string, number>('events')
      .leftJoin(builder.stream('rows').groupByKey().count(), pair, { historyRetentionMs: 20 })
      .to('out', { valueSerde: serdes.string })
    using simulator = new TaskSimulator(builder.build(), { seed, partitions: 2 })
    const generate = (disorderMs: number) =>
      Array.from({ length: 80 }, (_, value) => ({
        key: `k${random.below(3)}`,
        value,
        time: 3 * value + random.below(disorderMs),
      }))
    const [rows, events] = [generate(25), generate(5)]
    simulator.produce([...recordsOf('events', events), ...recordsOf('rows', rows)])
    await simulator.run()
    const expected = events.flatMap(({ key, value, time }) => {
      const own = rows.filter((row) => row.key === key)
      const count = own.filter((row) => row.time <= time).length
      const hasVersion = own.slice(0, count).every((row) => row.time <= time)
      return hasVersion ? pair(value, count || null) : []
    })
    const output = simulator.records('out').map(({ value }) => `${value}`)
    expect(output.sort(), `seed ${seed}`).toEqual(expected.sort())
    expect(simulator.metrics.lateRecords).toBeGreaterThanOrEqual(events.length - expected.length)
  }
}, 600_000)

it.each([1, 2, 3, 4])('a join by processing time awaits the backlog (seed %i)', async (seed) => {
  const tableOf = (table: Table) => (seed % 2 ? table : moved(table.toStream() as Stream).toTable())
  const topology = topologyOf({ asOf: 'processingTime' }, tableOf)
  using simulator = new TaskSimulator(topology, { seed, partitions: 3 })
  const rowsAt = (count: number, timeOf: (index: number) => number) =>
    Array.from({ length: count }, (_, at) => ({ key: `k${at % 5}`, value: at, time: timeOf(at) }))
  simulator.produce(recordsOf('events', rowsAt(5, Number)))
  simulator.produce(
    recordsOf(
      'rows',
      rowsAt(200, (index) => 9000 - index),
    ),
  )
  await simulator.run()
  const output = simulator.records('out').map(({ value }) => `${value}`)
  expect(output.sort()).toEqual([0, 1, 2, 3, 4].map((id) => pair(id, 195 + id)))
})

it('a table that is ahead neither closes windows nor advances the stream time', async () => {
  const builder = new StreamsBuilder()
  const times: number[] = []
  builder
    .stream<string, number>('events')
    .join(builder.table('rows'), (id) => id)
    .processValues(
      (context) => ({
        process(record) {
          times.push(context.streamTime)
          context.forward(record)
        },
      }),
      { keepsTimestamps: true },
    )
    .groupByKey()
    .windowedBy({ type: 'tumbling', sizeMs: 10, graceMs: 0 })
    .count()
  using simulator = new TaskSimulator(builder.build(), { seed: 1, partitions: 1, killRate: 0 })
  const rowsAt = (...times: number[]) => times.map((time) => ({ key: 'k', value: 1, time }))
  simulator.produce([...recordsOf('rows', rowsAt(900, 0)), ...recordsOf('events', rowsAt(1, 20))])
  await simulator.run()
  expect([times, simulator.metrics.lateRecords]).toEqual([[1, 20], 0])
})

/** One task, whose topics end with the records that it was given. */
class LiveJoin extends TaskHarness {
  readonly late: LateRecord[]
  readonly #ends = new Map<string, bigint>()

  constructor(
    options: Options = {},
    previous?: Pick<TaskOptions, 'committed'> & { sent: never },
    tableOf?: (table: Table) => Table,
  ) {
    const topology = topologyOf(options, tableOf, new SingleTaskBuilder())
    const late: LateRecord[] = []
    super(topology, {
      subtopology: topology.plan('app', { watermarks: true }).subtopologies[0]!,
      maxFutureMs: 3_600_000,
      onLateRecord: (record) => late.push(record),
      ...(previous && { committed: previous.committed!, changelog: previous.sent }),
    })
    this.late = late
    for (const topic of ['rows', 'events']) this.add(topic)
  }

  get reasons(): string[] {
    return this.late.map(({ reason, timestamp }) => `${reason} ${timestamp}`)
  }

  /** The entries of the version store, without its horizon. */
  get versionCount(): number {
    const log = this.sent.filter(({ topic }) => topic === 'app-j-history-changelog')
    const entries = new Map(log.map(({ key, value }) => [key!.toString('hex'), value]))
    return [...entries].filter(([key, value]) => key !== '68' && value !== null).length
  }

  /** Each record has its timestamp as its value. A negative one is a tombstone. */
  async write(topic: string, key: string, ...times: number[]): Promise<void> {
    for (const time of times) this.add(topic, [key, time < 0 ? null : `${time}`, Math.abs(time)])
    this.#ends.set(topic, (this.#ends.get(topic) ?? 0n) + BigInt(times.length))
    await this.wait(0)
  }

  async wait(durationMs: number): Promise<void> {
    this.now += durationMs
    const endOf = (topic: string) => this.#ends.get(topic) ?? 0n
    this.task.setEndOffsets({ requestedAt: this.now, wallClockTime: this.now, endOf })
    await this.commit()
  }

  /** Writes to the stream, and waits until the table is idle. */
  async join(key: string, ...times: number[]): Promise<void> {
    await this.write('events', key, ...times)
    await this.wait(1000)
  }

  async restart(options: Options = {}): Promise<LiveJoin> {
    return new LiveJoin(options, { committed: await this.commit(), sent: this.sent as never })
  }
}

describe('a live table', () => {
  it('is awaited until it has passed the record by the grace period', async () => {
    const join = new LiveJoin({ graceMs: 5 })
    await join.write('events', 'k', 10)
    await join.write('rows', 'k', 1, 15, 10)
    await join.wait(500)
    expect(join.values()).toEqual([])
    await join.write('rows', 'k', 16)
    expect([join.values(), join.reasons]).toEqual([['10 10'], []])
  })

  it('reports a version that a joined record has missed, and keeps it', async () => {
    const join = new LiveJoin()
    await join.join('k', 10)
    await join.write('rows', 'other', 9)
    await join.write('rows', 'k', 11, 10)
    await join.join('k', 10)
    expect([join.values(), join.reasons]).toEqual([['10 null', '10 10'], ['alreadyJoined 10']])
    const restarted = await join.restart()
    await restarted.write('rows', 'k', 12, 8)
    expect(restarted.reasons).toEqual(['alreadyJoined 8'])
  })
})

describe('an aggregate', () => {
  const joinWith = (reducer: (a: number, b: number) => number) =>
    new LiveJoin({ historyRetentionMs: 10 }, undefined, (table) =>
      (table.toStream() as Stream).groupByKey().reduce(reducer),
    )

  it('is not frozen by a record from the future', async () => {
    const join = joinWith((_, latest) => latest)
    await join.write('rows', 'k', 10, 600_000, 20, 30)
    await join.join('k', 15, 25, 35)
    expect([join.values(), join.reasons]).toEqual([['15 10', '25 20', '35 30'], []])
  })

  it('has no version while a record from the future hides the others', async () => {
    const join = joinWith(Math.max)
    await join.write('rows', 'k', 10, 600_000, 20)
    await join.join('k', 15, 25)
    expect([join.values(), join.reasons]).toEqual([['15 10'], ['versionUnknown 25']])
  })

  it('keeps its unknown spans only as long as their versions', async () => {
    const join = joinWith((a, b) => a + b)
    await join.write('rows', 'k', 10, 8, 20, 18)
    await join.join('k', 100, 101, 19)
    expect(join.reasons).toEqual(['versionUnknown 19'])
    await join.write('rows', 'k', 102)
    await join.join('k', 200, 201)
    expect(join.versionCount).toBe(0)
  })
})

describe('the version store', () => {
  const range = (count: number) => Array.from({ length: count }, (_, index) => index + 1)

  it('joins an older record only with the latest version of a row', async () => {
    const join = new LiveJoin({ historyRetentionMs: 10 })
    await join.write('rows', 'changed', 1, 30)
    await join.write('rows', 'constant', 2)
    await join.join('changed', 35, 25, 24)
    await join.join('constant', 3, 1)
    expect(join.values()).toEqual(['35 30', '25 1', '3 2'])
    expect(join.reasons).toEqual(['historyExpired 24', 'historyExpired 1'])
  })

  it('expires as the stream advances, and stays expired under a longer retention', async () => {
    const join = new LiveJoin({ historyRetentionMs: 10 })
    await join.write('rows', 'k', ...range(100).reverse())
    await join.write('rows', 'deleted', 5, -6)
    expect(join.versionCount).toBeGreaterThan(100)
    await join.join('k', ...range(200))
    // The last write is the oldest version, so the newest one stays in the version store.
    expect([join.versionCount, join.values().at(-1)]).toEqual([1, '200 100'])
    const restarted = await join.restart({ historyRetentionMs: 1000 })
    await restarted.join('k', 50)
    expect([restarted.values(), restarted.reasons]).toEqual([[], ['historyExpired 50']])
  })

  it('does not expire with a record from the future', async () => {
    const join = new LiveJoin({ historyRetentionMs: 10 })
    await join.write('rows', 'k', 1, 30)
    await join.join('k', 20, 600_000, 21)
    await join.write('rows', 'other', 40)
    expect([join.values(), join.reasons]).toEqual([['20 1', '600000 30', '21 1'], []])
  })

  it('follows the table once the stream has been silent for a day', async () => {
    const join = new LiveJoin({ historyRetentionMs: 10 })
    await join.wait(86_400_001)
    await join.write('rows', 'k', ...range(200))
    expect(join.versionCount).toBeLessThanOrEqual(20)
  })

  it('starts from the store of an application that had none', async () => {
    const former = new LiveJoin({ asOf: 'streamTime' })
    await former.write('rows', 'k', 1, 20)
    await former.wait(1000)
    const join = await former.restart()
    await join.write('rows', 'k', 30)
    await join.join('k', 19, 25, 30)
    expect([join.values(), join.reasons]).toEqual([['25 20', '30 30'], ['historyExpired 19']])
  })
})

it('a record that precedes every version of its row causes one warning', async () => {
  const warnings: unknown[] = []
  const topology = topologyOf({ onBeforeFirstVersion: (...warning) => warnings.push(warning) })
  using driver = new TopologyTestDriver(topology)
  await driver.input('rows').pipe({ key: 'k', value: 1, timestamp: 100 })
  const events = ['absent', 'k', 'k'].map((key, timestamp) => ({ key, value: 0, timestamp }))
  await driver.input('events').pipe(...events)
  expect([warnings, driver.metrics.lateRecords]).toEqual([[[1]], 0])
})

it('a join by stream time logs the first record that gets a later row', async () => {
  const events: string[] = []
  const logger = { warn: (event: string) => void events.push(event) }
  const harness = new TaskHarness(
    topologyOf({ asOf: 'streamTime' }, undefined, new SingleTaskBuilder()),
    { logger },
  )
  harness.add('events')
  harness.add('rows', ['k', '1', 10])
  await harness.commit()
  harness.add('events', ['k', '1', 10], ['k', '2', 9], ['k', '3', 8])
  await harness.commit()
  expect(events).toEqual(['streams-join-later-version'])
})

it('options that cannot apply are rejected', () => {
  expect(() => topologyOf({ asOf: 'processingTime', graceMs: 1 })).toThrow(
    'graceMs requires asOf eventTime',
  )
  const suppressed = (table: Table) => table.suppress({ until: 'timeLimit', timeLimitMs: 1 })
  expect(() => topologyOf({ asOf: 'eventTime' }, suppressed)).toThrow(
    'for a windowed or suppressed',
  )
})
