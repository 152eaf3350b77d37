/**
 * Source offsets in Kafka's format: the key `[connector, partition]` and the offset, as JSON. The
 * topic also has each task's marks, by which it detects a restore of the cluster
 * (tasks/source-marks.ts).
 */
import type { Producer, ProducerRecord } from '@naru/client'
import { decodeMarks, encodeMarks, type Mark } from '@naru/client/internal'
import type { SourceOffset, SourcePosition } from '@naru/connect-api'
import { parsePositions, stringifyPositions } from '@naru/connect-api/internal'
import { CompactedTopic, type StoreRecord } from '@naru/service-kit'
import type { WorkerContext } from '../config/worker-keys.ts'

/**
 * Marks are stored as the offsets of a connector with this prefix, whose source partitions are
 * `{task, topic}`, so that other workers ignore them. No connector has such a name.
 */
const marksPrefix = '\u0001marks/'

interface StoredOffset extends SourceOffset {
  /**
   * The key as it was read. Java workers order a partition's fields differently, and an update must
   * reuse the exact text, or compaction would keep both records.
   */
  readonly key: string
}

interface OffsetTopic {
  readonly topic: CompactedTopic
  /** By connector, then by the canonical text of the partition. */
  readonly offsets: Map<string, Map<string, StoredOffset>>
}

/** The worker's offsets topic, and those of individual connectors. */
export class OffsetStore {
  readonly #context: WorkerContext
  readonly #producer: Producer
  readonly #topics = new Map<string, Promise<OffsetTopic>>()
  readonly #readers = new AsyncDisposableStack()

