/** The definitions and state of all mirrors, replayed from two topics of the target cluster. */
import type { Client, Producer } from '@naru/client'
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
import { definitionShape, resourceList } from './definition.ts'

export const configTopic = '_mirror-configs'
export const stateTopic = '_mirror-state'

/** Where the logs of a rollback depart from each other. */
const forkShape = Type.Object({
  /** The first offset that applications have written on Naru. */
  source: Type.Integer(),
  /** Both logs are the same below this offset. */
  target: Type.Integer(),
})

/** Binds a target topic to the source topic that it copies. */
const linkShape = Type.Object({
  mirror: Type.String(),
  topic: Type.String(),
  topicId: Type.String(),
  targetTopic: Type.String(),
  /** Empty until the target topic exists. */
  targetTopicId: Type.String(),
  partitions: Type.Integer(),
  /** The source's log start offsets when it was linked. Partitions added later start at 0. */
  startOffsets: Type.Optional(Type.Array(Type.Integer())),
  /** The ids of the clusters through which the records have passed. */
  origins: Type.Array(Type.String()),
  isPromoted: Type.Boolean(),
  /** The number of times that the direction of copying has been reversed. Default: 0. */
  epoch: Type.Optional(Type.Integer()),
  /** Set in a rollback only. By partition, without those that were added after the promotion. */
  forks: Type.Optional(Type.Array(forkShape)),
})

/** What a partition had copied when its promotion began. It may have copied more since. */
const promotedPartitionShape = Type.Object({
  endOffset: Type.Integer(),
  lastStableOffset: Type.Integer(),
  /** The checksum of the record before `endOffset`, unless compaction had removed it. */
  checksum: Type.Optional(Type.Integer()),
})

/** The record of a promotion. It outlives its mirror, because a failback may come much later. */
const promotionShape = Type.Object({
  link: linkShape,
  include: resourceList,
  /** Empty for a topic that was promoted without a worker. */
  partitions: Type.Array(promotedPartitionShape),
})

const divergenceShape = Type.Object({
  /** Both logs are the same below this offset. */
  offset: Type.Integer(),
  /** Producer id and first offset of each transaction that is open at `offset`. */
  transactions: Type.Array(Type.Tuple([Type.String(), Type.Integer()])),
  /** The committed records that only the former primary has. */
  records: Type.Integer(),
  /** `offset`, or 0 if the partition must be copied again. */
  truncateTo: Type.Integer(),
})

/**
 * The plan of a reversal. It is stored first, because the truncation destroys the records that it
 * is derived from.
 */
const truncationPlanShape = Type.Object({
  /** The epoch of the link that will follow the reversal. */
  epoch: Type.Integer(),
  /** Null if there is no record to save. */
  savedTopic: Type.Union([Type.String(), Type.Null()]),
  partitions: Type.Array(divergenceShape),
})

const runsShape = Type.Array(Type.Tuple([Type.Integer(), Type.Integer(), Type.Integer()]))

export const offsetPageShape = Type.Object({
  runs: runsShape,
  /** In a rollback, maps the first source offsets of earlier pages to their addresses. */
  pages: Type.Optional(runsShape),
})

/** See `rollback/foreign-records.ts`. Offsets are the target's. */
const foreignRecordsShape = Type.Object({
  count: Type.Integer(),
  first: Type.Integer(),
  last: Type.Integer(),
  /** The ranges that have yet to be counted. Ends are exclusive. */
  gaps: Type.Array(Type.Tuple([Type.Integer(), Type.Integer()])),
})

const checkpointShape = Type.Object({
  offset: Type.Integer(),
  leaderEpoch: Type.Integer(),
  ...offsetPageShape.properties,
  foreign: Type.Optional(foreignRecordsShape),
  /** The offsets that the source deleted before they were copied, all of them below `end`. */
  skipped: Type.Optional(Type.Object({ count: Type.Integer(), end: Type.Integer() })),
})

const failureShape = Type.Object({ message: Type.String(), isPermanent: Type.Boolean() })

const deletedKeysShape = Type.Object({
  count: Type.Integer(),
  /** The lowest offset in the copy of a record with such a key. */
  firstOffset: Type.Integer(),
})

