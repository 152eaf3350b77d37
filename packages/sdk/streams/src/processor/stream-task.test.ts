import { setImmediate as tick } from 'node:timers/promises'
import { type Serde, serdes } from '@naru/client'
import { describe, expect, it } from 'vitest'
import { type KStream, type StreamsBuilder, stores, TopologyTestDriver } from '../index.ts'
import { SingleTaskBuilder, TaskHarness } from '../testing/task-harness.ts'

function topologyOf(define: (stream: KStream<string, number>, builder: StreamsBuilder) => void) {
  const builder = new SingleTaskBuilder()
  define(builder.stream('in'), builder)
  return builder.build()
}

const sum = (a: number, b: number) => a + b
const sums = () => topologyOf((stream) => stream.groupByKey().reduce(sum).toStream().to('out'))

function rejectThirteen(_key: unknown, value: number | null): void {
  if (value === 13) throw new Error('unlucky')
}

describe('input', () => {
  const merged = () => topologyOf((stream, builder) => stream.merge(builder.stream('b')).to('out'))

  it('is processed in timestamp order, waiting for a lagging partition', () => {
    const harness = new TaskHarness(merged())
    harness.add('in', ['k', '1', 10], ['k', '3', 30])
    expect(harness.task.process()).toBe(0)
    harness.add('b', ['k', '2', 20], ['k', '4', 40])
    harness.task.process()
    expect(harness.values()).toEqual(['1', '2', '3', '4'])
  })

  it('idles for maxTaskIdleMs on a caught-up partition', () => {
    const harness = new TaskHarness(merged(), { maxTaskIdleMs: 50 })
    harness.add('in', ['k', '1'])
    harness.add('b')
    expect([harness.task.process(), harness.task.wakeUpDelayMs]).toEqual([0, 50])
    harness.now = 50
    expect(harness.task.process()).toBe(1)
  })

  it('updates a table before a stream record with the same timestamp', () => {
    const harness = new TaskHarness(
      topologyOf((stream, builder) =>
        stream.join(builder.table<string, number>('b'), sum).to('out'),
      ),
    )
    harness.add('in', ['k', '1', 5])
    harness.add('b', ['k', '2', 5])
    harness.task.process()
    expect(harness.values()).toEqual(['3'])
  })

  it('commits the first unprocessed offset, then the position past markers', async () => {
    const harness = new TaskHarness(sums())
    harness.add('in', ['k', '1'], ['k', '2'])
    harness.task.addRecords('in', [], { nextOffset: 7n, isCaughtUp: true })
    harness.task.process(1)
    expect(await harness.task.flush()).toMatchObject([{ topic: 'in', partition: 3, offset: 1n }])
    expect(harness.task.process()).toBe(0)
    await harness.task.checkpoint(() => 1n)
    expect(await harness.commit()).toMatchObject([{ offset: 7n }])
  })
})

describe('commits', () => {
  it('emit and log the last update of each key', async () => {
    const harness = new TaskHarness(sums())
    harness.add('in', ['a', '1'], ['b', '5'], ['a', '2'])
    await harness.commit()
    expect(harness.values()).toEqual(['5', '3'])
    expect(harness.values('app-reduce-1-changelog')).toEqual(['3', '5'])
  })

  it('are requested when the cache is full, which stops input', async () => {
    const harness = new TaskHarness(sums(), { cacheBytes: 4096 })
    for (let key = 0; key < 100; key++) harness.add('in', [`k${key}`, '1'])
    expect(harness.task.process()).toBeLessThan(20)
    expect(harness.task.isCommitRequested).toBe(true)
    while (harness.task.bufferedRecords('in') > 0) await harness.commit()
    expect(harness.values()).toHaveLength(100)
  })

  it('keep a window closed after the task moves', async () => {
    const windows = { type: 'tumbling', sizeMs: 10, graceMs: 0, emit: 'onWindowClose' } as const
    const topology = topologyOf((stream) =>
      stream.groupByKey().windowedBy(windows).reduce(sum).toStream().to('out'),
    )
    const first = new TaskHarness(topology)
    first.add('in', ['k', '1', 5], ['k', '2', 15])
    const committed = await first.commit()
    const second = new TaskHarness(topology, { committed, changelog: first.sent })
    second.add('in', ['k', '4', 6], ['k', '8', 16], ['k', '0', 500_000])
    await second.commit()
    expect([first.values(), second.values()]).toEqual([['1'], ['10']])
    expect(second.task.metrics.lateRecords).toBe(1)
  })
})

it('emits the final result of a session that arrives just before it closes', async () => {
  const windows = { type: 'session', gapMs: 5, graceMs: 0, emit: 'onWindowClose' } as const
  const harness = new TaskHarness(
    topologyOf((stream) =>
      stream.groupByKey().windowedBy(windows).reduce(sum).toStream().to('out'),
    ),
  )
  harness.add('in', ['a', '1', 20], ['b', '2', 15], ['c', '0', 100])
  await harness.commit()
  expect(harness.values()).toEqual(['2', '1'])
})

