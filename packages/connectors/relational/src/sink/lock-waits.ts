/**
 * Spaces a sink's attempts at a table that another session has locked.
 *
 * A statement gives up on a lock after about a second. For that time, the task writes no other
 * table, and if the statement is DDL, new readers of the table queue behind it. Attempts therefore
 * get about a quarter of the task's time at most, however many tables wait. If the database shows
 * that the blocking transaction still runs, there is no attempt at all.
 */
import { sleep, type TaskContext } from '@naru/connect-api'
import { LockTimeout } from './blockers.ts'
import type { SinkDatabase } from './sink-database.ts'

type Context = Pick<TaskContext<unknown>, 'clock' | 'logger' | 'signal' | 'reportWarning'>

interface Wait {
  readonly error: LockTimeout
  readonly attempts: number
  readonly failedMs: number
  readonly dueMs: number
  /** When the caller last wanted an attempt. */
  askedMs: number
}

/** The pause after an attempt, as a multiple of its duration, is at least this. */
const pauseFactor = 4
/** Repeated failures lengthen the pause up to this many times. */
const maxGrowth = 4
/** A transaction can release a lock before it ends, as by ROLLBACK TO SAVEPOINT. */
const maxPauseMs = 300_000
/** After this long, the table presumably belongs to another task. */
const abandonedMs = 120_000
const pollIntervalMs = 500

export class LockWaits {
  readonly #context: Context
  readonly #database: Pick<SinkDatabase, 'isAnyRunning'>
  readonly #waits = new Map<string, Wait>()

  constructor(context: Context, database: Pick<SinkDatabase, 'isAnyRunning'>) {
    this.#context = context
    this.#database = database
  }

  has(id: string): boolean {
    return this.#waits.has(id)
  }

  /**
   * Runs `action`, unless it is too early after a lock timeout of an action with the same `id`.
   * @throws LockTimeout in either case.
   */
  async attempt(id: string, action: () => Promise<void>): Promise<void> {
    const { clock } = this.#context
    const wait = this.#waits.get(id)
    if (wait !== undefined && (await this.#isEarly(wait))) throw wait.error
    this.#waits.delete(id)
    const startMs = clock.monotonic()
    try {
      await action()
    } catch (error) {
      if (error instanceof LockTimeout) this.#add(id, error, (wait?.attempts ?? 0) + 1, startMs)
      throw error
    }
  }

  /** Repeats `action` until it gets its locks, for a task that cannot pause a single table. */
  async persist(action: () => Promise<void>): Promise<void> {
    const { clock, logger, signal, reportWarning } = this.#context
    let reason: string | undefined
    try {
      for (;;) {
        try {
          return await this.attempt('', action)
        } catch (error) {
          if (!(error instanceof LockTimeout)) throw error
          if (error.message !== reason) logger.warn('sink-waiting', { reason: error.message })
          reason = error.message
          reportWarning?.(reason)
        }
        await sleep(clock, pollIntervalMs, signal)
        signal.throwIfAborted()
      }
    } finally {
      if (reason !== undefined) reportWarning?.(undefined)
    }
  }

  async #isEarly(wait: Wait): Promise<boolean> {
    wait.askedMs = this.#context.clock.monotonic()
    if (wait.askedMs < wait.dueMs) return true
    const transactions = wait.error.blockers.flatMap(({ transaction }) => transaction ?? [])
    if (transactions.length === 0 || wait.askedMs - wait.failedMs > maxPauseMs) return false
    return (await this.#database.isAnyRunning?.(transactions)) ?? false
  }

  #add(id: string, error: LockTimeout, attempts: number, startMs: number): void {
    const now = this.#context.clock.monotonic()
    for (const [other, { askedMs }] of this.#waits)
      if (now - askedMs > abandonedMs) this.#waits.delete(other)
    // A backup locks every table. If its end can be seen, the tables need not take turns.
    const isWatched = attempts === 1 && error.blockers.some(({ transaction }) => transaction)
    const turns = isWatched ? 1 : Math.max(this.#waits.size + 1, Math.min(attempts, maxGrowth))
    const dueMs = now + Math.min(pauseFactor * turns * (now - startMs), maxPauseMs)
    this.#waits.set(id, { error, attempts, failedMs: now, dueMs, askedMs: now })
  }
}
