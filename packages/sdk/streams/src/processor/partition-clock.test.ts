import { describe, expect, it } from 'vitest'
import type { Consumed, StreamsBuilder } from '../index.ts'
import { SingleTaskBuilder, TaskHarness } from '../testing/task-harness.ts'
import type { EndOffsets, TaskOptions, WriterProgress } from './ports.ts'

/** One task, with the times that the other tasks have committed, and the ends of its partitions. */
function start(define: (builder: StreamsBuilder) => void, options: Partial<TaskOptions> = {}) {
  const builder = new SingleTaskBuilder()
  define(builder)
  const topology = builder.build()
  const times: Record<string, number> = {}
  const ends: Record<string, bigint> = {}
  const subtopology = topology.plan('app', { watermarks: true }).subtopologies[0]!
  const sourceTimes = { of: (topic: string) => times[topic] ?? -1 }
  const harness = new TaskHarness(topology, { subtopology, sourceTimes, ...options })
  const { task } = harness
  for (const topic of subtopology.sourceTopics) harness.add(topic)
  /** Returns the time of each input after `durationMs` and a lookup. */
  async function wait(
    durationMs: number,
    found: (now: number) => Partial<EndOffsets> = () => ({}),
  ) {
    task.process()
    harness.now += durationMs
    const { now } = harness
    const endOf = (topic: string) => ends[topic] ?? 0n
    task.setEndOffsets({ ...found(now), requestedAt: now, wallClockTime: now, endOf })
    await harness.commit()
    return Object.fromEntries(task.inputs.map(({ topic, time }) => [topic, time]))
  }
  return { harness, times, ends, wait }
}

const counting = (consumed?: Consumed<string, unknown>) => (builder: StreamsBuilder) =>
  builder.stream('a', consumed).groupByKey().windowedBy({ type: 'tumbling', sizeMs: 10 }).count()

const leftJoining = (builder: StreamsBuilder) =>
  builder
    .stream('a')
    .leftJoin(builder.stream('b'), (_, b) => b ?? 0, { window: { withinMs: 5, graceMs: 0 } })
    .to('out')

describe('a silent partition', () => {
  it('takes the time of its source after the idle timeout', async () => {
    const { times, wait } = start(counting())
    times['a'] = 500
    expect([await wait(999), await wait(1)]).toEqual([{ a: undefined }, { a: 500 }])
  })

  it('keeps its own time if the lookup finds a backlog', async () => {
    const { harness, times, ends, wait } = start(counting())
    times['a'] = 500
    ends['a'] = 1n
    expect(await wait(60_000)).toEqual({ a: undefined })
    harness.add('a', ['k', '1', 7])
    expect(await wait(0)).toEqual({ a: 7 })
  })

  it('asks for nothing while its source is silent too', async () => {
    const { harness, wait } = start(counting())
    harness.add('a', ['k', '1', 7])
    await wait(60_000)
    expect([harness.task.needsEndOffsets, harness.task.wakeUpDelayMs]).toEqual([false, Infinity])
  })

  it('of a stream never takes the time of another stream', async () => {
    const { harness, times, wait } = start(leftJoining)
    harness.add('a', ['k', '1', 10], ['k', '2', 90_000])
    times['a'] = 90_000
    expect(await wait(86_400_000)).toEqual({ a: 90_000, b: undefined })
    harness.add('b', ['k', '3', 10])
    await wait(1000)
    expect([harness.values(), harness.task.metrics.lateRecords]).toEqual([['3'], 0])
  })

  it('of a stream follows the wall clock with an idle watermark lag', async () => {
    const { harness, wait } = start(leftJoining, { idleWatermarkLagMs: 5000 })
    harness.add('a', ['k', '1', 10])
    expect([await wait(6000), harness.values()]).toEqual([{ a: 1000, b: 1000 }, ['0']])
  })

  it('of a table takes the time of the table that it is joined with', async () => {
    const { times, wait } = start((builder) =>
      builder
        .table('a')
        .join(builder.table('b'), () => 0)
        .suppress({ until: 'timeLimit', timeLimitMs: 10 }),
    )
    times['a'] = 500
    expect(await wait(1000)).toEqual({ a: 500, b: 500 })
  })
})