describe('a failed record', () => {
  const failing = () =>
    topologyOf((stream) => {
      stream.to('copy')
      stream.groupByKey().reduce(sum).toStream().to('out')
      stream.foreach(rejectThirteen)
    })

  it.each([
    ['{', 'Failed to deserialize in-3 at offset 1'],
    ['13', 'Failed to process in-3 at offset 1: unlucky'],
  ])('stops the task with its position: %s', (value, message) => {
    const harness = new TaskHarness(failing())
    harness.add('in', ['k', '1'], ['k', value])
    expect(() => harness.task.process()).toThrow(message)
  })

  it('goes to the dead-letter topic and leaves no state or output', async () => {
    const harness = new TaskHarness(failing(), { deadLetterTopic: 'dead' })
    harness.add(
      'in',
      ['k', '1'],
      ['k', '13'],
      ['new', '13'],
      ['k', '{'],
      ['k', '9', -1],
      ['k', '2'],
    )
    await harness.commit()
    expect(harness.values('dead')).toEqual(['13', '13', '{', '9'])
    expect(harness.values('copy')).toEqual(['1', '2'])
    expect([harness.values(), harness.values('app-reduce-1-changelog')]).toEqual([['3'], ['3']])
    expect(harness.sent[1]?.headers).toContainEqual({
      key: '__streams.errors.offset',
      value: Buffer.from('1'),
    })
  })

  it('does not block the other results of a suppression buffer', async () => {
    const topology = topologyOf((stream) =>
      stream
        .toTable({ caching: false })
        .suppress({ until: 'timeLimit', timeLimitMs: 5 })
        .toStream()
        .peek(rejectThirteen)
        .to('out'),
    )
    const harness = new TaskHarness(topology, { deadLetterTopic: 'dead' })
    harness.add('in', ['a', '13'], ['b', '1'], ['c', '2', 10], ['d', '3', 20])
    await harness.commit()
    expect([harness.values('dead'), harness.values()]).toEqual([['13'], ['1', '2']])
  })

  it('follows the decision of onError', () => {
    const harness = new TaskHarness(failing(), {
      onError: ({ stage }) => (stage === 'deserialize' ? 'continue' : 'fail'),
    })
    harness.add('in', ['k', '{'], ['k', '13'])
    expect(() => harness.task.process()).toThrow('offset 1')
    expect(harness.task.metrics.failedRecords).toBe(1)
  })

  it.each<(stream: KStream<string, number>) => void>([
    (stream) => stream.mapValues(async () => 1),
    (stream) => stream.split({ none: (async () => false) as never }),
  ])('results from an async callback outside mapAsync: %s', (define) => {
    const harness = new TaskHarness(topologyOf(define))
    harness.add('in', ['k', '1'])
    expect(() => harness.task.process()).toThrow('Use mapAsync')
  })
})

describe('asynchronous serdes', () => {
  /** A serde that misses its cache once per topic and distinct payload. */
  function coldSerde(): Serde<unknown> {
    const known = new Set<string>()
    const once = <T>(id: string, result: T) =>
      known.has(id)
        ? result
        : tick()
            .then(() => known.add(id))
            .then(() => result)
    const json = serdes.json()
    return {
      serialize: (value, { topic }) => once(`>${topic}${value}`, json.serialize(value)),
      deserialize: (data, { topic }) => once(`<${topic}${data}`, json.deserialize(data)),
    }
  }

  async function outputWith(serde: Serde<unknown>) {
    const builder = new SingleTaskBuilder({ defaultKeySerde: serde, defaultValueSerde: serde })
    const stream = builder.stream<number, number>('in')
    const totals = stream.groupByKey().reduce(sum)
    totals
      .groupBy((_, total) => [total % 2, total])
      .count()
      .toStream()
      .to('out')
    totals
      .join(builder.table<number, number>('in'), sum, { foreignKey: (total) => total % 3 })
      .toStream()
      .to('out')
    stream
      .groupByKey()
      .windowedBy({ type: 'session', gapMs: 7, graceMs: 0 })
      .reduce(sum)
      .suppress({ until: 'windowCloses' })
      .toStream()
      .to('out')
    stream
      .outerJoin(
        stream.selectKey((_, value) => value % 5),
        (a, b) => `${a} ${b}`,
        { window: { withinMs: 3, graceMs: 0 } },
      )
      .to('out')
    using driver = new TopologyTestDriver(builder.build())
    for (let value = 0; value < 30; value++) {
      await driver
        .input('in', { keySerde: serdes.json() })
        .pipe({ key: (value * value) % 7, value, timestamp: value * 2 })
    }
    return [await driver.output('out', { valueSerde: serdes.string }).read(), driver.metrics]
  }

  it('give the same output at sources, sinks and stores', async () => {
    expect(await outputWith(coldSerde())).toEqual(await outputWith(serdes.json()))
  })

  it('fail the record when they reject', async () => {
    const valueSerde = {
      ...serdes.json<number>(),
      serialize: () => Promise.reject(new Error('no schema')),
    }
    const harness = new TaskHarness(topologyOf((stream) => stream.to('out', { valueSerde })))
    harness.add('in', ['k', '1'])
    await expect(harness.commit()).rejects.toThrow(
      'Failed to serialize in-3 at offset 0: no schema',
    )
  })

  it('stop the task if a store never gets a synchronous result', async () => {
    const valueSerde = { ...serdes.json<number>(), serialize: async () => Buffer.from('1') }
    const harness = new TaskHarness(
      topologyOf((stream) => stream.groupByKey().reduce(sum, { valueSerde })),
    )
    harness.add('in', ['k', '1'])
    await expect(harness.commit()).rejects.toThrow('only on a cache miss')
  })
})

