/**
 * Tracks the rows that a source must send again after a table-wide change
 * (capture/table-version.ts). Either `all` rows are due, because they have changed without events,
 * or just `one`, whose header announces the new version to sinks even if the table is idle. The
 * progress is stored in the table's state, so a restart continues where it stopped.
 */
import { ConnectError, type ConnectRecord, RetriableError } from '@naru/connect-api'
import type { CaptureContext } from '../capture/capture-config.ts'
import { rereadHeader } from '../capture/reread.ts'
import type { Due } from '../capture/table-state.ts'
import type { TableVersions } from '../capture/table-versions.ts'
import type { ChunkTable } from './chunk-session.ts'
import { type Progress, type QueuedTable, remainingSteps, type Step } from './snapshot-queue.ts'

/** An attempt can fail merely because DDL ran between listing the table and reading a chunk. */
const maxAttempts = 5

export class Reload {
  readonly table: string
  readonly version: number
  readonly #context: CaptureContext
  readonly #versions: TableVersions
  #due: Due
  #failures = 0

  constructor(
    context: CaptureContext,
    versions: TableVersions,
    { table, ...due }: Due & { readonly table: string },
  ) {
    this.#context = context
    this.#versions = versions
    this.#due = due
    this.table = table
    this.version = due.version
    if (due.rows === 'all') context.logger.info('table-reload-started', { table })
  }

  get chunkSize(): number {
    return this.#due.rows === 'one' ? 1 : this.#context.config['incremental.snapshot.chunk.size']
  }

  /** Undefined if the catalog lacks the table. */
  plan(tables: readonly QueuedTable[]): Step[] | undefined {
    const parts = tables.filter(({ capturedAs }) => capturedAs === this.table)
    return parts.length === 0 ? undefined : remainingSteps(parts, this.#due.progress)
  }

  /** Returns the made-up delete that announces the version of an empty table, if one is needed. */
  absence<Raw>({ table, source }: ChunkTable<Raw>): ConnectRecord[] {
    const records: ConnectRecord[] = []
    if (this.#due.isRequired) table.absence(records, { ...source, snapshot: 'incremental' })
    return records
  }

  /**
   * Adds the header that says whether consumers have had the row before. `part` is the row's
   * partition in the database, or null if that is unknown.
   */
  mark(record: ConnectRecord, part?: unknown): ConnectRecord {
    const { reread = 'repeat', newParts } = this.#due
    const isNew = newParts?.some((id) => part === null || id === String(part))
    const header = rereadHeader(isNew ? 'new' : reread)
    return { ...record, headers: [...(record.headers ?? []), header] }
  }

  advance(progress: Progress, isEmpty: boolean): void {
    this.#failures = 0
    if (!isEmpty) this.#versions.onDescribed(this.table)
    if (this.#due.rows === 'one' && !isEmpty) this.complete()
    else this.#set({ ...this.#due, progress })
  }

  complete(): void {
    const { table } = this
    if (this.#due.rows === 'one') {
      if (this.#due.isRequired) this.#versions.onDescribed(table)
      this.#versions.setDue(table, undefined)
      return
    }
    this.#versions.endLoad(table)
    this.#context.logger.info('table-reload-completed', { table })
  }

  /**
   * Counts a failed attempt, and returns an error once the attempts are used up. The reload stays
   * due even then, because sinks would otherwise lack rows. A table that is already set aside gets
   * only one attempt, because the other reloads wait meanwhile.
   */
  fail(error: unknown, isSetAside: boolean): ConnectError | undefined {
    if (error instanceof RetriableError || !(error instanceof ConnectError)) throw error
    if (++this.#failures < maxAttempts && !isSetAside) return undefined
    return new ConnectError(`Cannot reload ${this.table}: ${error.message}`, {
      cause: error,
      hint: `${error.hint ?? 'Correct the cause.'} The reload then continues.`,
    })
  }

  #set(due: Due): void {
    this.#due = due
    this.#versions.setDue(this.table, due)
  }
}