describe('a partition whose leader was replaced', () => {
  /** The failover is pending until the test gives it an end. */
  function afterFailover(define: Parameters<typeof start>[0], options: Partial<TaskOptions> = {}) {
    const end = { at: Infinity, offset: 1000n }
    const failovers: TaskOptions['failovers'] = {
      changeCount: 0,
      fieldAt: () => '',
      formerLeaderAt: (_, offset) => (offset < end.offset ? 2 : undefined),
      endedAt: () => end.at,
    }
    return Object.assign(start(define, { ...options, failovers }), { end })
  }

  it('takes neither the time of its source nor the wall clock, and names the broker', async () => {
    const { harness, times, wait, end } = afterFailover(counting(), { idleWatermarkLagMs: 5000 })
    times['a'] = 500
    expect(await wait(60_000)).toEqual({ a: undefined })
    expect(harness.task.inputs).toMatchObject([{ formerLeader: 2 }])
    end.offset = 0n
    expect(await wait(1000)).toEqual({ a: 56_000 })
  })

  it('makes no row late if one producer recovers before another', async () => {
    const { harness, wait, end } = afterFailover(counting())
    harness.add('a', ['fast', '1', 10], ['fast', '1', 30_000])
    await wait(30_000)
    end.offset = 4n
    harness.add('a', ['slow', '1', 10], ['slow', '1', 20])
    expect(await wait(0)).toEqual({ a: 30_000 })
    expect(harness.task.metrics).toMatchObject({ processedRecords: 4, lateRecords: 0 })
  })

  const lookingUp = (builder: StreamsBuilder) =>
    builder
      .stream('a')
      .leftJoin(builder.table('b'), (_, b) => b ?? 0, { graceMs: 5000 })
      .to('out')

  it('makes a join wait for the delayed version of a table that changes often', async () => {
    const { harness, ends, wait, end } = afterFailover(lookingUp)
    harness.now = 600_000
    harness.add('b', ['k', '1', 590_000])
    harness.add('a', ['k', '1', 600_000])
    await wait(30_000)
    await wait(1000)
    ends['b'] = 2n
    end.at = harness.now + 1
    await wait(1000)
    harness.add('b', ['k', '2', 599_000])
    await wait(1000)
    await wait(1000)
    expect(harness.values()).toEqual(['2'])
  })

  it('does not make a join wait for a table without recent rows', async () => {
    const { harness, wait } = afterFailover(lookingUp)
    harness.now = 600_000
    harness.add('b', ['k', '1', 1000])
    harness.add('a', ['k', '1', 600_000])
    await wait(5000)
    expect(harness.values()).toEqual(['1'])
  })
})

describe('a record that looks up a silent table with a lag of 5 s', () => {
  function lookUp(timestamp: number) {
    const test = start((builder) =>
      builder
        .stream('a')
        .leftJoin(builder.table('b'), (_, b) => b ?? 0, { graceMs: 5000 })
        .to('out'),
    )
    test.harness.now = 60_000
    test.harness.add('a', ['k', '1', timestamp])
    return test
  }

  it('gets a version that arrives within that lag', async () => {
    const { harness, wait } = lookUp(60_000)
    await wait(4900)
    expect(harness.task.inputs[1]).toMatchObject({ topic: 'a', awaitedTopics: ['b'] })
    harness.add('b', ['k', '7', 59_999])
    await wait(1000)
    expect(harness.values()).toEqual(['7'])
  })

  it('waits only for the idle timeout in a replay', async () => {
    const { harness, wait } = lookUp(1000)
    await wait(1000)
    expect(harness.values()).toEqual(['0'])
  })
})

describe('an unordered partition with writers', () => {
  /** `timeAfter` ends a round in which the writers have no backlog, and have come this far. */
  function reader(options: Partial<TaskOptions> = {}) {
    const test = start(counting({ isUnordered: true }), options)
    test.harness.add('a', ['k', '1', 900])
    async function timeAfter(published: Partial<WriterProgress>, pendingTime = Infinity) {
      const defaults = { time: -1, isAdoptable: true, heldTime: Infinity, latestTime: 900 }
      const writers = { ...defaults, ...published }
      const found = (now: number) => ({
        progress: new Map([['a', writers]]),
        lookups: new Map([['a', { requestedAt: now, wallClockTime: now, writers, pendingTime }]]),
      })
      return (await test.wait(1000, found))['a']
    }
    return { ...test, timeAfter }
  }

  it('has their time, whether that is before or after its last record', async () => {
    const { timeAfter } = reader()
    for (const time of [100, 100, 100, 5000]) expect(await timeAfter({ time })).toBe(time)
  })

  it('first reads what they had written by that time', async () => {
    const { harness, ends, timeAfter } = reader()
    ends['a'] = 2n
    expect(await timeAfter({ time: 5000 })).toBe(undefined)
    harness.add('a', ['k', '2', 950])
    ends['a'] = 3n
    expect(await timeAfter({ time: 6000 })).toBe(5000)
  })

  it('asks for nothing while they hold it back', async () => {
    const { harness, timeAfter } = reader()
    await timeAfter({ time: 100 })
    expect([harness.task.needsEndOffsets, harness.task.wakeUpDelayMs]).toEqual([false, Infinity])
  })

  it('follows the records of another producer past a silent writer', async () => {
    expect(await reader().timeAfter({ time: 100, latestTime: 100 })).toBe(900)
  })

  it('passes a writer that has been silent for its own idle watermark lag', async () => {
    const { timeAfter } = reader({ idleWatermarkLagMs: 1500 })
    for (const time of [100, 200, 300, 300]) expect(await timeAfter({ time })).toBe(time)
    expect(await timeAfter({ time: 300 })).toBeGreaterThanOrEqual(900)
  })

  it('never passes the results that a writer has yet to release', async () => {
    const { timeAfter } = reader({ idleWatermarkLagMs: 1500 })
    for (let round = 0; round < 4; round++)
      expect(await timeAfter({ time: 42, heldTime: 42, latestTime: 42 })).toBe(42)
  })

  it('never passes the records that a writer is still sorting', async () => {
    const { timeAfter } = reader()
    for (let round = 0; round < 3; round++)
      expect(await timeAfter({ time: Infinity, isAdoptable: false }, 7)).toBe(7)
  })

  it('names the stream of a writer that limits its time', async () => {
    const { harness, timeAfter } = reader()
    await timeAfter({ time: 100, slowestTopic: 'y' })
    expect(harness.task.inputs[0]?.slowestUpstreamTopic).toBe('y')
  })
})
