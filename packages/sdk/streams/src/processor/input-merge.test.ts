// Single interleavings of upstream tasks, which watermarks.slow.test.ts cannot force.

import { describe, expect, it } from 'vitest'
import { type KStream, type LateRecord, StreamsBuilder, TopologyTestDriver } from '../index.ts'
import { type HarnessOptions, TaskHarness } from '../testing/task-harness.ts'
import type { Subtopology } from '../topology/plan.ts'
import type { InputRecord, TaskOffset } from './ports.ts'
import { blockOf, noChannel } from './row-block.ts'

const topic = 'app-moved-repartition'
const windows = { type: 'tumbling', sizeMs: 10, graceMs: 0, emit: 'onWindowClose' } as const

type Stream = KStream<string, number>

/** Two tasks that read `in`, and one task that counts their records in windows. */
class Pipeline {
  readonly log: InputRecord[] = []
  readonly upstream: TaskHarness[]
  downstream: TaskHarness
  /** The end offsets of `in`. */
  readonly ends = [0n, 0n]
  readonly #create: (id: number, options: object) => TaskHarness

  constructor(options: HarnessOptions = {}, before = (stream: Stream) => stream) {
    const builder = new StreamsBuilder()
    const moved = before(builder.stream('in')).repartition({ name: 'moved', partitions: 1 })
    moved.mapValues(Number).to('seen')
    moved.groupByKey().windowedBy(windows).count().toStream().mapValues(Number).to('out')
    const topology = builder.build()
    const partitionCountOf = (name: string) => (name === 'in' ? 2 : 1)
    this.#create = (id, { watermarks = true, ...own }: { watermarks?: boolean }) => {
      const subtopology = topology.plan('app', { watermarks }).subtopologies[id] as Subtopology
      return new TaskHarness(topology, { subtopology, partitionCountOf, ...options, ...own })
    }
    this.upstream = [0, 1].map((partition) => this.#create(0, { partition }))
    this.downstream = this.#create(1, { partition: 0 })
    this.downstream.task.addRecords(topic, [], { nextOffset: 0n, isCaughtUp: true })
  }

  get seen(): number[] {
    return this.downstream.values('seen').map(Number)
  }

  /** Has an upstream task process records whose values are their timestamps. */
  async write(partition: number, ...times: number[]): Promise<void> {
    const harness = this.upstream[partition]!
    for (const time of times) harness.add('in', ['k', `${time}`, time])
    this.ends[partition]! += BigInt(times.length)
    await harness.commit()
    for (const record of harness.sent.splice(0)) {
      this.log.push({ ...record, offset: BigInt(this.log.length) })
    }
  }

  /** Runs the downstream task until it waits. Returns the most records that it buffered. */
  async read(maxFetches = Infinity): Promise<number> {
    const { downstream, log } = this
    const { task } = downstream
    let buffered = 0
    for (let fetches = 0; fetches < maxFetches; fetches++) {
      const from = Number(task.fetchOffset(topic) ?? log.length)
      const records = log.slice(from, from + 5)
      const end = from + records.length
      task.addRecords(topic, records, { nextOffset: BigInt(end), isCaughtUp: end === log.length })
      buffered = Math.max(buffered, task.bufferedRecords(topic))
      const steps = task.process()
      if (task.needsEndOffsets) {
        const [ends, { now }] = [[...this.ends], downstream]
        task.setEndOffsets({ requestedAt: now, wallClockTime: now, endOf: (_, at) => ends[at]! })
      } else if (steps === 0 && records.length === 0) break
    }
    await downstream.commit()
    return buffered
  }

  async waitAndRead(durationMs: number): Promise<void> {
    this.downstream.now += durationMs
    await this.read()
  }

  async restart(options: { watermarks?: boolean } = {}, flushed?: TaskOffset[]): Promise<void> {
    const { sent } = this.downstream
    const committed = flushed ?? (await this.downstream.commit())
    this.downstream = this.#create(1, { partition: 0, committed, changelog: sent, ...options })
    this.downstream.sent.push(...sent)
  }

  replaceUpstream(partition: number, watermarks: boolean): void {
    this.upstream[partition] = this.#create(0, { partition, watermarks })
  }
}

const range = (from: number, count: number, step = 1) =>
  Array.from({ length: count }, (_, index) => from + index * step)

it('a drain takes no input, and passes an upstream task that has a backlog', async () => {
  const drained = new Set<string>()
  const pipeline = new Pipeline({ drainedInputs: () => drained })
  pipeline.ends[1]!++
  await pipeline.write(0, 50)
  for (let round = 0; round < 3; round++) await pipeline.waitAndRead(60_000)
  expect(pipeline.seen).toEqual([])
  drained.add('in')
  await pipeline.write(0, 60)
  await pipeline.read()
  expect(pipeline.seen).toEqual([50])
  expect(await pipeline.upstream[0]!.commit()).toMatchObject([{ topic: 'in', offset: 1n }])
})