describe('flush', () => {
  it('waits whenever the collector is full', async () => {
    const drained: number[] = []
    let count = 0
    const collector = {
      send: () => count++,
      get isFull() {
        return count >= 2
      },
      async drain() {
        await tick()
        drained.push(count)
        count = 0
      },
    }
    const harness = new TaskHarness(sums(), { collector })
    for (const key of 'abcd') harness.add('in', [key, '1'])
    await harness.commit()
    expect(drained).toEqual([2, 2, 2, 2])
  })

  it('fits the stream times of the largest sub-topology into offset metadata', async () => {
    const windows = (count: number) =>
      topologyOf((stream) => {
        const windowed = stream.groupByKey().windowedBy({ type: 'tumbling', sizeMs: 1, graceMs: 0 })
        for (let index = 0; index < count; index++)
          windowed.count({ store: `${index}`.padEnd(200, 'x') })
      })
    const harness = new TaskHarness(windows(150))
    harness.add('in', ['k', '1', 2 ** 52])
    expect((await harness.commit())[0]?.metadata.length).toBeLessThanOrEqual(4096)
    expect(() => new TaskHarness(windows(151))).toThrow('at most 150 windowed operators')
  })
})

describe('mapAsync', () => {
  function setUp() {
    const calls = new Map<number, PromiseWithResolvers<number> & { signal: AbortSignal }>()
    const call = (value: number, _key: string, signal: AbortSignal) => {
      const result = Promise.withResolvers<number>()
      calls.set(value, { ...result, signal })
      return result.promise
    }
    const topology = topologyOf((stream) => stream.mapAsync(call, { concurrency: 2 }).to('out'))
    return { calls, harness: new TaskHarness(topology, { deadLetterTopic: 'dead' }) }
  }

  it('bounds concurrency, serializes a key, and commits only finished records', async () => {
    const { calls, harness } = setUp()
    harness.add('in', ['a', '1'], ['a', '2'], ['b', '3'], ['c', '4'])
    const commit = harness.commit()
    expect([...calls.keys()]).toEqual([1, 3])
    calls.get(3)!.resolve(30)
    await tick()
    expect([[...calls.keys()], harness.values()]).toEqual([[1, 3, 4], []])
    calls.get(1)!.resolve(10)
    calls.get(4)!.resolve(40)
    expect(await Promise.race([commit, tick('pending')])).toBe('pending')
    calls.get(2)!.reject(new Error('unavailable'))
    expect(await commit).toMatchObject([{ offset: 4n }])
    expect([harness.values(), harness.values('dead')]).toEqual([['10', '30', '40'], ['2']])
  })

  it('pauses input behind a slow call, and aborts it on close', async () => {
    const { calls, harness } = setUp()
    for (let value = 0; value < 20; value++) harness.add('in', ['k', `${value}`])
    const commit = harness.commit()
    expect(harness.task.bufferedRecords('in')).toBe(12)
    harness.task.close()
    await expect(commit).rejects.toThrow('closed')
    expect(calls.get(0)?.signal.aborted).toBe(true)
  })

  it('fails a call at its timeout, even if it ignores its signal', async () => {
    const signals: AbortSignal[] = []
    const hang = (_value: number, _key: string, signal: AbortSignal) =>
      new Promise(() => signals.push(signal))
    const harness = new TaskHarness(topologyOf((stream) => stream.mapAsync(hang, { timeoutMs: 1 })))
    harness.add('in', ['k', '1'])
    await expect(harness.commit()).rejects.toThrow(/in-3 at offset 0: .* timed out after 1 ms/)
    expect(signals[0]?.aborted).toBe(true)
  })

  it('requests no wake-up for a punctuator that cannot run yet', () => {
    const topology = topologyOf((stream) =>
      stream
        .mapAsync(() => new Promise(() => {}), { concurrency: 1 })
        .process((context) => {
          context.schedule({ type: 'wallClock', intervalMs: 10 }, () => {})
          return { process() {} }
        }),
    )
    const harness = new TaskHarness(topology)
    expect(harness.task.wakeUpDelayMs).toBe(10)
    for (let count = 0; count < 4; count++) harness.add('in', ['k', '1'])
    harness.task.process()
    expect(harness.task.wakeUpDelayMs).toBe(Infinity)
  })

  it('can be chained around cached tables', async () => {
    const double = (value: number | null) => tick(2 * value!)
    const options = { concurrency: 1 }
    const harness = new TaskHarness(
      topologyOf((stream) =>
        stream
          .flatMapValues((value) => Array<number>(10).fill(value))
          .mapAsync(double, options)
          .mapAsync(double, options)
          .groupByKey()
          .reduce(sum)
          .toStream()
          .mapAsync(double)
          .to('out'),
      ),
    )
    harness.add('in', ['k', '1'])
    await harness.commit()
    expect(harness.values()).toEqual(['80'])
  })
})

