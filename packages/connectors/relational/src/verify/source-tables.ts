/**
 * Reads a source's tables for `naru connect verify`, which compares them with a sink's copies
 * (docs/internals/VERIFICATION.md). The reads use their own connection and short transactions, and
 * yield the records that a snapshot would. Each table also has two samples, a read and an update of
 * one row, which show where transforms route it and which fields vary between events.
 */
import { isDeepStrictEqual } from 'node:util'
import {
  abortable,
  ConnectError,
  type ConnectRecord,
  RetriableError,
  type RowKey,
  type SourceOffset,
  type SourcePosition,
  type SourceRow,
  type SourceTable,
  type SourceTables,
  type SourceTaskContext,
  sleep,
  type TaskContext,
  type UncapturedTable,
} from '@naru/connect-api'
import type { Value } from '@naru/data'
import type { CaptureConfig, CaptureContext } from '../capture/capture-config.ts'
import type { Row } from '../capture/captured-table.ts'
import { type ChangeEvent, changeEventOf } from '../capture/envelope.ts'
import { nameFilter } from '../capture/filters.ts'
import { adjustName, changeTopic } from '../capture/names.ts'
import { overrideOf } from '../capture/select-overrides.ts'
import { parseState } from '../capture/table-versions.ts'
import type { ChunkSession, ChunkTable } from '../incremental/chunk-session.ts'
import { compareKey } from '../incremental/read-chunk.ts'
import type { ChunkKey } from '../incremental/snapshot-queue.ts'
import { sqlType } from '../sink/sql-values.ts'
import { findingChangedValues } from './changed-values.ts'
import { KeyLookup, keysPerQuery, lookUp, sampleOf, selectRows, slices } from './key-lookup.ts'
import type { CopyColumn } from './sink-copies.ts'

/** A database whose tables are read, but not its log. */
export interface TableReader<Raw> {
  readonly session: ChunkSession<Raw>
  listUncaptured?(): Promise<readonly Omit<UncapturedTable, 'topic'>[]>
  /** The types in which the database stores the table's columns. */
  describe(table: ChunkTable<Raw>): Promise<readonly CopyColumn[]>
  estimateRows(table: ChunkTable<Raw>): Promise<number>
  /** Returns a test of whether an offset is past every change that is visible now. */
  watermark(): Promise<(offset: SourcePosition) => Promise<boolean>>
  /**
   * For a database whose log has no DDL: whether the source has noticed all DDL on the table.
   * `facts` is the description of the table that the source has stored in its offsets.
   */
  isFollowed?(facts: unknown, table: string): Promise<boolean>
  /** Turns a driver's error into a `ConnectError`. */
  explain(error: unknown): unknown
}

/** A statement is streamed, so this bounds the length of its transaction, and not the memory. */
const rowsPerQuery = 50_000
const lockAttempts = 10
const lockRetryMs = 250

/** The context of a source that stores no offsets, and skips no row. */
export function readerContext<Keys>(
  context: TaskContext<Keys>,
  offsets: readonly SourceOffset[] = [],
): SourceTaskContext<Keys> {
  return {
    ...context,
    // The events of a small batch become garbage before they are promoted to the old generation.
    config: { ...context.config, 'max.batch.size': 256 },
    exactlyOnce: false,
    offset: async (partition) =>
      offsets.find((it) => isDeepStrictEqual({ ...it.partition }, partition))?.offset ?? undefined,
    readTopic: async () => [],
    requestCommit() {},
    reportDropped() {},
    reportError(error) {
      throw error
    },
  }
}

export class CapturedTables<Raw> implements SourceTables {
  readonly #context: CaptureContext
  readonly #reader: TableReader<Raw>
  /** By the name in events, the table itself or its partitions. */
  #parts: Map<string, string[]> | undefined
  /** By table, the columns in which a scan has found a changed value since it was opened. */
  readonly #changed = new Map<string, Set<string>>()

  constructor(context: CaptureContext, reader: TableReader<Raw>) {
    this.#context = context
    this.#reader = reader
  }