describe('an upstream task', () => {
  it('with a backlog is never idle, even if it was before', async () => {
    const pipeline = new Pipeline()
    await pipeline.write(1)
    await pipeline.write(0, 1)
    await pipeline.read()
    await pipeline.waitAndRead(1000)
    expect(pipeline.seen).toEqual([1])
    pipeline.ends[1]!++
    await pipeline.write(0, 50)
    for (let round = 0; round < 3; round++) await pipeline.waitAndRead(60_000)
    expect(pipeline.seen).toEqual([1])
    pipeline.ends[1]!--
    await pipeline.write(1, 2, 60)
    await pipeline.read()
    expect([pipeline.seen, pipeline.downstream.values()]).toEqual([[1, 2, 50], ['2']])
  })

  it('without a backlog is idle after the timeout, and is awaited again after a lull', async () => {
    const pipeline = new Pipeline({ idleTimeoutMs: 500 })
    await pipeline.write(0, 1)
    await pipeline.read()
    expect([pipeline.seen, pipeline.downstream.task.wakeUpDelayMs]).toEqual([[], 500])
    await pipeline.waitAndRead(500)
    await pipeline.write(0, 2)
    await pipeline.waitAndRead(499)
    expect(pipeline.seen).toEqual([1, 2])
    await pipeline.write(0, 3)
    await pipeline.waitAndRead(500)
    expect(pipeline.seen).toEqual([1, 2])
  })

  it('whose filter drops everything does not hold back the others', async () => {
    const pipeline = new Pipeline({}, (stream) => stream.filter((_, value) => value < 100))
    await pipeline.write(0, 1, 20)
    for (let round = 0; round < 3; round++) {
      await pipeline.write(1, 100 + round)
      await pipeline.waitAndRead(500)
    }
    expect(pipeline.downstream.values()).toEqual(['1'])
  })

  it('whose filter drops an earlier backlog is not idle', async () => {
    const pipeline = new Pipeline({}, (stream) => stream.filter((_, value) => value % 10 === 0))
    for (const harness of [...pipeline.upstream, pipeline.downstream]) harness.now = 60_000
    await pipeline.write(0, 50)
    for (const time of [1, 2, 3, 4, 10]) {
      await pipeline.write(1, time)
      await pipeline.waitAndRead(500)
    }
    await pipeline.waitAndRead(1000)
    expect(pipeline.seen).toEqual([10, 50])
  })

  it('whose records are all from the future does not hold back the others', async () => {
    const pipeline = new Pipeline({ maxFutureMs: 3_600_000 })
    await pipeline.write(0, 1, 20)
    for (let round = 0; round < 4; round++) {
      await pipeline.write(1, 3_000_000 + round)
      await pipeline.waitAndRead(500)
    }
    expect(pipeline.seen).toEqual(expect.arrayContaining([1, 20]))
  })

  it('that is idle lets the records of the others pass, but not their time', async () => {
    const pipeline = new Pipeline()
    await pipeline.write(0, 1, 50)
    await pipeline.read()
    await pipeline.waitAndRead(60_000)
    expect([pipeline.seen, pipeline.downstream.values()]).toEqual([[1, 50], []])
    await pipeline.write(1, 2, 50)
    await pipeline.read()
    expect(pipeline.downstream.values()).toEqual(['2'])
  })

  it('whose processor changes timestamps reports the time of its output', async () => {
    const pipeline = new Pipeline({}, (stream) =>
      stream.processValues((context) => ({
        process: (record) => context.forward({ ...record, timestamp: record.timestamp - 100 }),
      })),
    )
    for (const time of [101, 105, 112]) {
      for (const partition of [0, 1]) await pipeline.write(partition, time)
      await pipeline.read()
    }
    expect(pipeline.downstream.values()).toEqual(['4'])
  })

  it.each([
    { maxRecordBytes: 0, maxRows: 30 },
    { maxRecordBytes: 3000, maxRows: 7 * 30 },
  ])('that is far ahead stays in the log, also across restarts, with %j', async (limits) => {
    const { maxRecordBytes, maxRows } = limits
    const pipeline = new Pipeline({ readAheadBytes: 5000, maxRecordBytes })
    await pipeline.write(0, ...range(0, 500, 2))
    await pipeline.write(1, ...range(1, 500, 2))
    for (let round = 0; round < 3; round++) {
      expect(await pipeline.read(0.15 * pipeline.log.length)).toBeLessThanOrEqual(maxRows)
      await pipeline.restart()
    }
    expect(await pipeline.read()).toBeLessThanOrEqual(maxRows)
    expect(pipeline.seen).toEqual(range(0, 999))
  })
})

