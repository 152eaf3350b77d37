import { systemClock } from '@naru/platform'
import { KStream, type KTable } from '../dsl/fluent.ts'
import { flow } from '../dsl/graph-builder.ts'
import type { Consumed, Materialized } from '../dsl/options.ts'
import { StreamsBuilder } from '../dsl/streams-builder.ts'
import type { OutputRecord, RecordCollector, TaskOptions } from '../processor/ports.ts'
import { StreamTask } from '../processor/stream-task.ts'
import { MemoryByteStore } from '../state/byte-store.ts'
import { StateCache } from '../state/state-cache.ts'
import { StateStore } from '../state/state-store.ts'
import type { Subtopology } from '../topology/plan.ts'
import type { Topology } from '../topology/topology.ts'

type Input = readonly [key: string, value: string | null, timestamp?: number]

export interface HarnessOptions extends Partial<TaskOptions> {
  readonly maxRecordBytes?: number
  readonly cacheBytes?: number
  /** Records from which the stores are restored. */
  readonly changelog?: readonly OutputRecord[]
}

/** Does not repartition its inputs, so that one task has both a source and the state it feeds. */
export class SingleTaskBuilder extends StreamsBuilder {
  override stream<K = string, V = unknown>(
    topics: string | readonly string[],
    options?: Consumed<K, V>,
  ): KStream<K, V> {
    Object.assign(this.build(), { readsInput: () => false, markTableStore() {} })
    return new KStream({ ...super.stream(topics, options)[flow], needsRepartition: false })
  }

  override table<K = string, V = unknown>(
    topic: string,
    options: Consumed<K, V | null> & Materialized<K, V> = {},
  ): KTable<K, V> {
    const upserts = this.stream<K, V | null>(topic, {
      hasPriority: true,
      ...options,
      name: undefined,
    })
    return upserts.toTable(options as never) as KTable<K, V>
  }
}

/** The task of a topology's first sub-topology, with manual commits. */
export class TaskHarness {
  readonly task: StreamTask
  readonly sent: OutputRecord[] = []
  now = 0
  rejectionOf: RecordCollector['rejectionOf']
  readonly #offsets = new Map<string, bigint>()

  constructor(topology: Topology, options: HarnessOptions = {}) {
    const { subtopology = topology.plan('app').subtopologies[0] as Subtopology, changelog = [] } =
      options
    const cache = new StateCache(options.cacheBytes ?? 1 << 20)
    const stores = subtopology.stores.map((definition) => {
      const store = new StateStore(definition, new MemoryByteStore(), cache)
      store.restore(changelog.filter(({ topic }) => topic === definition.topic))
      return [definition.name, store] as const
    })
    this.task = new StreamTask({
      subtopology,
      partition: 3,
      stores: new Map(stores),
      collector: {
        send: (record) => this.sent.push(record),
        rejectionOf: (record) => this.rejectionOf?.(record),
        maxBytesOf: () => options.maxRecordBytes ?? Infinity,
      },
      clock: { now: () => this.now, monotonic: () => this.now, setTimer: systemClock.setTimer },
      ...options,
    })
  }

  add(topic: string, ...inputs: Input[]): void {
    let nextOffset = this.#offsets.get(topic) ?? 0n
    const records = inputs.map(([key, value, timestamp = 0]) => ({
      offset: nextOffset++,
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
      timestamp,
      headers: [],
    }))
    this.#offsets.set(topic, nextOffset)
    this.task.addRecords(topic, records, { nextOffset, isCaughtUp: true })
  }

  values(topic = 'out'): (string | null)[] {
    return this.sent
      .filter((record) => record.topic === topic)
      .map(({ value }) => value?.toString() ?? null)
  }

  /** Processes what it can, then commits. */
  async commit() {
    this.task.process()
    const offsets = await this.task.flush()
    await this.task.checkpoint(() => undefined)
    return offsets
  }
}