  async list(): Promise<string[]> {
    const tables = await this.#run(this.#reader.session.listTables())
    const groups = [...Map.groupBy(tables, ({ capturedAs }) => capturedAs)]
    this.#parts = new Map(groups.map(([table, parts]) => [table, parts.map(({ name }) => name)]))
    return [...this.#parts.keys()]
  }

  async listUncaptured(): Promise<UncapturedTable[]> {
    const tables = await this.#run(this.#reader.listUncaptured?.() ?? Promise.resolve([]))
    return tables.map((it) => ({ ...it, topic: changeTopic(this.#context.config, it.table) }))
  }

  async open(name: string): Promise<SourceTable> {
    if (this.#parts === undefined) await this.list()
    const parts = this.#parts?.get(name) ?? []
    let first: ChunkTable<Raw> | undefined
    let estimatedRows = 0
    for (const part of parts) {
      const from = await this.#begin(part)
      estimatedRows += await this.#run(this.#reader.estimateRows(from))
      await this.#run(this.#reader.session.rollback())
      first ??= from
    }
    if (first === undefined) throw new RetriableError(`Table ${name} is no longer captured`)
    const { problem } = first.table.shape
    if (problem !== undefined) throw new ConnectError(problem.reason, { hint: problem.remedy })
    const sample = (await this.#routerOf(name))(sampleOf(first))
    const shape = shapeOf(sample)
    const omittedColumns = [...first.table.shape.omitted, ...(first.unlogged ?? [])]
    const changed = new Set<string>()
    this.#changed.set(name, changed)
    return {
      estimatedRows,
      samples: [sample, asLaterUpdate(sample)],
      omittedColumns,
      losses: () => lossesOf(this.#context.config, name, omittedColumns, [...changed]),
      problem: problemOf(this.#context.config, name, first),
      scan: (keys) => this.#scan(parts, shape, keys),
    }
  }

  async watermark(table?: string, resendId?: string): ReturnType<SourceTables['watermark']> {
    const hasPassed = await this.#run(this.#reader.watermark())
    const { config } = this.#context
    // Wait only for captured tables. One that the filters now exclude keeps its stored state, in
    // which a reload may stay due forever.
    const captured = table === undefined ? await this.list() : []
    return async (offsets, setAside = []) => {
      const awaited =
        table === undefined ? captured.filter((it) => !setAside.includes(it)) : [table]
      const own = offsets.filter(({ partition }) => partition['server'] === config['topic.prefix'])
      const states = new Map(own.map(({ partition, offset }) => [partition['table'], offset]))
      const offset = states.get(undefined)
      if (!offset || offset['snapshot'] || offset['snapshot_requests']) return false
      if (resendId !== undefined && offset['resent'] !== resendId) return false
      if (config['snapshot.mode'] === 'initial_only') return true
      if (awaited.some((name) => states.get(name)?.['due'])) return false
      if (!(await this.#run(hasPassed(offset)))) return false
      const facts = table && states.get(table)?.['facts']
      if (table === undefined || this.#reader.isFollowed === undefined) return true
      return !!facts && this.#run(this.#reader.isFollowed(JSON.parse(String(facts)), table))
    }
  }

  async *#scan(parts: readonly string[], shape: string, keys: readonly RowKey[] | undefined) {
    for (const part of parts) {
      const scanAll = () => this.#scanPart(part, shape)
      const conditions = keys && (await this.#conditionsOf(part, keys))
      if (conditions === undefined) yield* scanAll()
      else
        yield* lookUp(
          conditions.map((it) => () => this.#select(part, shape, () => it)),
          scanAll,
        )
    }
  }

  async #conditionsOf(part: string, keys: readonly RowKey[]): Promise<string[] | undefined> {
    const { session } = this.#reader
    const lookup = KeyLookup.of(await this.#begin(part))
    await this.#run(session.rollback())
    const parsed = keys.flatMap((key) => lookup?.parse(key) ?? [])
    if (lookup === undefined || parsed.length < keys.length) return undefined
    return slices(parsed, keysPerQuery).map((slice) => lookup.conditionOf(slice, session.quote))
  }

  async *#scanPart(part: string, shape: string): AsyncGenerator<SourceRow[]> {
    const { session } = this.#reader
    for (let after: ChunkKey | undefined; ;) {
      const start = after
      const condition = ({ key }: ChunkTable<Raw>) =>
        start === undefined ? 'TRUE' : compareKey(session, key, '>', start)
      after = yield* this.#select(part, shape, condition)
      if (after === undefined) return
    }
  }

  /** Runs one transaction. Returns the last key if there may be more rows. */
  async *#select(
    part: string,
    shape: string,
    conditionOf: (from: ChunkTable<Raw>) => string,
  ): AsyncGenerator<SourceRow[], ChunkKey | undefined> {
    const { session, explain } = this.#reader
    const from = await this.#begin(part)
    if (shapeOf(sampleOf(from)) !== shape) {
      throw new RetriableError(`Table ${part} was altered during the verification`)
    }
    const { key, table, source } = from
    const lookup = KeyLookup.of(from)
    const check = await this.#checkOf(from)
    const route = await this.#routerOf(table.name)
    const sql = `${selectRows(from, conditionOf(from))}
      ORDER BY ${key.map(({ name }) => session.quote(name))} LIMIT ${rowsPerQuery}`
    let count = 0
    let last: Row<Raw> | undefined
    try {
      for await (const rows of session.stream(sql)) {
        const records: ConnectRecord[] = []
        for (const row of rows) table.read(records, row, source)
        for (const [at, record] of records.entries()) check(rows[at] as Row<Raw>, record)
        count += rows.length
        last = rows.at(-1) ?? last
        yield rows.map((row, at) => ({
          record: route(records[at] as ConnectRecord),
          key: lookup?.keyOf(row),
        }))
      }
    } catch (error) {
      // An error before the first row has ended the statement, and the connection remains usable.
      if (count === 0) await this.#run(session.rollback())
      throw explain(error)
    }
    await this.#run(session.rollback())
    return count < rowsPerQuery ? undefined : last?.slice(-key.length).map(String)
  }

  async #checkOf(from: ChunkTable<Raw>) {
    const names = [...from.columns.keys()]
    const mode = this.#context.config['field.name.adjustment.mode']
    const columns = (await this.#run(this.#reader.describe(from))).flatMap((column) => {
      const index = names.indexOf(column.name)
      return index < 0 ? [] : { ...column, index, field: adjustName(column.name, mode) }
    })
    const changed = this.#changed.get(from.table.name) as Set<string>
    return findingChangedValues<Raw>(sampleOf(from), columns, changed)
  }

  /** Gives records the topic that the source has stored for their table, if there is one. */
  async #routerOf(table: string): Promise<(record: ConnectRecord) => ConnectRecord> {
    const offset = await this.#context.offset({
      server: this.#context.config['topic.prefix'],
      table,
    })
    const topic = offset && parseState(table, offset).topic
    return (record) => (topic ? { ...record, topic } : record)
  }

  async #begin(part: string): Promise<ChunkTable<Raw>> {
    const { session } = this.#reader
    for (let attempt = 0; attempt < lockAttempts; attempt++) {
      const from = await this.#run(session.begin(part))
      if (from !== undefined) return from
      await this.#run(session.rollback())
      await sleep(this.#context.clock, lockRetryMs, this.#context.signal)
    }
    throw new RetriableError(`Table ${part} is locked`)
  }

  #run<T>(operation: Promise<T>): Promise<T> {
    return abortable(operation, this.#context.signal).catch((error) => {
      throw this.#reader.explain(error)
    })
  }
}

/** A column that the config excludes was not requested, so its absence is no loss. */
function lossesOf(
  config: CaptureConfig,
  table: string,
  omitted: readonly string[],
  changed: readonly string[],
): string[] {
  const isRequested = nameFilter(config['column.include.list'], config['column.exclude.list'])
  const lost = omitted.filter((column) => isRequested(`${table}.${column}`))
  const losses: string[] = []
  if (lost.length > 0) {
    losses.push(
      `The source does not capture ${lost.join(', ')} (generated, unpublished or of an unsupported type). To accept that, use column.exclude.list`,
    )
  }
  if (changed.length > 0) {
    losses.push(
      `The source's events change values of ${changed.join(', ')}. Check its settings for those types, such as time.precision.mode`,
    )
  }
  return losses
}

/** Names what makes a copy differ from its table by design, or prevents reading that in parts. */
function problemOf<Raw>(config: CaptureConfig, name: string, { table }: ChunkTable<Raw>) {
  const skipped = config['skipped.operations'].filter((op) => 'cud'.includes(op))
  if (table.primaryKey.length === 0) return 'The table has no primary key'
  if (skipped.length > 0) return `skipped.operations omits changes (${skipped})`
  if (config['snapshot.mode'] === 'initial_only') return 'snapshot.mode=initial_only omits changes'
  return overrideOf(config, name) && 'snapshot.select.statement.overrides omits rows or columns'
}

/** The fields and their types, whatever their order in a partition. */
function shapeOf({ key, value }: ConnectRecord): string {
  const after = value.schema?.type === 'struct' ? value.schema.fields[1]?.schema : undefined
  const [keyFields, valueFields] = [key.schema, after].map((schema) =>
    (schema?.type === 'struct' ? schema.fields : []).map((field) =>
      JSON.stringify([field.name, sqlType(field.schema)]),
    ),
  )
  return `${keyFields} ${valueFields?.sort()}`
}

/** The fields of a `source` block that all events of a table share. */
const constantFields = ['version', 'connector', 'name', 'db', 'schema', 'table']

/** An update of the same row, at another time and place in the log. */
function asLaterUpdate(read: ConnectRecord): ConnectRecord {
  const { schema } = read.value
  const event = changeEventOf(read) as ChangeEvent
  const blockOf = (name: string) => {
    const block = schema?.type === 'struct' && schema.fields.find((it) => it.name === name)?.schema
    const fields = block && block.type === 'struct' ? block.fields : []
    const values: Record<string, Value> = { string: 'true', int32: 1, int64: 1n }
    const varying = fields.filter((field) => !constantFields.includes(field.name))
    return Object.fromEntries(
      varying.map((field) => [field.name, values[field.schema.type] ?? null]),
    )
  }
  const source = { ...event.source, ...blockOf('source') }
  const times = { ts_ms: 1n, ts_us: 1n, ts_ns: 1n }
  const value = { ...event, ...times, op: 'u', source, transaction: blockOf('transaction') }
  return { ...read, value: { schema, value } }
}
