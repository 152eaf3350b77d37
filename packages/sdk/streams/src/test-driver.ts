import { SerialQueue } from '@naru/async'
import { type Serde, serdes } from '@naru/client'
import { systemClock } from '@naru/platform'
import { checkInteger, TopologyError } from './errors.ts'
import type { OutputRecord, ProcessingOptions, TaskMetrics } from './processor/ports.ts'
import { blockOf, rowsOf } from './processor/row-block.ts'
import { StreamTask } from './processor/stream-task.ts'
import { MemoryByteStore } from './state/byte-store.ts'
import { StateCache } from './state/state-cache.ts'
import { StateStore } from './state/state-store.ts'
import { StoreView } from './state/store-view.ts'
import type { TopologyPlan } from './topology/plan.ts'
import type { StreamRecord } from './topology/processor-api.ts'
import type { Topology } from './topology/topology.ts'

/** The options of a `TopologyTestDriver`. */
export interface TestDriverOptions extends ProcessingOptions {
  /** Default: `test`. */
  readonly applicationId?: string
  /** Epoch milliseconds. Default: 0. */
  readonly initialWallClockTime?: number
}

/** Default: string keys and JSON values. */
export interface TestSerdes<K, V> {
  readonly keySerde?: Serde<K>
  readonly valueSerde?: Serde<V>
}

/** An input record of a test. An omitted key is null. */
export interface TestRecord<K, V> {
  readonly key?: K | null
  readonly value: V | null
  /** Default: the driver's wall-clock time. */
  readonly timestamp?: number
  readonly headers?: StreamRecord['headers']
}

/** Writes records to a topic that the tested topology reads. */
export interface TestInputTopic<K, V> {
  /**
   * Processes and commits each record in turn, with everything that it causes, so caching hides no
   * update between records. Rejects if a record fails, and then so does every later call.
   */
  pipe(...records: TestRecord<K, V>[]): Promise<void>
}

/** Reads the records that the tested topology has written to a topic. */
export interface TestOutputTopic<K, V> {
  /**
   * Removes and returns the records written so far, in order. Null keys and values bypass the
   * serdes.
   */
  read(): Promise<StreamRecord<K | null, V | null>[]>
}

const cacheBytes = 16 << 20

/**
 * Runs a topology in memory, with one partition per topic and a manual wall clock. Records are
 * processed as they are piped, so time is the stream time of Kafka Streams, without watermarks.
 *
 * @example
 * ```ts
 * import { StreamsBuilder, TopologyTestDriver } from '@naru/streams'
 *
 * const builder = new StreamsBuilder()
 * builder.stream<string, number>('numbers').mapValues((n) => n * 2).to('doubled')
 * using driver = new TopologyTestDriver(builder.build())
 * await driver.input('numbers').pipe({ key: 'a', value: 21 })
 * const [record] = await driver.output('doubled').read()
 * console.log(record?.value) // 42
 * ```
 */
export class TopologyTestDriver implements Disposable {
  readonly #plan: TopologyPlan
  readonly #outputTopics: readonly string[] | undefined
  readonly #stores = new Map<string, StateStore>()
  readonly #tasks: StreamTask[]
  readonly #unread = new Map<string, OutputRecord[]>()
  readonly #undelivered: OutputRecord[] = []
  readonly #offsets = new Map<string, bigint>()
  #now: number
  #ready = Promise.withResolvers<void>()
  readonly #actions = new SerialQueue({ stopsOnFailure: true })

  /**
   * Creates the tasks and their stores, which start empty.
   *
   * @throws TopologyError if the topology is invalid.
   */
  constructor(topology: Topology, options: TestDriverOptions = {}) {
    this.#plan = topology.plan(options.applicationId ?? 'test')
    this.#outputTopics = outputTopicsOf(this.#plan, options)
    this.#now = options.initialWallClockTime ?? 0
    const { subtopologies, globalStores } = this.#plan
    const cache = new StateCache(cacheBytes)
    for (const store of [...globalStores, ...subtopologies.flatMap(({ stores }) => stores)]) {
      this.#stores.set(store.name, new StateStore(store, new MemoryByteStore(), cache))
    }
    this.#tasks = subtopologies.map(
      (subtopology) =>
        new StreamTask({
          ...options,
          subtopology,
          partition: 0,
          stores: this.#stores,
          // Each row gets a block of its own, and so a commit of its own.
          collector: { send: (record) => this.#collect(record), maxBytesOf: () => 0 },
          clock: {
            now: () => this.#now,
            monotonic: () => this.#now,
            setTimer: systemClock.setTimer,
          },
          maxTaskIdleMs: -1,
          onReady: () => this.#ready.resolve(),
        }),
    )
  }

  /** The totals of all tasks. */
  get metrics(): TaskMetrics {
    const sum = (name: keyof TaskMetrics) =>
      this.#tasks.reduce((total, task) => total + task.metrics[name], 0)
    return {
      processedRecords: sum('processedRecords'),
      lateRecords: sum('lateRecords'),
      droppedRecords: sum('droppedRecords'),
      failedRecords: sum('failedRecords'),
    }
  }