describe('a repartition topic', () => {
  it('with a backlog from before watermarks is read in its order', async () => {
    const pipeline = new Pipeline()
    pipeline.replaceUpstream(0, false)
    await pipeline.write(0, 3, 1, 2)
    expect(pipeline.log.map(blockOf)).toMatchObject([{ channel: noChannel, length: 3 }])
    pipeline.replaceUpstream(0, true)
    await pipeline.write(0, 5, 20)
    await pipeline.write(1, 4, 20)
    await pipeline.read()
    expect([pipeline.seen, pipeline.downstream.values()]).toEqual([[3, 1, 2, 4, 5, 20, 20], ['5']])
    expect(pipeline.downstream.sent.flatMap(({ headers }) => headers)).toEqual([])
  })

  it('is read once if its task restarts within the blocks of two channels', async () => {
    const pipeline = new Pipeline()
    await pipeline.write(0, 1, 3, 5, 7)
    await pipeline.write(1, 2, 4, 6, 8)
    for (const count of [1, 2, 0, 3]) {
      const { task } = pipeline.downstream
      const from = Number(task.fetchOffset(topic))
      const progress = { nextOffset: BigInt(pipeline.log.length), isCaughtUp: true }
      if (count > 0) task.addRecords(topic, pipeline.log.slice(from), progress)
      while (task.metrics.processedRecords < count) task.process(1)
      await pipeline.restart({}, await task.flush())
    }
    expect(pipeline.seen).toEqual([1, 2, 3, 4, 5, 6])
    await pipeline.read()
    await pipeline.waitAndRead(1000)
    expect(pipeline.seen).toEqual([1, 2, 3, 4, 5, 6, 7, 8])
  })

  it('is read from the row of a block that has failed', async () => {
    const pipeline = new Pipeline({ idleTimeoutMs: 0 })
    await pipeline.write(0, 1, 2, 3)
    await pipeline.write(1, 4)
    const { downstream, log } = pipeline
    downstream.rejectionOf = ({ value }) => (`${value}` === '2' ? 'rejected' : undefined)
    downstream.task.addRecords(topic, log, { nextOffset: BigInt(log.length), isCaughtUp: true })
    expect(() => downstream.task.process()).toThrow('rejected')
    await pipeline.restart({}, await downstream.task.flush())
    expect(pipeline.seen).toEqual([1])
    await pipeline.read()
    expect(pipeline.seen.slice(0, 3)).toEqual([1, 2, 3])
  })

  it('is read once if watermarks are disabled in the middle of a merge', async () => {
    const pipeline = new Pipeline()
    await pipeline.write(0, 1, 4, 5)
    await pipeline.write(1, 2, 3)
    await pipeline.read()
    await pipeline.restart({ watermarks: false })
    pipeline.replaceUpstream(0, false)
    await pipeline.write(0, 6)
    await pipeline.read()
    expect(pipeline.seen).toEqual([1, 2, 3, 4, 5, 6])
  })

  it('is rejected if the offsets of its upstream tasks cannot be committed', () => {
    const create = (count: number) => new Pipeline({ partitionCountOf: () => count })
    expect(() => create(496)).not.toThrow()
    expect(() => create(497)).toThrow('at most 496 upstream tasks, got 497')
  })
})

it('a late record is counted for each window, and reported once', async () => {
  const builder = new StreamsBuilder()
  const hopping = { type: 'hopping', sizeMs: 10, graceMs: 0, advanceMs: 5 } as const
  builder.stream('in').groupByKey().windowedBy(hopping).count({ store: 'counts' })
  const reports: LateRecord[] = []
  const options = { lateRecordTopic: 'late', onLateRecord: reports.push.bind(reports) }
  using driver = new TopologyTestDriver(builder.build(), options)
  await driver.input('in').pipe(...[50, 7].map((value) => ({ key: 'k', value, timestamp: value })))
  expect(driver.metrics.lateRecords).toBe(2)
  expect(reports).toEqual([
    { topic: 'in', partition: 0, offset: 1n, operator: 'counts', timestamp: 7 },
  ])
  const header = { key: '__streams.late.timestamp', value: Buffer.from('7') }
  expect(await driver.output('late').read()).toMatchObject([
    { key: 'k', value: 7, headers: expect.arrayContaining([header]) },
  ])
  expect(() => driver.output('lat')).toThrow('Unknown output topic lat')
})
