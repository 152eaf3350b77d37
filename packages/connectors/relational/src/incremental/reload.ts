import { ConnectError, type ConnectRecord, RetriableError } from '@naru/connect-api'
import type { CaptureContext } from '../capture/capture-config.ts'
import { rereadHeader } from '../capture/reread.ts'
import type { Due } from '../capture/table-state.ts'
import type { TableVersions } from '../capture/table-versions.ts'
import type { ChunkTable } from './chunk-session.ts'
import { type Progress, type QueuedTable, remainingSteps, type Step } from './snapshot-queue.ts'

/** DDL between the listing of a table and the reading of a chunk fails only one attempt. */
const maxAttempts = 5

/** Sends the rows that a change of a table has made due, and keeps the progress in its state. */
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

  /** Returns what takes the place of the row that an empty table cannot send. */
  absence<Raw>({ table, source }: ChunkTable<Raw>): ConnectRecord[] {
    const records: ConnectRecord[] = []
    if (this.#due.isRequired) table.absence(records, { ...source, snapshot: 'incremental' })
    return records
  }

  /** `part` is the partition of the record's row, or null if that is unknown. */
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
   * Returns the failure once it has persisted. The reload stays due, or a copy would lack rows.
   * A table that `isSetAside` gets one attempt, because the other reloads wait meanwhile.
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