  private constructor(context: WorkerContext) {
    this.#context = context
    this.#producer = context.client.producer({ tracing: false })
    context.resources.use(this.#readers)
  }

  static async open(context: WorkerContext): Promise<OffsetStore> {
    const store = new OffsetStore(context)
    await store.#topic(context.config['offset.storage.topic'])
    return store
  }

  /** @param ownTopic The connector's `offsets.storage.topic`, or empty. */
  async of(connector: string, ownTopic: string): Promise<ConnectorOffsets> {
    const shared = this.#context.config['offset.storage.topic']
    const names = new Set([ownTopic || shared, shared])
    const topics = await Promise.all([...names].map((name) => this.#topic(name)))
    return new ConnectorOffsets(connector, topics, this.#producer)
  }

  #topic(name: string): Promise<OffsetTopic> {
    const topic = this.#topics.get(name) ?? this.#load(name)
    this.#topics.set(name, topic)
    return topic
  }

  async #load(name: string): Promise<OffsetTopic> {
    const { config } = this.#context
    const offsets: OffsetTopic['offsets'] = new Map()
    try {
      const topic = await CompactedTopic.open(this.#context, {
        name,
        partitions: config['offset.storage.partitions'],
        replicationFactor: config['offset.storage.replication.factor'],
        apply: (record) => applyOffset(offsets, record),
      })
      return { topic: this.#readers.use(topic), offsets }
    } catch (error) {
      this.#topics.delete(name)
      throw error
    }
  }
}

export function applyOffset(offsets: OffsetTopic['offsets'], { key, value }: StoreRecord): void {
  const [connector, partition] = parsePositions(key) as [string, SourcePosition]
  const offset = parsePositions(value ?? 'null') as SourcePosition | null
  const partitions = offsets.get(connector) ?? new Map<string, StoredOffset>()
  offsets.set(connector, partitions)
  if (offset === null) partitions.delete(stringifyPositions(partition))
  else partitions.set(stringifyPositions(partition), { key, partition, offset })
}

/**
 * The offsets of one connector. If it has its own topic, that takes precedence, and the worker's
 * topic holds a copy that may lag (KIP-618).
 */
export class ConnectorOffsets {
  readonly connector: string
  readonly #topics: readonly OffsetTopic[]
  readonly #producer: Producer

  constructor(connector: string, topics: readonly OffsetTopic[], producer: Producer) {
    this.connector = connector
    this.#topics = topics
    this.#producer = producer
  }

  /** The topic that takes precedence, and has the marks. */
  get topic(): string {
    return this.#primary.topic.name
  }

  get #primary(): OffsetTopic {
    return this.#topics[0] as OffsetTopic
  }

  /** Makes every earlier commit visible. */
  async catchUp(signal: AbortSignal): Promise<void> {
    const [primary, ...copies] = this.#topics.map(({ topic }) => topic)
    await Promise.all([
      primary?.awaitTransactions(signal),
      ...copies.map((copy) => copy.catchUp(signal)),
    ])
  }

  get(partition: SourcePosition): SourcePosition | undefined {
    const stored = this.#topics.map((topic) => this.#find(topic, partition))
    return stored.find((entry) => entry !== undefined)?.offset ?? undefined
  }

  list(): SourceOffset[] {
    const entries = this.#topics.flatMap(({ offsets }) => [...(offsets.get(this.connector) ?? [])])
    return [...new Map(entries.reverse()).values()].map(({ partition, offset }) => ({
      partition,
      offset,
    }))
  }

  /** The records that commit `offsets`. Call `copy` once they are durable. */
  records(offsets: readonly SourceOffset[]): ProducerRecord[] {
    return this.#records(this.#topics.slice(0, 1), offsets)
  }

  async copy(offsets: readonly SourceOffset[]): Promise<void> {
    await this.#producer.sendAll(this.#records(this.#topics.slice(1), offsets))
  }

  /** Whether a key of the topic is that of one of the connector's offsets. */
  isOwnKey(key: Buffer | null): boolean {
    return String(key).startsWith(`[${JSON.stringify(this.connector)},`)
  }

  /** By task id. */
  marks(): Map<number, Mark[]> {
    const byTask = Map.groupBy(this.#storedMarks(), ({ partition }) => Number(partition['task']))
    const decode = ({ offset }: StoredOffset) => decodeMarks(String(offset?.['marks']))
    return new Map(byTask.entries().map(([task, stored]) => [task, stored.flatMap(decode)]))
  }

  /**
   * Returns the record that stores a task's marks for one topic, or deletes them if there are none.
   * All marks go to partition 0, so that a restore takes them all back to the same point.
   */
  marksRecord(task: number, topic: string, marks: readonly Mark[]): ProducerRecord {
    return {
      topic: this.topic,
      partition: 0,
      key: stringifyPositions([marksPrefix + this.connector, { task, topic }]),
      value: marks.length === 0 ? null : stringifyPositions({ marks: encodeMarks(marks) }),
    }
  }

  /**
   * Stores the offsets that an operator has set for a stopped connector. Also deletes its marks,
   * which describe the output of the previous offsets.
   */
  async write(offsets: readonly SourceOffset[]): Promise<void> {
    await this.copy(offsets)
    await this.#producer.sendAll(this.records(offsets))
    await this.#producer.sendAll(
      this.#storedMarks().map(({ key }) => ({ topic: this.topic, partition: 0, key, value: null })),
    )
  }

  #storedMarks(): StoredOffset[] {
    return [...(this.#primary.offsets.get(marksPrefix + this.connector)?.values() ?? [])]
  }

  #find({ offsets }: OffsetTopic, partition: SourcePosition): StoredOffset | undefined {
    return offsets.get(this.connector)?.get(stringifyPositions(partition))
  }

  #records(topics: readonly OffsetTopic[], offsets: readonly SourceOffset[]): ProducerRecord[] {
    return topics.flatMap((target) =>
      offsets.map(({ partition, offset }) => ({
        topic: target.topic.name,
        key: this.#find(target, partition)?.key ?? stringifyPositions([this.connector, partition]),
        value: offset && stringifyPositions(offset),
      })),
    )
  }
}
