/** Runs tasks as a worker does, on one topic in memory and a clock that never waits. */
import { type Clock, silentLogger } from '@naru/base'
import type { DataError, RawConfig, SinkRecord, TableFailure } from '@naru/connect-api'
import { configure } from '@naru/connect-api/testing'
import { type DataSchema, nullData, type Value } from '@naru/data'
import { SeededRandom } from '@naru/fakes'
import { icebergSink } from '../iceberg-sink.ts'
import { IcebergTask } from '../task/iceberg-task.ts'
import { MemoryCatalog } from './memory-catalog.ts'

export class InstantClock implements Clock {
  timeMs = 1_800_000_000_000
  now = () => this.timeMs
  monotonic = () => this.timeMs
  setImmediate = (callback: () => void) => queueMicrotask(callback)

  setTimer(delayMs: number, callback: () => void) {
    this.timeMs += Math.ceil(delayMs)
    queueMicrotask(callback)
    return { cancel() {} }
  }
}

const topic = 'events'

export class Harness {
  readonly catalog = new MemoryCatalog()
  readonly clock = new InstantClock()
  readonly random: SeededRandom
  readonly errors: DataError[] = []
  readonly dropped: string[] = []
  readonly logs: SinkRecord[][] = [[], []]
  /** The offsets of the consumer group. */
  readonly committed = [0n, 0n]
  /** If set, no error is tolerated, and tasks set tables aside. Each poll tries them again. */
  failures: TableFailure[] | undefined
  topicId = 'first'
  /** Each restore has lost all records. */
  history = 0
  readonly #config: RawConfig

  constructor(config: RawConfig = {}, seed = 1) {
    this.random = new SeededRandom(seed)
    this.#config = {
      'iceberg.catalog.uri': 'http://catalog',
      'iceberg.tables': 'db.t',
      'iceberg.tables.auto-create-enabled': 'true',
      'iceberg.control.commit.interval-ms': '0',
      ...config,
    }
  }

  produce(values: readonly Value[], partition = 0, schema: DataSchema | null = null): void {
    for (const value of values) this.send({ value: { schema, value } }, partition)
  }

  send(record: Partial<SinkRecord>, partition = 0): void {
    const log = this.logs[partition] as SinkRecord[]
    const position = { topic, originalTopic: topic, partition, offset: BigInt(log.length) }
    log.push({ ...position, key: nullData, value: nullData, ...record })
  }

  async start(partitions = [...this.logs.keys()], connectorName = 'sink') {
    const { catalog, clock, random, logs, committed, failures } = this
    const waits = new Map<string, { ends: number[]; action: () => Promise<void> }>()
    const task = await IcebergTask.start({
      config: configure(icebergSink, this.#config),
      connectorName,
      catalog,
      clock,
      random,
      logger: silentLogger,
      signal: new AbortController().signal,
      resources: new AsyncDisposableStack(),
      reportError: async (_, error) =>
        failures ? Promise.reject(error) : void this.errors.push(error),
      setAside: failures && ((failure) => void failures.push(failure)),
      reportDropped: (_, reason) => void this.dropped.push(reason),
      partitionCount: async () => logs.length,
      afterBacklog: (_, id, action) => {
        if (!waits.has(id)) waits.set(id, { ends: logs.map(({ length }) => length), action })
      },
      topicId: async () => this.topicId,
      checkOffset: async ({ offset, history = this.history }) => {
        if (offset > 0n && history < this.history) throw new Error(`Offset ${offset} was lost`)
        return this.history
      },
    })
    const assigned = partitions.map((partition) => ({ topic, partition }))
    const positions = new Map(partitions.map((each) => [each, committed[each] as bigint]))
    for (const { partition, offset } of await task.open(assigned)) positions.set(partition, offset)
    return {
      positions,
      /** Delivers at most `limit` records of each partition. */
      async poll(limit = Infinity) {
        const records = [...positions].flatMap(
          ([partition, next]) => logs[partition]?.slice(Number(next), Number(next) + limit) ?? [],
        )
        failures?.splice(0)
        await task.put(records)
        for (const { partition, offset } of records) positions.set(partition, offset + 1n)
        for (const { record, offset } of failures ?? []) positions.set(record.partition, offset)
      },
      async commitOffsets() {
        const consumed = [...positions].map(([partition, offset]) => ({ topic, partition, offset }))
        for (const { partition, offset } of await task.preCommit(consumed))
          committed[partition] = offset
        for (const [id, { ends, action }] of waits) {
          if (ends.some((end, partition) => (committed[partition] as bigint) < end)) continue
          await action()
          waits.delete(id)
        }
      },
      close: () => task.close(assigned),
    }
  }

  /** Writes values with a task of their own. */
  async write(values: readonly Value[], schema: DataSchema | null = null): Promise<void> {
    this.produce(values, 0, schema)
    const task = await this.start([0])
    await task.poll()
    await task.close()
    this.clock.timeMs += 10_000
    await task.poll(0)
  }

  async idsOf(table = 'db.t', branch = 'main'): Promise<number[]> {
    const rows = await this.catalog.rowsOf(table, branch)
    return rows.map((row) => Number(row['id'])).sort((a, b) => a - b)
  }
}
