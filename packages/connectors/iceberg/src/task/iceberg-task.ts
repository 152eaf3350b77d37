/**
 * The Iceberg sink's task, which routes records to tables and commits them periodically.
 *
 * A table either gets every record appended, or is a copy of a database table. A copy that fails
 * permanently is set aside: the worker pauses its partitions and retries them, while the others
 * continue. If a load would remove rows or values, the copy shows its result only once all tasks
 * have stored it (copy/draft.ts).
 */
import { isDeepStrictEqual } from 'node:util'
import {
  ConnectError,
  DataError,
  type PartitionOffset,
  RetriableError,
  type SinkRecord,
  type SinkTask,
  type SinkTaskContext,
  sleep,
  type TopicPartition,
} from '@naru/connect-api'
import { isPermanent, isRepeat, revisionOf, withoutAdvice, withVersionOf } from '@naru/relational'
import { expireSnapshots } from '../commit/expiry.ts'
import type { SourcePartition } from '../commit/offsets.ts'
import type { TableContext } from '../commit/table.ts'
import { type icebergKeys, keepsCopies } from '../keys.ts'
import { OpenTables } from './open-tables.ts'
import { type Router, routerOf } from './routing.ts'
import type { PreparedWrite, TableWriter } from './table-writer.ts'

export type IcebergContext = TableContext &
  Pick<
    SinkTaskContext<typeof icebergKeys>,
    | 'config'
    | 'resources'
    | 'reportError'
    | 'setAside'
    | 'checkNewCopy'
    | 'reportDropped'
    | 'topicId'
    | 'checkOffset'
    | 'partitionCount'
    | 'afterBacklog'
  >

interface Assignment extends SourcePartition {
  /** The offset of the last record that was handled, here or according to the tables. */
  last: bigint
  /** Where the consumer group must resume. Undefined if every handled record is confirmed. */
  firstUnconfirmed: bigint | undefined
}

/** The positions up to which all tables had been committed at some time. */
interface Checkpoint {
  readonly timeMs: number
  readonly last: ReadonlyMap<Assignment, bigint>
  /** The tables to which records were routed since the previous checkpoint. */
  readonly tables: ReadonlySet<string>
}

/**
 * Some catalogs acknowledge both of two concurrent commits, and keep one. A commit therefore counts
 * for the consumer group only after it has been read back, this much later.
 */
const confirmationDelayMs = 2000
const maxOpenTables = 256

/**
 * Each table stores the offsets of the records that it has, and skips those. The consumer group's
 * offsets never pass a record that some table lacks, so a task may always resume from them.
 */
export class IcebergTask implements SinkTask {
  readonly revisionOf: SinkTask['revisionOf']
  readonly #context: IcebergContext
  readonly #tables: OpenTables
  readonly #route: Router
  readonly #assignments = new Map<string, Map<number, Assignment>>()
  /** For each table, its first uncommitted record from each partition. */
  readonly #firstPending = new WeakMap<TableWriter, Map<Assignment, SinkRecord>>()
  /** The partitions that were set aside during the current `put`. */
  readonly #stopped = new Set<Assignment>()
  #checkpoints: Checkpoint[] = []
  #routedTo = new Set<string>()
  #commitAtMs = Infinity
  #confirmAtMs = Infinity
  /** After a failed write or commit, the buffers no longer match the offsets. */
  #hasFailed = false

  private constructor(context: IcebergContext) {
    this.revisionOf = keepsCopies(context.config) ? revisionOf : undefined
    this.#context = context
    this.#tables = context.resources.use(new OpenTables(context))
    this.#route = routerOf(context.config)
  }

  /** Fails at once for a table that the sink cannot write. */
  static async start(context: IcebergContext): Promise<IcebergTask> {
    const task = new IcebergTask(context)
    for (const name of context.config['iceberg.tables']) await task.#tables.load(name)
    return task
  }

