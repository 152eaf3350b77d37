/**
 * The task of the PostgreSQL and MySQL sinks, which turns records into SQL statements.
 *
 * table-copies.ts makes a copy follow the truncations and schema changes of its source table.
 * During a load (load-table.ts), a change may also need an *echo*: a write or delete of only its
 * key in a second table.
 */
import {
  ConnectError,
  DataError,
  type SinkRecord,
  type SinkTask,
  type SinkTaskContext,
  type TopicPartition,
} from '@naru/connect-api'
import { stringifyJson } from '@naru/data'
import { isAbsent } from '../capture/reread.ts'
import { revisionOf } from '../capture/table-revision.ts'
import { sourceNameOf } from '../capture/table-version.ts'
import { AbandonedLoads } from './abandoned-loads.ts'
import { ExclusionGuard } from './exclusion-guard.ts'
import { type Cell, type RowChange, rowChange, withCounts } from './row-change.ts'
import { policyOf, type sinkKeys } from './sink-config.ts'
import type { SinkDatabase } from './sink-database.ts'
import { SinkTables, type Target } from './sink-tables.ts'
import type { SqlValue } from './sql-values.ts'
import { keyViolation, StaleCopy, TableCopies } from './table-copies.ts'
import { TableIsolation } from './table-isolation.ts'
import { tableNameOf } from './table-name.ts'
import {
  appendWrite,
  hasAmbiguousKey,
  headerOf,
  isAbandoned,
  isPartial,
  isUpdate,
  keyText,
  type Run,
  runsOf,
  supersededWrites,
  type Write,
} from './writes.ts'

type Context = Pick<
  SinkTaskContext<typeof sinkKeys>,
  | 'config'
  | 'clock'
  | 'logger'
  | 'signal'
  | 'reportWarning'
  | 'reportError'
  | 'reportDropped'
  | 'partitionCount'
  | 'afterBacklog'
  | 'setAside'
  | 'checkNewCopy'
  | 'droppedTables'
  | 'receivesTopic'
>

/** The changes of a batch that are neither written nor reported yet, in order. */
type Backlog = Map<SinkRecord, { readonly name: string; readonly change: RowChange }>

/**
 * Echoes are written first. If a write then turns out to be invalid, its key already counts as
 * seen, so the row keeps its old values instead of being deleted at the end of the load.
 */
interface Batch {
  readonly echoes: Write[]
  readonly writes: Write[]
}

type Keys = readonly (readonly Cell[])[]

/** Adds a parameter to a statement, and returns its expression. */
type Bind = (cell: Cell) => string

/** Applies each batch of records in order, in one transaction. */
export class TableSink implements SinkTask {
  readonly revisionOf: SinkTask['revisionOf']
  readonly recall: SinkTask['recall']
  readonly #context: Context
  readonly #guard: ExclusionGuard | undefined
  readonly #isolation: TableIsolation
  readonly #database: SinkDatabase
  readonly #tables: SinkTables
  readonly #copies: TableCopies
  readonly #abandoned: AbandonedLoads
  readonly #backlog: Backlog = new Map()

  constructor(context: Context, database: SinkDatabase) {
    const { keepsCopies, truncates } = policyOf(context.config)
    this.revisionOf = keepsCopies && truncates ? revisionOf : undefined
    this.#context = context
    this.#guard = ExclusionGuard.of(context)
    this.recall = this.#guard?.follow.bind(this.#guard)
    this.#isolation = new TableIsolation(context, database, (records) => this.#write(records))
    this.#database = database
    this.#tables = new SinkTables(database, context)
    this.#copies = new TableCopies(database, this.#tables, context)
    this.#abandoned = new AbandonedLoads(context, this.#copies, this.#isolation)
  }

  async open(partitions: readonly TopicPartition[]): Promise<[]> {
    this.#abandoned.open(partitions)
    return []
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    await this.#isolation.put(records)
    await this.#abandoned.poll()
  }

  async close(partitions: readonly TopicPartition[]): Promise<void> {
    this.#abandoned.close(partitions)
  }