  /**
   * Returns a handle that writes to an input topic. Null keys and values bypass the serdes.
   *
   * @throws TopologyError if the topology does not read the topic.
   */
  input<K = string, V = unknown>(
    topic: string,
    options: TestSerdes<K, V> = {},
  ): TestInputTopic<K, V> {
    const isGlobal = this.#plan.globalStores.some((store) => store.topic === topic)
    if (!isGlobal && this.#readerOf(topic) === undefined) {
      throw new TopologyError(`The topology does not read ${topic}`)
    }
    const { keySerde, valueSerde } = withDefaults(options)
    const deliver = async ({ key = null, value, timestamp, headers = [] }: TestRecord<K, V>) =>
      this.#deliver({
        topic,
        partition: 0,
        key: key === null ? null : await keySerde.serialize(key, { topic, isKey: true, headers }),
        value:
          value === null
            ? null
            : await valueSerde.serialize(value, { topic, isKey: false, headers }),
        timestamp: timestamp ?? this.#now,
        headers,
      })
    return {
      pipe: async (...records) => {
        await Promise.all(records.map((record) => this.#run(() => deliver(record))))
      },
    }
  }

  /**
   * Reads a sink, repartition, changelog, dead-letter or late-record topic. Internal topics have
   * the prefix `<applicationId>-`.
   *
   * @throws TopologyError if the topology cannot write the topic. If a sink chooses its topic for
   *   each record, any name is accepted.
   */
  output<K = string, V = unknown>(
    topic: string,
    options: TestSerdes<K, V> = {},
  ): TestOutputTopic<K, V> {
    const known = this.#outputTopics
    if (known !== undefined && !known.includes(topic)) {
      throw new TopologyError(`Unknown output topic ${topic}, expected one of: ${known.join(', ')}`)
    }
    const { keySerde, valueSerde } = withDefaults(options)
    const decode = async ({ key, value, timestamp, headers }: OutputRecord) => ({
      key: key && (await keySerde.deserialize(key, { topic, isKey: true, headers })),
      value: value && (await valueSerde.deserialize(value, { topic, isKey: false, headers })),
      timestamp,
      headers,
    })
    return { read: () => Array.fromAsync(this.#unread.get(topic)?.splice(0) ?? [], decode) }
  }

  /**
   * Returns a live, read-only view of a store.
   *
   * @throws TopologyError if the topology has no such store.
   */
  store<K = string, V = unknown>(name: string): StoreView<K, V> {
    const store = this.#stores.get(name)
    if (store !== undefined) return new StoreView(store)
    throw new TopologyError(
      `Unknown store ${name}, expected one of: ${[...this.#stores.keys()].join(', ')}`,
    )
  }

  /**
   * Moves the wall clock, after earlier `pipe` calls, and runs the punctuators that become due.
   *
   * @throws TopologyError unless `durationMs` is an integer >= 0.
   */
  advanceWallClockTime(durationMs: number): Promise<void> {
    checkInteger('durationMs', durationMs, 0)
    return this.#run(async () => {
      this.#now += durationMs
      for (const task of this.#tasks) await this.#settle(task)
    })
  }

  /** Closes the processors and the stores. */
  close(): void {
    for (const task of this.#tasks) task.close()
    for (const store of this.#stores.values()) store.close()
  }

  /** Calls `close`. */
  [Symbol.dispose](): void {
    this.close()
  }

  /** Runs actions in call order. After a failure the tasks have stopped, so all later ones fail. */
  #run(action: () => Promise<void>): Promise<void> {
    return this.#actions.run(async () => {
      await action()
      for (const record of this.#undelivered) await this.#deliver(record)
      this.#undelivered.length = 0
    })
  }

  #collect(record: OutputRecord): void {
    const unread = this.#unread.get(record.topic) ?? []
    this.#unread.set(record.topic, unread)
    const isInternal = this.#plan.repartitionTopics.has(record.topic)
    const block = isInternal ? blockOf({ ...record, offset: 0n }) : undefined
    unread.push(...(block ? rowsOf(block).map((row) => ({ ...record, ...row })) : [record]))
    this.#undelivered.push(record)
  }

  async #deliver(record: OutputRecord): Promise<void> {
    const { topic } = record
    for (const { name } of this.#plan.globalStores.filter((store) => store.topic === topic)) {
      const store = this.#stores.get(name) as StateStore
      store.restore([record])
      await store.checkpoint()
    }
    const task = this.#readerOf(topic)
    if (task === undefined) return
    const offset = this.#offsets.get(topic) ?? 0n
    this.#offsets.set(topic, offset + 1n)
    task.addRecords(topic, [{ ...record, offset }], { nextOffset: offset + 1n, isCaughtUp: true })
    while (task.bufferedRecords(topic) > 0) {
      this.#ready = Promise.withResolvers()
      await this.#settle(task)
      if (task.bufferedRecords(topic) > 0) await this.#ready.promise
    }
  }

  async #settle(task: StreamTask): Promise<void> {
    while (task.process() > 0 || task.hasUncommittedWork) {
      await task.flush()
      await task.checkpoint(() => undefined)
    }
  }

  #readerOf(topic: string): StreamTask | undefined {
    return this.#tasks[
      this.#plan.subtopologies.findIndex(({ sourceTopics }) => sourceTopics.includes(topic))
    ]
  }
}

/** Undefined if a sink chooses its topics while it runs. */
function outputTopicsOf({ subtopologies }: TopologyPlan, options: ProcessingOptions) {
  const nodes = subtopologies.flatMap(({ nodes }) => nodes)
  if (nodes.some((node) => node.kind === 'sink' && typeof node.topic !== 'string')) return undefined
  return subtopologies
    .flatMap(({ sinkTopics, stores }) => [...sinkTopics, ...stores.map(({ topic }) => topic)])
    .concat(options.deadLetterTopic ?? [], options.lateRecordTopic ?? [])
}

function withDefaults<K, V>(options: TestSerdes<K, V>): Required<TestSerdes<K, V>> {
  const { keySerde = serdes.string as Serde<unknown> as Serde<K>, valueSerde = serdes.json<V>() } =
    options
  return { keySerde, valueSerde }
}
