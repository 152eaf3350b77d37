import { describe, expect, it } from 'vitest'
import type { Consumed, StreamsBuilder } from '../index.ts'
import { SingleTaskBuilder, TaskHarness } from '../testing/task-harness.ts'
import type { EndOffsets, TaskOptions } from './ports.ts'
import { WriterInputs } from './writer-inputs.ts'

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

describe('an unordered partition', () => {
  /** Returns a function that ends a round in which the writer has committed these offsets. */
  function readerOf(streamTopics: string[], idleLagMs: { reader?: number; writer?: number } = {}) {
    const { harness, wait } = start(counting({ isUnordered: true }))
    const writers = [
      {
        applicationId: 'writer',
        inputTopics: streamTopics,
        streamTopics,
        idleWatermarkLagMs: idleLagMs.writer,
      },
    ]
    const inputs = new WriterInputs(idleLagMs.reader)
    harness.add('a', ['k', '1', 900])
    return async (...offsets: [topic: string, metadata: number | string][]) => {
      const committed = offsets.map(([topic, metadata], partition) => ({
        topic,
        partition,
        metadata: `naru1 ${metadata}`,
      }))
      const commits = new Map([['writer', committed]])
      const found = (now: number) =>
        inputs.update(writers, [commits, commits], now, { requestedAt: now, wallClockTime: now })
      return (await wait(1000, found))['a']
    }
  }

  it('waits for an input partition of its writer until that stops advancing', async () => {
    const timeAfter = readerOf(['x'])
    expect(await timeAfter(['x', 900], ['x', 100], ['x', -1])).toBe(100)
    expect(await timeAfter(['x', 900], ['x', 500], ['x', -1])).toBe(500)
    expect(await timeAfter(['x', 900], ['x', 500], ['x', -1])).toBe(900)
  })

  it('never passes a silent stream of its writer', async () => {
    const timeAfter = readerOf(['x', 'y'])
    for (let round = 0; round < 3; round++)
      expect(await timeAfter(['x', 900], ['y', 100], ['y', -1])).toBe(100)
  })

  it.each([{ reader: 1500 }, { writer: 1500 }, { reader: 1, writer: 1500 }])(
    'passes a stream of its writer that has been silent for the idle watermark lag: %j',
    async (idleLagMs) => {
      const timeAfter = readerOf(['x', 'y'], idleLagMs)
      for (const time of [100, 200, 300, 400, 400])
        expect(await timeAfter(['x', 900], ['y', time])).toBe(time)
      expect(await timeAfter(['x', 900], ['y', 400])).toBe(900)
    },
  )

  it('gives a stream of its writer the idle watermark lag to deliver a first record', async () => {
    const timeAfter = readerOf(['x', 'y'], { reader: 1500 })
    for (const time of [undefined, undefined, 900]) expect(await timeAfter(['x', 900])).toBe(time)
  })

  it('names the stream of its writer that limits its time', async () => {
    const { harness, wait } = start(counting({ isUnordered: true }))
    const topicAt = async (time: number) => {
      const slowestSource = { topic: 'y', time }
      await wait(1000, (now) => ({
        lookups: new Map([['a', { requestedAt: now, wallClockTime: now, slowestSource }]]),
      }))
      return harness.task.inputs[0]?.slowestUpstreamTopic
    }
    harness.add('a', ['k', '1', 900])
    expect([await topicAt(-1), await topicAt(100), await topicAt(950)]).toEqual([
      'y',
      'y',
      undefined,
    ])
  })

  it('never passes the records that its writer is still sorting', async () => {
    const timeAfter = readerOf(['x'])
    for (let round = 0; round < 3; round++) expect(await timeAfter(['x', '900 sorting=7'])).toBe(7)
  })

  it('never passes the results that its writer has yet to release', async () => {
    const timeAfter = readerOf(['x'])
    for (let round = 0; round < 3; round++) expect(await timeAfter(['x', '900 held=42'])).toBe(42)
  })
})
