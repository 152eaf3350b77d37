/**
 * Keeps one bad row or table from stopping a source, and reports the state of each table.
 *
 * All tables share one log, so the source cannot wait at an event that it is unable to send. It
 * omits the event, reports the table as set aside, and stores an *omission* in its offset. From
 * time to time it reads the rows at fault again. Once they can be sent, it reloads the whole table,
 * which makes up for the omitted events. See docs/internals/TABLE-STATES.md.
 */
import type {
  ConnectError,
  ConnectRecord,
  RowKey,
  SourcePosition,
  TableProblem,
  TableStatus,
} from '@naru/connect-api'
import { formatRowKey } from '@naru/connect-api/internal'
import { isStruct, type SchemaAndValue } from '@naru/data'
import { keyTextOf } from '../verify/canonical.ts'
import type { CaptureContext } from './capture-config.ts'
import type { InvalidRow } from './captured-table.ts'
import { changeEventOf } from './envelope.ts'
import { asKeyDelete } from './key-delete.ts'
import { ReloadPacing } from './reload-pacing.ts'
import { baselineOf, revisionOf } from './table-revision.ts'
import type { TableState } from './table-state.ts'
import { allowsReload, canReload, needsDescription, type TableVersions } from './table-versions.ts'

/** The source has omitted events of a table, and owes its consumers a reload. */
interface Omission {
  /** The version of the last omitted event, which the reload must exceed. */
  readonly version: number
  readonly problem: TableProblem
  /** The latest rows at fault, as far as a query can find them. */
  readonly keys: readonly RowKey[]
}

/** Another session keeps the source from reading the rows that are due. */
interface Wait {
  readonly reason: string
  readonly sinceMs: number
  readonly dueMs: number
  /** Whether the source may try again. */
  isAwake: boolean
}

/** Resolves with the present events of some rows, or undefined if they cannot be read now. */
export type RowReader = (
  table: string,
  keys: readonly RowKey[],
) => Promise<ConnectRecord[] | undefined>

/** Every offset carries the omissions, so their number and size are limited. */
const limits = { tables: 64, keys: 8, keyLength: 256, textLength: 512 }
const pollIntervalMs = 1000
const retryIntervalMs = { min: 2000, max: 30_000 }
/** A busy table always has open transactions, and waiting for those is not worth a report. */
const reportedWaitMs = 3000
const waitRemedy = 'None is needed: the source continues to read the table after that.'
const keyRemedy = 'The table also needs a primary key, without which it cannot be reloaded.'
const loading: TableStatus = { state: 'LOADING' }
const following: TableStatus = { state: 'FOLLOWING' }

/** Omissions are part of the log's offset, so no position after one can commit without it. */
export function omissionsIn(offset: SourcePosition | null | undefined): Map<string, Omission> {
  return new Map(JSON.parse(String(offset?.['set_aside'] ?? '[]')))
}

export class TableHealth {
  readonly #context: CaptureContext
  readonly #versions: TableVersions
  readonly #omissions: Map<string, Omission>
  /** The tables of which this run of the task has omitted events. */
  readonly #recent = new Set<string>()
  /** The tables whose reload cannot read its next rows. The reload stays due. */
  readonly #unreadable = new Map<string, TableProblem>()
  readonly #retries = new Map<string, { readonly dueMs: number; readonly intervalMs: number }>()
  readonly #waits = new Map<string, Wait>()
  readonly #pacing = new ReloadPacing()
  #pollDueMs = 0

