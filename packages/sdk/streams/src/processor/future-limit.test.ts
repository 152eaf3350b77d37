import { serdes } from '@naru/client'
import { describe, expect, it } from 'vitest'
import { type Consumed, type KStream, type StreamsBuilder, stores } from '../index.ts'
import { SingleTaskBuilder, TaskHarness } from '../testing/task-harness.ts'
import { TaskSimulator } from '../testing/task-simulator.ts'
import type { TaskOptions } from './ports.ts'

type Stream = KStream<string, number>

const [minute, hour] = [60_000, 3_600_000]
const now = 100 * hour
const windows = { type: 'tumbling', sizeMs: 10, graceMs: 0 } as const
const count = (input: Stream) =>
  input.groupByKey().windowedBy(windows).count().toStream().mapValues(Number).to('out')

function start(
  define: (input: Stream, builder: StreamsBuilder) => void,
  options: Partial<TaskOptions> = {},
  consumed: Consumed<string, number> = {},
) {
  const builder = new SingleTaskBuilder()
  define(builder.stream('in', consumed), builder)
  const topology = builder.build()
  const [subtopology] = topology.plan('app', { watermarks: true }).subtopologies
  const clock = { now: () => state.now, monotonic: () => state.now, setTimer: undefined as never }
  const state = { now }
  const defaults = { subtopology: subtopology!, clock, maxFutureMs: hour, caching: false }
  const harness = new TaskHarness(topology, { ...defaults, ...options })
  const pipe = (...times: number[]) => {
    for (const time of times) harness.add('in', ['k', `${time}`, time])
    return harness.commit()
  }
  return { harness, task: harness.task, pipe, state }
}

describe('a record from the future', () => {
  it('fails beyond the limit', async () => {
    const { pipe } = start(count)
    await pipe(now + hour)
    await expect(pipe(now + hour + 1)).rejects.toThrow('at most 3600000 ms ahead of the clock')
  })

  it('is counted in its window within the limit, and closes no other', async () => {
    const { harness, task, pipe } = start(count)
    await pipe(1, now + 50 * minute, 2)
    expect([harness.values(), task.streamTime]).toEqual([['1', '1', '2'], 2])
  })

  it('advances time when the clock reaches it, if only such records have followed', async () => {
    const { task, pipe, state } = start(count)
    await pipe(now + minute, now + 2 * minute)
    state.now += minute
    await pipe(now + 3 * minute)
    expect(task.streamTime).toBe(now + minute)
    state.now += 2 * minute
    await pipe(now + minute, now + 9 * minute)
    expect(task.streamTime).toBe(now + minute)
  })

  it('is recognized in a replay by the timestamp of its record', async () => {
    const { harness, task } = start(count, {}, { timestampExtractor: ({ value }) => value })
    harness.add('in', ['k', '1', 5], ['k', `${2 * hour}`, 5], ['k', `${minute}`, 6], ['k', '2', 7])
    await harness.commit()
    expect([task.streamTime, task.metrics.lateRecords]).toEqual([2, 0])
  })

  it('is not assumed where those timestamps are unrelated', async () => {
    const { harness, task } = start(count, {}, { timestampExtractor: ({ value }) => value })
    harness.add('in', ['k', `${2 * hour}`, 0], ['k', `${9 * hour}`, 1])
    await harness.commit()
    expect(task.streamTime).toBe(9 * hour)
  })

  it('is not assumed where those timestamps never change', async () => {
    const { harness, task } = start(count, {}, { timestampExtractor: ({ value }) => value })
    harness.add('in', ['k', '1', 0], ['k', `${hour}`, 0])
    await harness.commit()
    expect(task.streamTime).toBe(hour)
  })

  it('does not hide the later updates of its aggregate from a join', async () => {
    const { harness, task, pipe, state } = start((input, builder) =>
      builder
        .stream<string, number>('asked')
        .join(input.groupByKey().count(), (_, count) => count)
        .to('out'),
    )
    await pipe(1, now + 50 * minute, 2, 9)
    harness.add('asked', ['k', '0', 5])
    await pipe()
    state.now += 5000
    task.setEndOffsets({ requestedAt: state.now, wallClockTime: state.now, endOf: () => 0n })
    await pipe()
    expect(harness.values()).toEqual(['3'])
  })

  it('closes no window after a processor that may change timestamps', async () => {
    const { harness, pipe } = start((input) =>
      count(input.processValues((context) => ({ process: (it) => context.forward(it) }))),
    )
    await pipe(1, now + 50 * minute, 2)
    expect(harness.values()).toEqual(['1', '1', '2'])
  })

  it('does not hold back the suppressed updates of its key', async () => {
    const { harness, pipe } = start((input) =>
      input.toTable().suppress({ until: 'timeLimit', timeLimitMs: 10 }).toStream().to('out'),
    )
    await pipe(now + 50 * minute, 1, 20)
    expect(harness.values()).toEqual(['20'])
  })

  it('does not expire the current entries of a window store', async () => {
    const store = stores.window<string, number>('seen', {
      keySerde: serdes.string,
      valueSerde: serdes.json<number>(),
      windowSizeMs: 10,
      retentionMs: minute,
    })
    const { task, pipe } = start((input) =>
      input.process(
        (context) => ({
          process: ({ key, value }) => context.getStore(store).put(key, value, value),
        }),
        { stores: [store] },
      ),
    )
    await pipe(now + 50 * minute, now)
    expect(task.metrics.lateRecords).toBe(0)
  })

  it('that a run without the limit has taken no longer makes the others late', async () => {
    const committed = await start(count, { maxFutureMs: Infinity }).pipe(1e13)
    const events: string[] = []
    const logger = { warn: (event: string) => void events.push(event) }
    const { harness, pipe } = start(count, { committed, logger })
    await pipe(now)
    expect([harness.values(), events[0]]).toEqual([['1'], 'streams-event-time-reset'])
  })
})

describe('a record that a filter removes', () => {
  const countFiltered = (input: Stream) => count(input.filter((_, time) => time < 1000))

  it('advances time', async () => {
    const { task, pipe } = start(countFiltered)
    await pipe(1, 50 * minute)
    expect(task.inputs).toMatchObject([{ time: 50 * minute }])
  })

  it('fails beyond the limit, and then advances no time', async () => {
    const { task, pipe } = start(countFiltered, { onError: () => 'continue' })
    await pipe(1, 1e13, 2)
    expect([task.inputs, task.metrics]).toMatchObject([[{ time: 2 }], { failedRecords: 1 }])
  })
})

it('a record from the future does not become the time of an aggregate', async () => {
  const builder = new SingleTaskBuilder()
  builder.stream('in').groupByKey().count().toStream().to('out')
  const options = { seed: 1, partitions: 1, maxFutureMs: 1000, onError: () => 'continue' as const }
  using simulator = new TaskSimulator(builder.build(), options)
  const record = { topic: 'in', key: Buffer.from('k'), value: Buffer.from('1') }
  simulator.produce([1e12, 1].map((timestamp) => ({ ...record, timestamp })))
  await simulator.run()
  expect(simulator.records('out').map(({ timestamp }) => timestamp)).toEqual([1])
})
