/**
 * Keeps one failing table from stopping a sink that maintains copies of a database's tables.
 *
 * If a batch fails permanently, its records are written again partition by partition, to find the
 * record at fault. That record's table is *set aside*: the worker pauses the partition there and
 * retries it later, while the other partitions continue. See docs/internals/TABLE-STATES.md.
 */
import { isDeepStrictEqual } from 'node:util'
import type { ConnectError, SinkRecord, SinkTaskContext } from '@naru/connect-api'
import { isPermanent, revisionOf, withoutAdvice, withVersionOf } from '../capture/table-revision.ts'
import { type Cell, rowChange } from './row-change.ts'
import { policyOf, type sinkKeys } from './sink-config.ts'

type Context = Pick<SinkTaskContext<typeof sinkKeys>, 'config' | 'setAside'>
/**
 * May store some records and then reject. Repeating them is safe, since copies are written by key.
 */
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

  /**
   * Writes slices of growing size, and returns to a single record after a failure. The first slice
   * is one record, because the retry of a paused partition begins with the record at fault.
   */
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

  /**
   * Whether a later record with the failed record's key shows that the row has been corrected. The
   * worker then asks the source to send the table again. Only the database knows which values its
   * types and constraints allow, so the test is to actually write the later row.
   */
  async #accepts(failed: SinkRecord, later: SinkRecord): Promise<boolean> {
    const [before, after] = [failed, later].map((it) => this.#cellsOf(it)?.map(({ name }) => name))
    if (after === undefined) return false
    // If the row was deleted or its columns have changed, assume that the bad value is gone.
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

/**
 * Finds the column that a database's error is about. The message may name the column or quote its
 * value. For text with a NUL character, it mentions only the byte 0x00.
 */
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