  constructor(
    context: CaptureContext,
    versions: TableVersions,
    stored: SourcePosition | undefined,
  ) {
    this.#context = context
    this.#versions = versions
    this.#omissions = omissionsIn(stored)
    versions.onInvalidRow = (row) => this.#omit(row)
    versions.onMissingRows = (table, error) => this.#onMissingRows(table, error)
    // Check these tables at the start: a new config may have solved a problem with their columns or
    // key, and the log may have no further change that would reveal it.
    for (const table of this.#omissions.keys()) versions.unchecked.add(table)
    // A reload that has omitted a row must not end, because copies would then delete that row.
    versions.mayLoad = (table) =>
      !this.#owesReload(table) &&
      this.#waits.get(table)?.isAwake !== false &&
      (!this.#unreadable.has(table) || this.#isRetryDue(table))
  }

  get offset(): SourcePosition {
    return this.#omissions.size === 0 ? {} : { set_aside: JSON.stringify([...this.#omissions]) }
  }

  /** Returns the records that can be sent, each for its topic. Sets the others' tables aside. */
  async screen(events: ConnectRecord[]): Promise<ConnectRecord[]> {
    const records = this.#versions.topics.route(events)
    const rejected = records.length > 0 ? await this.#context.findRejected?.(records) : undefined
    if (!rejected?.size) return records
    const deletes = new Map<ConnectRecord, ConnectRecord>()
    for (const [record, error] of rejected) {
      const table = revisionOf(record)?.table ?? ''
      // An error with a cause is that of a transform or a converter, and not about the size.
      const column = error.cause === undefined ? largestField(record) : undefined
      if (!this.#omit({ table, error, key: record.key, column })) throw error
      const reduced = asKeyDelete(record)
      if (reduced !== undefined) deletes.set(record, reduced)
    }
    const stillRejected = await this.#context.findRejected?.([...deletes.values()])
    return records
      .map((record) => deletes.get(record) ?? record)
      .filter((record) => !rejected.has(record) && !stillRejected?.has(record))
  }

  isUnreadable(table: string): boolean {
    return this.#unreadable.has(table)
  }

  /**
   * Sets aside a table whose reload has failed, and schedules another attempt.
   * @throws `error` if the worker does not support setting tables aside.
   */
  onUnreadable(table: string, error: ConnectError): void {
    if (this.#context.findRejected === undefined) throw error
    this.#unreadable.set(table, problemOf(error))
    this.#postpone(table)
    this.#versions.requeue(table)
  }

  /** Lets the reloads of other tables go first, at least until `dueMs`. */
  onWait(table: string, reason: string, dueMs: number): void {
    const sinceMs = this.#waits.get(table)?.sinceMs ?? this.#context.clock.monotonic()
    this.#waits.set(table, { reason, sinceMs, dueMs, isAwake: false })
  }

  get waitCount(): number {
    return this.#waits.size
  }

  /** Allows another attempt at the tables that have waited long enough. */
  wake(): void {
    const now = this.#context.clock.monotonic()
    for (const wait of this.#waits.values()) wait.isAwake = now >= wait.dueMs
  }

  onRead(table: string): void {
    this.#waits.delete(table)
    if (this.#unreadable.delete(table)) this.#retries.delete(table)
  }

  /** Starts the reloads that sinks have requested, and those whose rows have become valid. */
  async poll(read: RowReader): Promise<void> {
    const { clock, reloadRequests } = this.#context
    if (clock.monotonic() < this.#pollDueMs || this.#versions.needsCommit) return
    this.#pollDueMs = clock.monotonic() + pollIntervalMs
    for (const [table, omission] of [...this.#omissions]) {
      if (!this.#owesReload(table)) {
        // Forgetting the omission is safe: `needsCommit` was false above, so the table state that
        // makes up for it is already durable.
        for (const each of [this.#omissions, this.#recent, this.#retries]) each.delete(table)
      } else if (this.#mayReload(table) && this.#isRetryDue(table)) {
        this.#postpone(table)
        if (await this.#isCured(table, omission, read)) this.#reload(table)
      }
    }
    for (const [table, version] of reloadRequests?.() ?? []) {
      const state = this.#versions.stateOf(table)
      // A reload in progress is not started over, because other sinks are waiting for its end.
      const isNeeded = state && baselineOf(state) <= version && state.due?.rows !== 'all'
      if (isNeeded && !this.#omissions.has(table) && this.#mayReload(table)) this.#reload(table)
      else if (state && !state.due && needsDescription(this.#context.config, state)) {
        this.#versions.setDue(table, { version: state.version, rows: 'one', isRequired: true })
      }
    }
    this.report()
  }

  report({ isSnapshot = false } = {}): void {
    for (const table of this.#versions.names) {
      if (this.#versions.unlogged.has(table)) continue
      const { isDropped, due } = this.#versions.stateOf(table) as TableState
      if (due === undefined) for (const each of [this.#unreadable, this.#waits]) each.delete(table)
      const problem = this.#omissions.get(table)?.problem ?? this.#unreadable.get(table)
      const progress = isSnapshot || due?.rows === 'all' ? loading : following
      const status: TableStatus = problem
        ? { state: 'SET_ASIDE', ...problem }
        : (this.#waitingStatus(table) ?? progress)
      this.#context.reportTable(table, isDropped ? undefined : status)
    }
  }

  #waitingStatus(table: string): TableStatus | undefined {
    const [wait, now] = [this.#waits.get(table), this.#context.clock.monotonic()]
    if (wait === undefined || now - wait.sinceMs < reportedWaitMs) return undefined
    // The attempt is overdue if an earlier reload has the turn. The blocker may be gone by now.
    if (now - wait.dueMs > reportedWaitMs) return undefined
    return { state: 'WAITING', reason: wait.reason, remedy: waitRemedy }
  }

  /** False if the task must fail instead, because no reload could make up for what is omitted. */
  #maySetAside(table: string): boolean {
    const { config, findRejected } = this.#context
    const isKnown = this.#versions.stateOf(table) !== undefined
    return findRejected !== undefined && isKnown && allowsReload(config, table)
  }

  /**
   * Sets aside a table that cannot be read or sent. Normally this schedules a reload, which is
   * retried until it succeeds. A table without a usable key cannot be reloaded, so it gets an
   * omission instead.
   */
  #onMissingRows(table: string, error: ConnectError): boolean {
    if (!this.#maySetAside(table)) return false
    const { shape } = this.#versions.stateOf(table) as TableState
    if (shape?.isReadable === false)
      return this.#addOmission(table, { ...problemOf(error), column: shape.problem?.column }, [])
    this.#versions.update(table, { rows: 'replaced' })
    this.onUnreadable(table, error)
    this.#context.reportTable(table, { state: 'SET_ASIDE', ...problemOf(error) })
    return true
  }

  /** Returns false if the task must fail instead. */
  #omit({ table, error, key, column }: InvalidRow): boolean {
    if (!this.#maySetAside(table)) return false
    const keyText = formatRowKey(key?.value ?? null)?.slice(0, limits.keyLength)
    const { reason: text, remedy } = problemOf(error)
    const reason = text.startsWith('Cannot process') ? text : `Cannot process a row: ${text}`
    if (!this.#addOmission(table, { reason, remedy, key: keyText, column }, rowKeysOf(key)))
      return false
    this.#context.reportDropped(`an event of ${table}`, 'the table is set aside until a reload')
    return true
  }

  #addOmission(table: string, cause: TableProblem, rows: readonly RowKey[]): boolean {
    const old = this.#omissions.get(table)
    if (old === undefined && this.#omissions.size >= limits.tables) return false
    const { version, shape } = this.#versions.stateOf(table) as TableState
    const needsKey = shape?.isReadable === false && shape.problem === undefined
    const problem = needsKey ? { ...cause, remedy: `${cause.remedy} ${keyRemedy}` } : cause
    const texts = [...(old?.keys ?? []), ...rows].map((it) => JSON.stringify(it))
    const kept = [...new Set(texts)].filter(({ length }) => length <= limits.keyLength)
    const keys = kept.slice(-limits.keys).map((text) => JSON.parse(text))
    this.#omissions.set(table, { version, problem, keys })
    this.#recent.add(table)
    if (old === undefined) this.#context.reportTable(table, { state: 'SET_ASIDE', ...problem })
    return true
  }

  /**
   * Whether the rows at fault can be sent now. If there is no row to test, the problem counts as
   * solved once the task has restarted, which an operator does after correcting it.
   */
  async #isCured(table: string, omission: Omission, read: RowReader): Promise<boolean> {
    const records = omission.keys.length === 0 ? [] : await read(table, omission.keys)
    if (records === undefined) return false
    await this.screen(records)
    // If a row is still invalid, `read` or `screen` has stored a new omission.
    if (this.#omissions.get(table) !== omission) return false
    return records.length > 0 || !this.#recent.has(table)
  }

  /**
   * Whether no reload or truncation has followed the omitted events yet. A dropped table needs
   * none, because it is reloaded in any case if it returns.
   */
  #owesReload(table: string): boolean {
    const [state, omission] = [this.#versions.stateOf(table), this.#omissions.get(table)]
    if (omission === undefined || state?.isDropped) return false
    return state === undefined || baselineOf(state) <= omission.version
  }

  #mayReload(table: string): boolean {
    const { config, clock } = this.#context
    const state = this.#versions.stateOf(table)
    if (state === undefined || state.isDropped || !canReload(config, state)) return false
    return this.#pacing.allows(table, clock.monotonic())
  }

  #reload(table: string): void {
    this.#pacing.onStarted(table, this.#context.clock.monotonic())
    this.#versions.update(table, { rows: 'requested' })
  }

  #isRetryDue(table: string): boolean {
    return this.#context.clock.monotonic() >= (this.#retries.get(table)?.dueMs ?? 0)
  }

  #postpone(table: string): void {
    const last = this.#retries.get(table)?.intervalMs
    const intervalMs = last ? Math.min(2 * last, retryIntervalMs.max) : retryIntervalMs.min
    this.#retries.set(table, { intervalMs, dueMs: this.#context.clock.monotonic() + intervalMs })
  }
}

function problemOf({
  message,
  hint = 'Correct the table, or exclude it.',
}: ConnectError): TableProblem {
  return { reason: message.slice(0, limits.textLength), remedy: hint.slice(0, limits.textLength) }
}

function rowKeysOf(key: SchemaAndValue | undefined): RowKey[] {
  const { schema, value } = key ?? {}
  if (schema?.type !== 'struct' || !isStruct(value)) return []
  return [schema.fields.map((field) => keyTextOf(field.schema, value[field.name] ?? null))]
}

function largestField(record: ConnectRecord): string | undefined {
  const { before, after } = changeEventOf(record) ?? {}
  const lengthOf = (value: unknown) => (value as { length?: number } | null)?.length ?? 0
  const fields = [before, after].flatMap((row) => Object.entries(row ?? {}))
  return fields.sort(([, a], [, b]) => lengthOf(b) - lengthOf(a))[0]?.[0]
}