/**
 * Exists while a compacted partition may have missed tombstones (copy/gap-audit.ts). Without
 * `deletedKeys`, its keys have yet to be compared with the source's.
 */
const auditShape = Type.Object({ deletedKeys: Type.Optional(deletedKeysShape) })

const syncErrorsShape = Type.Object({
  mirror: Type.Optional(Type.String()),
  topics: Type.Record(Type.String(), Type.String()),
  /** What the mirror leaves out. */
  warnings: Type.Optional(Type.Array(Type.String())),
  /** The offsets of promoted topics that only the source has. Unset if it was unreachable. */
  lateWrites: Type.Optional(Type.Integer()),
})

/** A change of the target's ACLs that has taken a permission away (sync/revocations.ts). */
const revocationShape = Type.Object({
  /** Milliseconds since the epoch. */
  atMs: Type.Number(),
  principal: Type.String(),
  /** True if a denial was added, and false if a grant was removed. */
  isDenial: Type.Boolean(),
  description: Type.String(),
})

/** Milliseconds since the epoch, or null for never. */
const syncTimeShape = Type.Union([Type.Number(), Type.Null()])

/** When the source had the group offsets that the target has now. */
const offsetTimesShape = Type.Object({
  /** The time of every group that is not in `behind`. */
  syncedAtMs: syncTimeShape,
  behind: Type.Array(Type.Tuple([Type.String(), syncTimeShape])),
  /** The earliest time of a group without members on the target. */
  oldestAtMs: Type.Optional(Type.Number()),
  /** The target has every record that the source had at this time. */
  copiedAtMs: Type.Optional(Type.Number()),
})

export type OffsetTimes = Static<typeof offsetTimesShape>
export type Link = Static<typeof linkShape>
export type PromotedPartition = Static<typeof promotedPartitionShape>
export type StoredPromotion = Static<typeof promotionShape>
export type Divergence = Static<typeof divergenceShape>
export type TruncationPlan = Static<typeof truncationPlanShape>
export type Checkpoint = Static<typeof checkpointShape>
export type Fork = Static<typeof forkShape>
export type OffsetPage = Static<typeof offsetPageShape>
export type ForeignRecords = Static<typeof foreignRecordsShape>
export type PartitionFailure = Static<typeof failureShape>
export type DeletedKeys = Static<typeof deletedKeysShape>
export type Audit = Static<typeof auditShape>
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

export const mirrorTable = () => new Table('mirror', definitionShape)
export const linkTable = () => new Table('link', linkShape)
export const promotionTable = () => new Table('promotion', promotionShape)
export const copiedSettingTable = () => new Table('setting', Type.Number())

/** Replays a topic of another cluster's workers. */
export async function readTables(
  client: Client,
  topic: string,
  tables: readonly Pick<Table<TSchema>, 'apply'>[],
): Promise<void> {
  const options = { from: 'earliest', untilEnd: true, isolationLevel: 'read_committed' } as const
  for await (const { key, value } of client.consume(topic, options))
    for (const table of tables) table.apply({ key: String(key), value: value && String(value) })
}

export function linkKey({ mirror, topic }: Pick<Link, 'mirror' | 'topic'>): string {
  return `${mirror}/${topic}`
}

/**
 * Keyed by topic id, so that a recreated target topic starts without state. The rollback of a
 * second migration has the same target topic, but another source topic.
 */
export function partitionKey({ topicId, targetTopicId, forks }: Link, partition: number): string {
  return `${targetTopicId}/${partition}${forks === undefined ? '' : `/${topicId}`}`
}

/** Undefined unless the link belongs to a rollback. */
export function forkOf({ forks }: Link, partition: number): Fork | undefined {
  return forks && (forks[partition] ?? { source: 0, target: 0 })
}

/** Until its first transaction, a rollback is at its fork. */
export function checkpointOf(
  { checkpoints }: Pick<Store, 'checkpoints'>,
  link: Link,
  partition: number,
): Checkpoint | undefined {
  const fork = forkOf(link, partition)
  const stored = checkpoints.get(partitionKey(link, partition))
  return stored ?? (fork && { offset: fork.source, leaderEpoch: -1, runs: [] })
}

