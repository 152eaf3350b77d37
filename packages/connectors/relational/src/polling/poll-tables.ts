import { abortable, type SourceBatch, sleep } from '@naru/connect-api'
import type { PolledDatabase } from './polled-database.ts'
import { PolledTable } from './polled-table.ts'
import { type PollingContext, waitsForTransactions } from './polling-config.ts'
import { selectTables } from './table-selection.ts'
import { DroppedMicros } from './time-precision.ts'
import { remainderOfSecond } from './timestamps.ts'

/** A server reads its clock for a statement an instant before other sessions can see it run. */
const clockMarginMs = 250
const barrierIntervalMs = 100
const warningIntervalMs = 30_000
/** The checks for rows behind the offsets pause this many times as long as they take. */
const checkPauseFactor = 50

/** Runs a JDBC source task. `explain` turns a driver's error into a `ConnectError`. */
export async function* pollTables(
  context: PollingContext,
  connect: () => Promise<PolledDatabase>,
  explain: (error: unknown) => unknown,
): AsyncGenerator<SourceBatch> {
  const { clock, config, signal } = context
  try {
    const poller = new Poller(context, await abortable(connect(), signal))
    while (!signal.aborted) {
      yield* poller.poll()
      await sleep(clock, config['poll.interval.ms'], signal)
    }
  } catch (error) {
    if (!signal.aborted) throw explain(error)
  }
}

/**
 * A transaction draws an id or a time before it commits, so a lower value can appear after a higher
 * one. Each poll therefore finds the highest new value, waits for the transactions that are open
 * after that, and only then reads up to the value. Later transactions draw higher ones.
 */
class Poller {
  readonly #context: PollingContext
  readonly #database: PolledDatabase
  readonly #dropped: DroppedMicros
  #tables = new Map<string, PolledTable>()
  #discoveryDueMs = 0
  #checkDueMs = 0

  constructor(context: PollingContext, database: PolledDatabase) {
    this.#context = context
    this.#database = database
    this.#dropped = new DroppedMicros(context)
  }

  async *poll(): AsyncGenerator<SourceBatch> {
    const { clock, config } = this.#context
    if (clock.monotonic() >= this.#discoveryDueMs) yield* this.#discover()
    if (waitsForTransactions(config) && clock.monotonic() >= this.#checkDueMs) yield* this.#check()
    const limits = new Map<PolledTable, string | undefined>()
    const delayMs = Math.max(config['timestamp.delay.interval.ms'], clockMarginMs)
    const cutoffMs = (await this.#database.now()) - delayMs
    for (const table of this.#tables.values()) {
      const limit = await table.findLimit(cutoffMs)
      if (limit !== undefined || config.mode === 'bulk') limits.set(table, limit)
    }
    if (limits.size > 0 && config.mode.startsWith('timestamp'))
      await this.#awaitSecond(limits.values())
    if (limits.size > 0 && waitsForTransactions(config)) yield* this.#awaitTransactions()
    for (const [table, limit] of limits) yield* table.read(limit)
  }

  async *#check(): AsyncGenerator<SourceBatch> {
    const { clock } = this.#context
    const startMs = clock.monotonic()
    const batches: SourceBatch[] = []
    for (const table of this.#tables.values()) batches.push(...(await table.check()))
    this.#checkDueMs = startMs + checkPauseFactor * (clock.monotonic() - startMs)
    yield* batches
  }

  async *#discover(): AsyncGenerator<SourceBatch> {
    const { clock, config, logger } = this.#context
    const known = this.#tables
    this.#tables = new Map()
    for (const selection of await selectTables(this.#context, this.#database)) {
      const { name } = selection
      const table =
        known.get(name) ?? new PolledTable(this.#context, this.#database, selection, this.#dropped)
      if (!known.delete(name)) yield* table.start()
      this.#tables.set(name, table)
    }
    for (const table of known.keys()) logger.warn('table-removed', { table })
    this.#discoveryDueMs = clock.monotonic() + config['table.poll.interval.ms']
  }

  /**
   * Waits until no new row can get the timestamp of one of the limits. The next poll starts after
   * the limit, and would miss such a row. A column may store whole seconds, so a row that is
   * written at 12:00:00.4 can have the same timestamp as one that was read at 12:00:00.1.
   *
   * The cutoff normally keeps the limits far enough in the past. But if an application writes the
   * local time of a zone west of `db.timezone`, even its newest row seems hours old.
   */
  async #awaitSecond(limits: Iterable<string | undefined>): Promise<void> {
    const { clock, signal } = this.#context
    const nowMs = (await this.#database.now()) - clockMarginMs
    const waitMs = Math.max(...[...limits].map((limit = '') => remainderOfSecond(limit, nowMs)))
    if (waitMs > 0) await sleep(clock, waitMs, signal)
    signal.throwIfAborted()
  }

  async *#awaitTransactions(): AsyncGenerator<SourceBatch> {
    const { clock, logger, signal } = this.#context
    const startMs = clock.monotonic()
    const pending = await this.#database.barrier()
    for (let warnings = 0; ;) {
      const transactions = await pending()
      if (transactions.length === 0) return
      const waitedMs = Math.round(clock.monotonic() - startMs)
      if (waitedMs >= (warnings + 1) * warningIntervalMs) {
        warnings++
        logger.warn('waiting-for-transactions', { transactions, waitedMs })
      }
      yield { records: [] }
      await sleep(clock, waitedMs < 1000 ? barrierIntervalMs : 1000, signal)
      signal.throwIfAborted()
    }
  }
}