describe('Processor API', () => {
  it('runs wall-clock punctuators, skipping missed intervals, until cancelled', async () => {
    const times: number[] = []
    const topology = topologyOf((stream) =>
      stream.process((context) => {
        const schedule = context.schedule({ type: 'wallClock', intervalMs: 10 }, (now) => {
          if (times.push(now) === 3) schedule.cancel()
        })
        return { process() {} }
      }),
    )
    using driver = new TopologyTestDriver(topology)
    for (const stepMs of [9, 1, 35, 4, 1, 100]) await driver.advanceWallClockTime(stepMs)
    expect(times).toEqual([10, 45, 50])
  })

  it('rejects a store that is not connected', () => {
    const store = stores.keyValue('s', { keySerde: serdes.string, valueSerde: serdes.string })
    const topology = topologyOf((stream) =>
      stream.process((context) => ({ process: context.getStore(store).all })),
    )
    expect(() => new TaskHarness(topology)).toThrow(
      'Store s is not connected to processor process-1',
    )
  })
})

describe('closed windows', () => {
  const countsOf = (stream: KStream<string, number>) =>
    stream
      .groupByKey()
      .windowedBy({ type: 'tumbling', sizeMs: 10, graceMs: 0 })
      .count({ store: 'counts' })
  const suppressed = topologyOf((stream) =>
    countsOf(stream).suppress({ until: 'windowCloses', name: 'buffer' }).toStream().to('out'),
  )

  it('are acknowledged before the changelogs, which are sent downstream first', async () => {
    const events: string[] = []
    const harness = new TaskHarness(suppressed, {
      collector: {
        send: ({ topic }) => void (events.at(-1) === topic || events.push(topic)),
        barrier: async () => void events.push('barrier'),
      },
    })
    harness.add('in', ['k', '1', 0], ['k', '1', 10])
    await harness.commit()
    expect(events.join(' ')).toBe('out barrier app-buffer-changelog barrier app-counts-changelog')
  })

  it('keep their results when the changelog was written but the offsets were not', async () => {
    const topology = topologyOf((stream) => countsOf(stream).toStream().mapValues(Number).to('out'))
    const crashed = new TaskHarness(topology)
    const replayed = [
      ['k', '1', 2],
      ['k', '1', 10],
    ] as const
    crashed.add('in', ['k', '1', 0], ['k', '1', 1])
    const committed = await crashed.commit()
    crashed.add('in', ...replayed)
    await crashed.commit()
    expect(crashed.values()).toEqual(['2', '3', '1'])
    const resumed = new TaskHarness(topology, { committed, changelog: crashed.sent })
    resumed.add('in', ...replayed)
    await resumed.commit()
    expect(resumed.values()).toEqual(['2'])
  })

  it('leave a large suppression buffer over several commits, even across a restart', async () => {
    const cacheBytes = 1 << 18
    const first = new TaskHarness(suppressed, { cacheBytes })
    for (let key = 0; key < 2500; key++) first.add('in', [`${key}`, '1'])
    first.add('in', ['k', '1', 10])
    let committed = await first.commit()
    while (first.task.bufferedRecords('in') > 0) committed = await first.commit()
    expect(first.values()).toHaveLength(1000)
    const second = new TaskHarness(suppressed, { cacheBytes, committed, changelog: first.sent })
    for (let round = 0; round < 4; round++) await second.commit()
    const results = [...first.sent, ...second.sent].filter(({ topic }) => topic === 'out')
    expect(results).toHaveLength(2500)
    expect(new Set(results.map(({ key }) => String(key))).size).toBe(2500)
  })
})