export class Store {
  /** The mirrors by name. */
  readonly mirrors = mirrorTable()
  /** The links by {@link linkKey}. */
  readonly links = linkTable()
  /** The promotions by target topic id. */
  readonly promotions = promotionTable()
  /** By target topic id. `demotion` is the name under which existing clusters have stored it. */
  readonly truncationPlans = new Table('demotion', truncationPlanShape)
  /** By {@link partitionKey}. Preserving mirrors have no checkpoints. */
  readonly checkpoints = new Table('checkpoint', checkpointShape)
  /** The failures of partitions, by {@link partitionKey}. */
  readonly failures = new Table('failure', failureShape)
  /** The copies that have or may have missed tombstones, by {@link partitionKey}. */
  readonly audits = new Table('audit', auditShape)
  /** The synchronization errors by mirror id. */
  readonly syncErrors = new Table('sync', syncErrorsShape)
  /** By `MIRROR/GROUP`: the offsets that were last copied, by {@link partitionKey}. */
  readonly copiedOffsets = new Table('group', Type.Record(Type.String(), Type.Integer()))
  /** By mirror id. */
  readonly offsetTimes = new Table('offset-times', offsetTimesShape)
  /** By `MIRROR_ID/RESOURCE/KEY`: the ACLs and quotas that the mirror has written. */
  readonly copiedSettings = copiedSettingTable()
  /** By `MIRROR_ID/ACL_KEY`. */
  readonly revocations = new Table('revocation', revocationShape)
  /**
   * Holds `mirrors`, `links`, `promotions` and `truncationPlans`, which change only through
   * `writer`.
   */
  configs!: CompactedTopic
  /** Increases with every record of `configs` that is applied. */
  configVersion = 0
  writer!: FencedWriter
  state!: CompactedTopic
  #producer!: Producer
  #configChange: PromiseWithResolvers<void> | undefined

  private constructor() {}

  static async open(context: ServiceContext, replicationFactor: number): Promise<Store> {
    const { client, resources } = context
    const store = new Store()
    const open = async (name: string, tables: readonly Pick<Table<TSchema>, 'apply'>[]) => {
      const apply = (record: StoreRecord) => {
        for (const table of tables) table.apply(record)
        if (name !== configTopic) return
        store.configVersion++
        store.#configChange?.resolve()
        store.#configChange = undefined
      }
      // Only closed segments are compacted, and every worker replays the whole topic.
      const configs = { 'segment.bytes': String(16 << 20) }
      const options = { name, replicationFactor, configs, apply }
      return resources.use(await CompactedTopic.open(context, options))
    }
    const { mirrors, links, promotions, truncationPlans } = store
    store.configs = await open(configTopic, [mirrors, links, promotions, truncationPlans])
    const { checkpoints, failures, audits, syncErrors, copiedOffsets, copiedSettings } = store
    store.state = await open(stateTopic, [
      checkpoints,
      failures,
      audits,
      syncErrors,
      copiedOffsets,
      store.offsetTimes,
      copiedSettings,
      store.revocations,
    ])
    const barrier = { key: 'barrier', value: '' }
    store.writer = new FencedWriter(client, store.configs, { barrier, checkLeadership() {} })
    store.#producer = client.producer({ tracing: false })
    return store
  }

  /** Resolves when the next record of the config topic has been applied. */
  nextConfigChange(): Promise<void> {
    this.#configChange ??= Promise.withResolvers()
    return this.#configChange.promise
  }

  /** Writes to the state topic. The tables change once the record is read back. */
  async report(...records: StoreRecord[]): Promise<void> {
    await this.#producer.sendAll(records.map((r) => ({ ...r, topic: stateTopic, partition: 0 })))
  }

  /** Writes to the config topic. `recordsOf` sees the current tables, and may be called twice. */
  update(recordsOf: () => readonly StoreRecord[]): Promise<void> {
    return this.writer.write(() => ({ records: recordsOf(), result: undefined }))
  }
}
