/**
 * Keeps one failing table from stopping a sink that maintains copies of a database's tables.
 *
 * If a batch fails permanently, its records are written again partition by partition, to find the
 * record at fault. That record's table is set aside: the worker pauses the partition there and
 * retries it later, while the other partitions continue. A table that another session has locked
 * *waits* in the same way. See docs/internals/TABLE-STATES.md.
 */
import { isDeepStrictEqual } from 'node:util'
import type { ConnectError, SinkRecord, SinkTaskContext } from '@naru/connect-api'
import { isPermanent, revisionOf, withoutAdvice, withVersionOf } from '../capture/table-revision.ts'
import { LockTimeout } from './blockers.ts'
import { LockWaits } from './lock-waits.ts'
import { type Cell, rowChange } from './row-change.ts'
import { policyOf, type sinkKeys } from './sink-config.ts'
import type { SinkDatabase } from './sink-database.ts'

type Context = Pick<
  SinkTaskContext<typeof sinkKeys>,
  'config' | 'setAside' | 'clock' | 'logger' | 'signal' | 'reportWarning'
>
/**
 * May store some records and then reject. Repeating them is safe, since copies are written by key.
 */
type Write = (records: readonly SinkRecord[]) => Promise<void>

export class TableIsolation {
  readonly #context: Context
  readonly #write: Write
  /** By topic, or by the id of an action. */
  readonly #waits: LockWaits

  constructor(context: Context, database: SinkDatabase, write: Write) {
    this.#context = context
    this.#write = write
    this.#waits = new LockWaits(context, database)
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    // The records of a table that waits would probably fail the whole batch.
    const isWaiting = (record: SinkRecord) => this.#waits.has(record.originalTopic)
    const others = records.filter((record) => !isWaiting(record))
    const error = await this.#attempt(others)
    const isIsolable = () => error instanceof LockTimeout || others.some(revisionOf)
    if (error !== undefined && !(this.#canSetAside && isIsolable())) throw error
    const rest = error === undefined ? records.filter(isWaiting) : records
    const partitions = Map.groupBy(rest, (it) => `${it.partition} ${it.originalTopic}`)
    for (const group of partitions.values()) await this.#putUntilFailure(group)
  }

  /** Repeats `action` after a lock timeout, unless its table can wait while the others go on. */
  untilUnlocked(action: () => Promise<void>): Promise<void> {
    return this.#canSetAside ? action() : this.#waits.persist(action)
  }

  /** Runs an action of `afterBacklog`, which the worker repeats after a lock timeout. */
  runAction(id: string, action: () => Promise<void>): Promise<void> {
    return this.#canSetAside ? this.#waits.attempt(id, action) : this.#waits.persist(action)
  }

  /** @throws `failure` if it is permanent, and the record has no table version. */
  #setAside(record: SinkRecord, failure: ConnectError): void {
    const topic = failure instanceof LockTimeout ? record.originalTopic : undefined
    const table = revisionOf(record)?.table ?? topic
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
   * is one record, because the retry of a paused partition begins with the record at fault. A
   * lock stops the partition at the start of the slice, since a search would wait for it again.
   */
  async #putUntilFailure(records: readonly SinkRecord[]): Promise<void> {
    for (let start = 0, size = 1; start < records.length;) {
      const error = await this.#attempt(records.slice(start, start + size))
      if (error === undefined) {
        start += size
        size *= 4
      } else if (size > 1 && !(error instanceof LockTimeout)) size = 1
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
    const error = await this.#attempt([withVersionOf(failed, later)])
    // The worker tests a record only once, so a lock must not pass for a rejection.
    return error === undefined || error instanceof LockTimeout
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
    const topic = records[0]?.originalTopic
    const isOneTopic = topic !== undefined && records.every((it) => it.originalTopic === topic)
    try {
      if (isOneTopic && this.#canSetAside)
        await this.#waits.attempt(topic, () => this.#write(records))
      else await this.#write(records)
      return undefined
    } catch (error) {
      if (error instanceof LockTimeout || isPermanent(error)) return error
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