  async #write(records: readonly SinkRecord[]): Promise<void> {
    this.#backlog.clear()
    for (const record of records) await this.#reportingErrors(record, () => this.#parse(record))
    while (this.#backlog.size > 0) {
      try {
        await this.#isolation.untilUnlocked(() => this.#writeBacklog())
        this.#backlog.clear()
      } catch (error) {
        if (!(error instanceof StaleCopy)) throw error
      }
    }
  }

  async #parse(record: SinkRecord): Promise<void> {
    const { config, reportDropped } = this.#context
    this.#guard?.follow(record)
    const change = rowChange(record, config)
    if (this.#guard && typeof change !== 'string') await this.#guard.check(record, change)
    const name = typeof change === 'string' ? '' : tableNameOf(config['table.name.format'], record)
    if (typeof change === 'string') reportDropped(record, change)
    else if (name === undefined) reportDropped(record, 'a tombstone names no table')
    else this.#backlog.set(record, { name, change })
  }

  /** @throws StaleCopy if another task has changed a table. */
  async #writeBacklog(): Promise<void> {
    // DDL would commit a MySQL transaction, so the tables are prepared first. A new version then
    // overtakes the earlier records of the batch, as it does those of other partitions.
    for (const [record, { name, change }] of this.#backlog) {
      if (!this.#copies.isReady(name, record, change))
        await this.#copies.advance(name, record, change)
    }
    const batch: Batch = { echoes: [], writes: [] }
    for (const [record, { name, change }] of this.#backlog) {
      this.#awaitLoad(record, name, change)
      await this.#reportingErrors(record, () => this.#prepare(record, name, change, batch))
    }
    const { echoes, writes } = batch
    await this.#echo(echoes)
    if (writes.length === 0) return
    const { config } = this.#context
    const runs = runsOf(await this.#necessary(writes), config, this.#database.upsertsRepeatedKeys)
    try {
      await this.#transact(runs, writes, (write) => isUpdate(write, config))
    } catch (error) {
      if (!(error instanceof DataError)) throw error
      // Repeat the writes one by one, because the error does not identify the row. Use UPDATE and
      // INSERT, because the error of an upsert may not name the violated constraint.
      const updates = ({ op }: Write) => op === 'write' && config['insert.mode'] !== 'insert'
      for (const write of writes) {
        await this.#reportingErrors(write.record, () =>
          this.#transact([[write]], writes, updates).catch((cause) => this.#reject(write, cause)),
        )
        for (const record of this.#backlog.keys()) {
          if (!this.#backlog.has(write.record)) break
          this.#backlog.delete(record)
        }
      }
    }
  }

  #awaitLoad(record: SinkRecord, name: string, change: RowChange): void {
    const load = this.#copies.endingLoad(name, record, change)
    if (load === undefined) return
    const { originalTopic: topic, partition, offset } = record
    const id = `${name} ${sourceNameOf(change.version)} ${load}`
    this.#context.afterBacklog({ topic, partition, offset }, id, () =>
      this.#isolation.runAction(id, () => this.#copies.complete(name, record, change, load)),
    )
  }

  async #echo(echoes: readonly Write[]): Promise<void> {
    const [first, second] = echoes
    if (first === undefined) return
    const runs = runsOf(echoes, this.#context.config, this.#database.upsertsRepeatedKeys)
    try {
      await this.#transact(runs, echoes, () => false)
    } catch (error) {
      if (!(error instanceof DataError)) throw error
      if (second !== undefined) for (const echo of echoes) await this.#echo([echo])
      // Other errors mean an invalid key. No table has that key, and the main write reports it.
      else if (this.#database.isKeyViolation(error)) this.#reject(first, error)
    }
  }

  /** Rethrows an error, but keeps `errors.tolerance` from skipping a key violation in a copy. */
  #reject({ version }: Write, cause: unknown): never {
    const isViolation = cause instanceof DataError && this.#database.isKeyViolation(cause)
    if (!isViolation || !version || !policyOf(this.#context.config).keepsCopies) throw cause
    throw keyViolation(version.table, cause)
  }

  async #prepare(record: SinkRecord, name: string, parsed: RowChange, { echoes, writes }: Batch) {
    if (parsed.op === 'delete' && isAbsent(record.headers)) return
    const change = this.#copies.admit(name, record, parsed)
    if (typeof change === 'string') return this.#drop(record, change)
    if (change.op === 'truncate') {
      // With a table version, `advance` has already deleted the rows.
      if (change.version !== undefined) return
      await this.#requireOnePartition(record.originalTopic)
    }
    const { table, echo } = this.#copies.routeOf(name, record, change)
    if (echo !== undefined) {
      const keyOnly = { ...change, cells: [] }
      const target =
        this.#tables.knownTarget(echo, keyOnly) ?? (await this.#targetOf(name, echo, keyOnly))
      if (target)
        echoes.push({ ...withCounts(keyOnly, target.integerFields), record, copy: name, target })
    }
    const target =
      this.#tables.knownTarget(table, change) ?? (await this.#targetOf(name, table, change))
    if (target === undefined) return
    const write = { ...withCounts(change, target.integerFields), record, copy: name, target }
    if (this.#context.config['insert.mode'] !== 'upsert') writes.push(write)
    else if (!isAbandoned(write)) appendWrite(writes, write)
    else this.#drop(record, 'a later record removes the row')
  }

  #targetOf(copy: string, table: string, change: RowChange): Promise<Target | undefined> {
    return this.#copies.exclusively(copy, () => this.#tables.targetOf(table, change))
  }

  async #requireOnePartition(topic: string): Promise<void> {
    const count = await this.#context.partitionCount(topic)
    if (count <= 1) return
    throw new ConnectError(
      `A truncation without the header __naru.table cannot be ordered among the ${count} partitions of ${topic}`,
      {
        hint: "Set truncate.enabled=false to keep the rows, or copy the table again with Naru's source or through one partition.",
      },
    )
  }

  #drop(record: SinkRecord, reason: string): void {
    this.#backlog.delete(record)
    this.#context.reportDropped(record, reason)
  }

  /**
   * Omits the writes that a later one overwrites, unless a trigger or a constraint may depend on
   * them. Each repeated key could otherwise cost a statement of its own.
   */
  async #necessary(writes: readonly Write[]): Promise<readonly Write[]> {
    const { config } = this.#context
    if (config['insert.mode'] !== 'upsert' || !this.#database.hasIndependentRows) return writes
    const superseded = supersededWrites(writes, config)
    // The result is not cached, because a trigger can be added at any time.
    for (const table of new Set(superseded.length > 0 ? writes.map((it) => it.target.table) : [])) {
      // The trigger of one table can read another.
      if (!(await this.#database.hasIndependentRows(table))) return writes
    }
    const omitted = new Set(superseded)
    return writes.filter((write) => !omitted.has(write))
  }

  async #reportingErrors(record: SinkRecord, action: () => Promise<void> | void): Promise<void> {
    try {
      await action()
    } catch (error) {
      if (!(error instanceof DataError)) throw error
      this.#backlog.delete(record)
      await this.#context.reportError(record, error)
    }
  }

  async #transact(
    runs: readonly Run[],
    batch: readonly Write[],
    updates: (write: Write) => boolean,
  ): Promise<void> {
    const unmatched: Write[] = []
    await this.#copies.transaction(new Set(runs.map(([{ copy }]) => copy)), async () => {
      for (const run of runs) {
        const [first] = run
        if (!updates(first)) await this.#apply(run)
        else if (!(await this.#updateOrInsert(first, batch))) unmatched.push(first)
        const isStored = first.op === 'write' && unmatched.at(-1) !== first
        if (isStored && hasAmbiguousKey(first)) await this.#requireOwnRows(run)
      }
    })
    for (const { record } of unmatched) this.#context.reportDropped(record, 'no row to update')
  }

  #apply(run: Run): Promise<number> {
    const [{ op, target }] = run
    if (op === 'truncate') return this.#execute(target, () => `DELETE FROM ${target.table}`)
    if (op === 'delete')
      return this.#delete(
        run[0],
        run.map(({ key }) => key),
      )
    return this.#insert(run, this.#context.config['insert.mode'] === 'upsert')
  }

  /** Returns false if the row does not exist, and the write cannot create it. */
  async #updateOrInsert(write: Write, batch: readonly Write[]): Promise<boolean> {
    const { oldKey } = write
    if ((await this.#update(write, write.key)) > 0) {
      // After a redelivery, the row exists under both keys.
      if (oldKey !== undefined) await this.#delete(write, [oldKey])
      return true
    }
    if (this.#context.config['insert.mode'] === 'update') return false
    if (!isPartial(write)) return (await this.#insert([write], false)) > 0
    if (oldKey !== undefined && (await this.#update(write, oldKey)) > 0) return true
    // A redelivered update finds no row if a later record has deleted it.
    if (headerOf(write, 'oldkey') === undefined || isRemovedLater(write, batch)) return false
    const fields = write.cells.flatMap(({ name, isUnavailable }) => (isUnavailable ? name : []))
    throw new DataError(
      `The key has changed, and the record lacks the value of ${fields.join(', ')}`,
      {
        hint: 'Set REPLICA IDENTITY FULL on the source table, and copy this row again.',
      },
    )
  }

  /**
   * Checks that every written key has a row of its own. If the column's collation equates 'a' and
   * 'A', one overwrites the other's row, and deleting that other key would lose both.
   */
  async #requireOwnRows(run: Run): Promise<void> {
    const [first] = run
    const { table } = first.target
    const keys = [...new Map(run.map((write) => [keyText(write), write.key])).values()]
    const query = this.#statement(
      first.target,
      (bind) => `SELECT COUNT(*) AS n FROM ${table} WHERE ${this.#hasKey(first, keys, bind)}`,
    )
    const [row] = await this.#database.select(...query)
    if (Number(row?.['n']) >= keys.length) return
    throw new ConnectError(
      `Cannot copy ${first.version?.table}: ${table} takes two keys for one, which differ only in case, accents or trailing spaces`,
      {
        hint: 'Give its key columns the collation utf8mb4_0900_bin in MySQL, utf8mb4_nopad_bin in MariaDB, or the type text in PostgreSQL, and restart the task.',
      },
    )
  }

  #delete(write: Write, keys: Keys): Promise<number> {
    return this.#execute(
      write.target,
      (bind) => `DELETE FROM ${write.target.table} WHERE ${this.#hasKey(write, keys, bind)}`,
    )
  }

  #hasKey(write: Write, keys: Keys, bind: Bind): string {
    const { key: columns, insensitiveKey } = write.target
    const comparands = keys.map((key) => this.#comparands(write.target, key))
    const isIn = (wrap: (expression: string, at: number) => string) => {
      const rows = comparands.map((key) => `(${key.map(bind).map(wrap).join(', ')})`)
      return `(${columns.map(wrap).join(', ')}) IN (${rows.join(', ')})`
    }
    const exactly = (expression: string, at: number) => {
      const type = insensitiveKey.get(at)
      return type === undefined ? expression : this.#database.exactText(expression, type)
    }
    // Only the columns' own equality can use the index.
    const indexed = isIn((expression) => expression)
    return hasAmbiguousKey(write) ? `${indexed} AND ${isIn(exactly)}` : indexed
  }

  #comparands({ keyLimits }: Target, key: readonly Cell[]): Cell[] {
    const { comparand } = this.#database
    return key.map((cell, at) => {
      const limits = keyLimits[at]
      return comparand && limits ? { ...cell, value: comparand(cell.value, limits) } : cell
    })
  }

  #insert(run: Run, isUpsert: boolean): Promise<number> {
    const { target } = run[0]
    const { table, key, columns } = target
    return this.#execute(target, (bind) => {
      const rows = run.map((write) => `(${[...write.key, ...write.cells].map(bind).join(', ')})`)
      const insert = `INSERT INTO ${table} (${[...key, ...columns].join(', ')}) VALUES ${rows.join(', ')}`
      return isUpsert ? `${insert} ${this.#database.upsertClause(key, columns)}` : insert
    })
  }

  /** Updates the row that has the key `from`. */
  #update({ target, key, cells }: Write, from: readonly Cell[]): Promise<number> {
    return this.#execute(target, (bind) => {
      const equations = (names: readonly string[], values: readonly Cell[]) =>
        values.flatMap((cell, at) => (cell.isUnavailable ? [] : `${names[at]} = ${bind(cell)}`))
      const assignments = [
        ...(from === key ? [] : equations(target.key, key)),
        ...equations(target.columns, cells),
      ]
      const set = assignments.join(', ') || `${target.key[0]} = ${target.key[0]}`
      const conditions = equations(target.key, this.#comparands(target, from))
      return `UPDATE ${target.table} SET ${set} WHERE ${conditions.join(' AND ')}`
    })
  }

  #execute(target: Target, build: (bind: Bind) => string): Promise<number> {
    return this.#database.execute(...this.#statement(target, build))
  }

  #statement(target: Target, build: (bind: Bind) => string): [string, SqlValue[]] {
    const parameters: SqlValue[] = []
    const bind = (value: SqlValue) => this.#database.parameter(parameters.push(value))
    const sql = build(({ name, value }) => {
      if (!target.jsonFields.has(name) || value === null) return bind(value)
      const text = Array.isArray(value) ? stringifyJson(value) : value
      return (
        (typeof text === 'string' && this.#database.jsonExpression?.(text, bind)) || bind(value)
      )
    })
    return [sql, parameters]
  }
}

/** Whether a later write of the batch deletes the row, or changes its key again. */
function isRemovedLater(write: Write, batch: readonly Write[]): boolean {
  const key = keyText(write)
  return batch.slice(batch.indexOf(write) + 1).some((later) => {
    const removed = later.op === 'delete' ? later.key : later.oldKey
    const isSameTable = later.target.table === write.target.table
    return isSameTable && removed !== undefined && keyText({ ...later, key: removed }) === key
  })
}