  /** If every record goes to every table, their offsets override those of the group. */
  async open(partitions: readonly TopicPartition[]): Promise<PartitionOffset[]> {
    const { config } = this.#context
    const names = new Set(config['iceberg.tables'])
    const writers: (TableWriter | undefined)[] = []
    for (const { table } of this.#tables.writers) names.add(table.name)
    for (const name of names) writers.push(await this.#tables.load(name))
    const starts: PartitionOffset[] = []
    for (const [topic, group] of Map.groupBy(partitions, ({ topic }) => topic)) {
      const topicId = await this.#context.topicId(topic)
      if (topicId === undefined) throw new RetriableError(`The topic ${topic} does not exist`)
      const assigned = this.#assignments.get(topic) ?? new Map<number, Assignment>()
      this.#assignments.set(topic, assigned)
      for (const { partition } of group) {
        const history = await this.#context.checkOffset({ topic, partition, offset: 0n })
        const source = {
          topic,
          topicId,
          partition,
          history,
          last: -1n,
          firstUnconfirmed: undefined,
        }
        assigned.set(partition, source)
        for (const writer of writers) await writer?.check(source, this.#context)
        const stored = writers.flatMap((writer) => writer?.storedOffset(source) ?? [])
        if (config['iceberg.tables.route-field'] !== '' || stored.length < writers.length) continue
        const offset = stored.reduce((a, b) => (a < b ? a : b))
        source.last = offset - 1n
        starts.push({ topic, partition, offset })
        // Resume the wait for an unfinished load here, since its last record is not delivered
        // again.
        for (const writer of writers) if (writer) this.#awaitLoads(writer, source, offset)
      }
    }
    return starts
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    const { clock, config } = this.#context
    const maxBytes = config['buffer.max.bytes']
    this.#stopped.clear()
    try {
      for (const record of records) {
        const source = this.#assignments
          .get(record.originalTopic)
          ?.get(record.partition) as Assignment
        if (this.#stopped.has(source)) continue
        if (record.offset <= source.last) await this.#rejectRewind(source, record.offset)
        source.firstUnconfirmed ??= record.offset
        if (this.#commitAtMs === Infinity)
          this.#commitAtMs = clock.monotonic() + config['iceberg.control.commit.interval-ms']
        try {
          await this.#write(record, source, records)
          source.last = record.offset
        } catch (error) {
          this.#setAside(new Map([[source, record]]), error)
        }
        if (this.#tables.usage.bytes > maxBytes) await this.#spill(maxBytes)
        if (this.#tables.count > maxOpenTables + config['iceberg.tables'].length) {
          await this.#commit()
          await sleep(clock, confirmationDelayMs, this.#context.signal)
          await this.#confirm()
        }
      }
      if (clock.monotonic() >= this.#commitAtMs) await this.#commit()
      if (clock.monotonic() >= this.#confirmAtMs) await this.#confirm()
    } catch (error) {
      this.#hasFailed = !(error instanceof DataError)
      throw error
    }
  }

  async preCommit(consumed: readonly PartitionOffset[]): Promise<PartitionOffset[]> {
    await this.#checkTopicIds()
    return consumed.map(({ topic, partition, offset }) => {
      const source = this.#assignments.get(topic)?.get(partition)
      return { topic, partition, offset: source?.firstUnconfirmed ?? offset }
    })
  }

  /**
   * Commits everything, because a pending file can mix the records of closed and other partitions.
   * That is safe even if another task owns a partition by now: only one of the two can commit.
   */
  async close(partitions: readonly TopicPartition[]): Promise<void> {
    if (this.#hasFailed) return
    this.#hasFailed = true
    await this.#commit()
    this.#hasFailed = false
    for (const { topic, partition } of partitions) {
      const assigned = this.#assignments.get(topic)
      for (const writer of this.#tables.writers)
        writer.forget(assigned?.get(partition) as Assignment)
      assigned?.delete(partition)
      if (assigned?.size === 0) this.#assignments.delete(topic)
    }
  }

  /** A record that does not fit one of its tables is written to none. */
  async #write(record: SinkRecord, source: Assignment, batch: unknown): Promise<void> {
    const { value: data, offset } = record
    if (!keepsCopies(this.#context.config)) {
      if (data.value === null) return this.#context.reportDropped(record, 'it is a tombstone')
      if (isRepeat(record.headers))
        return this.#context.reportDropped(record, 'it repeats an earlier row')
    }
    const writes: [TableWriter, PreparedWrite][] = []
    try {
      const names = this.#route(data.value)
      if (names.length === 0) this.#context.reportDropped(record, 'it is routed to no table')
      for (const name of names) {
        const writer = this.#tables.get(name) ?? (await this.#tables.loadOrCreate(name, record))
        if (writer === undefined) continue
        this.#routedTo.add(writer.table.name)
        if (!writer.knows(source)) await writer.check(source, this.#context)
        if (offset >= (writer.storedOffset(source) ?? 0n))
          writes.push([writer, await writer.prepare(record, batch)])
        this.#awaitLoads(writer, source, offset)
      }
    } catch (error) {
      if (!(error instanceof DataError)) throw error
      return this.#context.reportError(record, error)
    }
    for (const [writer, write] of writes) {
      const firsts = this.#firstPending.get(writer) ?? new Map<Assignment, SinkRecord>()
      if (!firsts.has(source)) this.#firstPending.set(writer, firsts.set(source, record))
      await writer.add(write, source, offset)
    }
  }

  /**
   * Asks the worker to pause each partition, and to deliver it again from the given record later.
   * @throws `failure` unless it is permanent, and the records are those of copied tables.
   */
  #setAside(firsts: ReadonlyMap<Assignment, SinkRecord>, failure: unknown): void {
    const { setAside } = this.#context
    if (setAside === undefined || !isPermanent(failure) || firsts.size === 0) throw failure
    const error = withoutAdvice(failure)
    for (const [source, record] of firsts) {
      const table = this.revisionOf?.(record)?.table
      if (table === undefined) throw failure
      const { offset } = record
      if (source.last >= offset) source.last = offset - 1n
      this.#stopped.add(source)
      setAside({ table, error, record, offset, accepts: (later) => this.#accepts(record, later) })
    }
  }

  /** Whether a later record shows that the failed row was corrected. Does not add the record. */
  async #accepts(failed: SinkRecord, later: SinkRecord): Promise<boolean> {
    if (!isDeepStrictEqual(later.value.schema, failed.value.schema)) return true
    try {
      for (const name of this.#route(later.value.value)) {
        await (await this.#tables.load(name))?.prepare(withVersionOf(failed, later), later)
      }
      return true
    } catch (error) {
      if (isPermanent(error)) return false
      throw error
    }
  }

  /** The buffer of a table that cannot commit is discarded, and later filled again. */
  async #commitTable(writer: TableWriter): Promise<void> {
    const firsts = this.#firstPending.get(writer) ?? new Map()
    this.#firstPending.delete(writer)
    try {
      await writer.commit()
    } catch (error) {
      this.#setAside(firsts, error)
      await this.#tables.close(writer)
    }
  }

  #awaitLoads(writer: TableWriter, { topic, partition }: Assignment, offset: bigint): void {
    const { name } = writer.table
    for (const load of writer.endingLoads) {
      if (load.topic !== topic) continue
      // Look the writer up when the action runs, because this one may have been closed as idle.
      const complete = async () => (await this.#tables.load(name))?.completeLoad(load)
      const id = `${name} ${load.source} ${load.load}`
      this.#context.afterBacklog({ topic, partition, offset }, id, complete)
    }
  }

  async #spill(maxBytes: number): Promise<void> {
    for (const writer of this.#tables.writers) await writer.spill(maxBytes / 2)
    // Only a commit frees the metadata of the finished files, and the changes of a copy.
    if (this.#tables.usage.bytes > maxBytes * 0.75) await this.#commit()
  }

  async #commit(): Promise<void> {
    if (this.#commitAtMs === Infinity) return
    await this.#checkTopicIds()
    for (const writer of this.#tables.writers)
      if (writer.hasPendingRecords) await this.#commitTable(writer)
    const timeMs = this.#context.clock.monotonic()
    const last = new Map(this.#sources.map((source) => [source, source.last]))
    this.#checkpoints.push({ timeMs, last, tables: this.#routedTo })
    this.#routedTo = new Set()
    this.#commitAtMs = Infinity
    this.#confirmAtMs = Math.min(this.#confirmAtMs, timeMs + confirmationDelayMs)
  }

  async #confirm(): Promise<void> {
    const { clock, config } = this.#context
    const untilMs = clock.monotonic() - confirmationDelayMs
    const active = this.#tables.writers.filter(({ table }) =>
      this.#checkpoints.some(({ tables }) => tables.has(table.name)),
    )
    for (const writer of active) await writer.verify()
    const confirmed = this.#checkpoints.findLast(({ timeMs }) => timeMs <= untilMs)
    for (const [source, last] of confirmed?.last ?? []) {
      if (last === source.last) source.firstUnconfirmed = undefined
      else if (last >= (source.firstUnconfirmed ?? 0n)) source.firstUnconfirmed = last + 1n
    }
    this.#checkpoints = this.#checkpoints.filter(({ timeMs }) => timeMs > untilMs)
    if (config['naru.iceberg.expire-snapshots'])
      for (const { table } of active) await expireSnapshots(table)
    for (const writer of this.#tables.writers) {
      const isIdle = !writer.hasPendingRecords && this.#checkpoints.length === 0
      if (isIdle && config['iceberg.tables.dynamic-enabled']) await this.#tables.close(writer)
    }
    const isDone = this.#checkpoints.length === 0
    this.#confirmAtMs = isDone ? Infinity : clock.monotonic() + confirmationDelayMs
  }

  get #sources(): Assignment[] {
    return [...this.#assignments.values()].flatMap((assigned) => [...assigned.values()])
  }

  /** The consumer follows a recreated topic, whose offsets must not be stored under the old id. */
  async #checkTopicIds(): Promise<void> {
    for (const [topic, sources] of Map.groupBy(this.#sources, ({ topic }) => topic)) {
      const current = await this.#context.topicId(topic)
      if (current !== undefined && sources.some(({ topicId }) => topicId !== current))
        throw new RetriableError(`The topic ${topic} was deleted and recreated`)
    }
  }

  async #rejectRewind({ topic, partition, last }: Assignment, offset: bigint): Promise<never> {
    await this.#checkTopicIds()
    const message = `The offset of ${topic}-${partition} must be above ${last}, got ${offset}`
    throw new ConnectError(message, {
      hint: "The log has lost records that were written. Correct the tables' naru.offsets property.",
    })
  }
}
