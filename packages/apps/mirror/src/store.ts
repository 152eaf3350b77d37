/** The definitions and state of all mirrors, replayed from two topics of the target cluster. */
import type { Producer } from '@naru/client'
import {
  CompactedTopic,
  compileParser,
  FencedWriter,
  type ServiceContext,
  type Static,
  type StoreRecord,
  type TSchema,
  Type,
} from '@naru/service-kit'
import { definitionShape } from './definition.ts'

export const configTopic = '_mirror-configs'
export const stateTopic = '_mirror-state'

/** Binds a target topic to the source topic that it copies. */
const linkShape = Type.Object({
  mirror: Type.String(),
  topic: Type.String(),
  topicId: Type.String(),
  targetTopic: Type.String(),
  /** Empty until the target topic exists. */
  targetTopicId: Type.String(),
  partitions: Type.Integer(),
  /** The ids of the clusters through which the records have passed. */
  origins: Type.Array(Type.String()),
  isPromoted: Type.Boolean(),
})

const checkpointShape = Type.Object({
  offset: Type.Integer(),
  leaderEpoch: Type.Integer(),
  runs: Type.Array(Type.Tuple([Type.Integer(), Type.Integer(), Type.Integer()])),
})

const failureShape = Type.Object({ message: Type.String(), isPermanent: Type.Boolean() })

const syncErrorsShape = Type.Object({
  mirror: Type.Optional(Type.String()),
  topics: Type.Record(Type.String(), Type.String()),
})

export type Link = Static<typeof linkShape>
export type Checkpoint = Static<typeof checkpointShape>
export type PartitionFailure = Static<typeof failureShape>
export type SyncErrors = Static<typeof syncErrorsShape>

/** The records of one kind, whose keys are `KIND/KEY`. Values are JSON. */
export class Table<Shape extends TSchema> extends Map<string, Static<Shape>> {
  readonly #prefix: string
  readonly #parse: (value: unknown) => Static<Shape>

  constructor(kind: string, shape: Shape) {
    super()
    this.#prefix = `${kind}/`
    this.#parse = compileParser(shape)
  }

  /** The record that sets a key, or deletes it if `value` is null. */
  record(key: string, value: Static<Shape> | null): StoreRecord {
    return { key: this.#prefix + key, value: value === null ? null : JSON.stringify(value) }
  }

  apply({ key, value }: StoreRecord): void {
    if (!key.startsWith(this.#prefix)) return
    const name = key.slice(this.#prefix.length)
    if (value === null) this.delete(name)
    else this.set(name, this.#parse(JSON.parse(value)))
  }
}

export const linkTable = () => new Table('link', linkShape)

export function linkKey({ mirror, topic }: Pick<Link, 'mirror' | 'topic'>): string {
  return `${mirror}/${topic}`
}

/** Keyed by topic id, so that a recreated target topic starts without state. */
export function partitionKey({ targetTopicId }: Link, partition: number): string {
  return `${targetTopicId}/${partition}`
}

export class Store {
  /** By name. */
  readonly mirrors = new Table('mirror', definitionShape)
  /** By {@link linkKey}. */
  readonly links = linkTable()
  /** By {@link partitionKey}. Only prefixed mirrors have checkpoints. */
  readonly checkpoints = new Table('checkpoint', checkpointShape)
  /** By {@link partitionKey}. */
  readonly failures = new Table('failure', failureShape)
  /** By mirror id. */
  readonly syncErrors = new Table('sync', syncErrorsShape)
  /** By `MIRROR/GROUP`: the offsets that were last copied, by {@link partitionKey}. */
  readonly copiedOffsets = new Table('group', Type.Record(Type.String(), Type.Integer()))
  /** Holds `mirrors` and `links`, which change only through `writer`. */
  configs!: CompactedTopic
  writer!: FencedWriter
  state!: CompactedTopic
  #producer!: Producer

  private constructor() {}

  static async open(context: ServiceContext, replicationFactor: number): Promise<Store> {
    const { client, resources } = context
    const store = new Store()
    const open = async (name: string, tables: readonly Pick<Table<TSchema>, 'apply'>[]) => {
      const apply = (record: StoreRecord) => {
        for (const table of tables) table.apply(record)
      }
      // Only closed segments are compacted, and every worker replays the whole topic.
      const configs = { 'segment.bytes': String(16 << 20) }
      const options = { name, replicationFactor, configs, apply }
      return resources.use(await CompactedTopic.open(context, options))
    }
    const { mirrors, links, checkpoints, failures, syncErrors, copiedOffsets } = store
    store.configs = await open(configTopic, [mirrors, links])
    store.state = await open(stateTopic, [checkpoints, failures, syncErrors, copiedOffsets])
    const barrier = { key: 'barrier', value: '' }
    store.writer = new FencedWriter(client, store.configs, { barrier, checkLeadership() {} })
    store.#producer = client.producer()
    return store
  }

  /** Writes to the state topic. The tables change once the record is read back. */
  async report(record: StoreRecord): Promise<void> {
    await this.#producer.send({ ...record, topic: stateTopic, partition: 0 })
  }
}
