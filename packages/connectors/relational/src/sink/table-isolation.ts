/** Confines the failure of a copying sink to the table that has caused it. See TABLE-STATES.md. */
import { isDeepStrictEqual } from 'node:util'
import type { ConnectError, SinkRecord, SinkTaskContext } from '@naru/connect-api'
import { isPermanent, revisionOf, withoutAdvice, withVersionOf } from '../capture/table-revision.ts'
import { type Cell, rowChange } from './row-change.ts'
import { policyOf, type sinkKeys } from './sink-config.ts'

type Context = Pick<SinkTaskContext<typeof sinkKeys>, 'config' | 'setAside'>
/** May have stored some of the records if it rejects. A copying sink can store those again. */
type Write = (records: readonly SinkRecord[]) => Promise<void>

export class TableIsolation {
  readonly #context: Context
  readonly #write: Write

  constructor(context: Context, write: Write) {
    this.#context = context
    this.#write = write
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    const error = await this.#attempt(records)
    if (error === undefined) return
    if (!this.#canSetAside || !records.some(revisionOf)) throw error
    const partitions = Map.groupBy(records, (it) => `${it.partition} ${it.originalTopic}`)
    for (const group of partitions.values()) await this.#putUntilFailure(group)
  }

  /** @throws `failure` if the record has no table version. */
  #setAside(record: SinkRecord, failure: ConnectError): void {
    const table = revisionOf(record)?.table
    if (table === undefined) throw failure
    const error = withoutAdvice(failure)
    this.#context.setAside?.({
      table,
      error,
      record,
      offset: record.offset,
      column: blamedColumn(error.message, this.#cellsOf(record) ?? []),
      accepts: (later) => this.#accepts(record, later),
    })
  }

  get #canSetAside(): boolean {
    return this.#context.setAside !== undefined && policyOf(this.#context.config).keepsCopies
  }

  /** Starts with a single record, because the first one is at fault when a table is tried again. */
  async #putUntilFailure(records: readonly SinkRecord[]): Promise<void> {
    for (let start = 0, size = 1; start < records.length; ) {
      const error = await this.#attempt(records.slice(start, start + size))
      if (error === undefined) {
        start += size
        size *= 4
      } else if (size > 1) size = 1
      else return this.#setAside(records[start] as SinkRecord, error)
    }
  }

  /** Only the database can tell, so the row is written. */
  async #accepts(failed: SinkRecord, later: SinkRecord): Promise<boolean> {
    const [before, after] = [failed, later].map((it) => this.#cellsOf(it)?.map(({ name }) => name))
    if (after === undefined) return false
    // The row was deleted, or has other columns.
    if (!isDeepStrictEqual(before, after)) return true
    return (await this.#attempt([withVersionOf(failed, later)])) === undefined
  }

  /** Undefined if the record is invalid. */
  #cellsOf(record: SinkRecord): Cell[] | undefined {
    try {
      const change = rowChange(record, this.#context.config)
      return typeof change === 'string' ? [] : [...change.key, ...change.cells]
    } catch (error) {
      if (isPermanent(error)) return undefined
      throw error
    }
  }

  async #attempt(records: readonly SinkRecord[]): Promise<ConnectError | undefined> {
    try {
      await this.#write(records)
      return undefined
    } catch (error) {
      if (isPermanent(error)) return error
      throw error
    }
  }
}

/** The errors of a database name a column, or quote a value, or for a NUL only that byte. */
export function blamedColumn(
  message: string,
  cells: readonly Pick<Cell, 'name' | 'value'>[],
): string | undefined {
  const named = /\b(?:column|field)(?: name)? (?:["'`]([^"'`]+)|([^\s:]+))/i.exec(message)
  const isQuoted = ({ value }: Pick<Cell, 'value'>) =>
    typeof value === 'string' &&
    (message.endsWith('0x00') ? value.includes('\0') : message.endsWith(`: "${value}"`))
  const cell = cells.find(({ name }) => name === (named?.[1] ?? named?.[2])) ?? cells.find(isQuoted)
  return cell?.name ?? named?.[1]
}
