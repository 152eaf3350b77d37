/**
 * Names the *blockers* of a sink's statement: the sessions whose locks it has waited for in vain. A
 * database shows them only while the statement waits, so a second connection has to ask.
 */
import { BlockedError, type TaskContext } from '@naru/connect-api'

export interface Blocker {
  /** As in `process 7 (user report)`. */
  readonly name: string
  /** Identifies its transaction, if the database can later tell whether that still runs. */
  readonly transaction?: string | undefined
}

export interface LockMonitoring {
  isTimeout(error: unknown): boolean
  /** Opens the second connection. The result returns the present blockers of the first. */
  connect(): Promise<() => Promise<readonly Blocker[]>>
  /** What the operator can do if no blocker is found. */
  readonly hint?: string
}

/** A statement has given up on a lock, and has had no effect. */
export class LockTimeout extends BlockedError {
  readonly blockers: readonly Blocker[]

  constructor(blockers: readonly Blocker[], hint?: string) {
    const names = blockers.slice(0, maxNames).map(({ name }) => name)
    const remedy = 'None is needed: the table continues when that lock is released.'
    super(`Waiting for a lock of ${names.join(', ') || 'another session'} in the target`, {
      hint: blockers.length === 0 && hint ? `${remedy} ${hint}` : remedy,
    })
    this.blockers = blockers
  }
}

const maxNames = 5
/** Well below the lock timeout of about a second. Most statements end before the first check. */
const checkIntervalMs = 300
const reconnectDelayMs = 10_000

/** Returns a function that awaits a statement, and turns its lock timeout into a `LockTimeout`. */
export function namingBlockers(
  { clock, logger }: Pick<TaskContext<unknown>, 'clock' | 'logger'>,
  monitoring: LockMonitoring,
): <T>(statement: Promise<T>) => Promise<T> {
  let connection: ReturnType<LockMonitoring['connect']> | undefined
  let reconnectMs = 0
  async function findBlockers(): Promise<readonly Blocker[]> {
    if (clock.monotonic() < reconnectMs) return []
    try {
      connection ??= monitoring.connect()
      return await (await connection)()
    } catch (err) {
      // The names are only a diagnosis, so the task goes on without them.
      logger.debug('blockers-not-found', { err })
      connection = undefined
      reconnectMs = clock.monotonic() + reconnectDelayMs
      return []
    }
  }
  return async (statement) => {
    let blockers: readonly Blocker[] = []
    let isRunning = true
    const schedule = () => clock.setTimer(checkIntervalMs, () => void check())
    const check = async (): Promise<void> => {
      const found = await findBlockers()
      if (found.length > 0) blockers = found
      if (isRunning) timer = schedule()
    }
    let timer = schedule()
    try {
      return await statement
    } catch (error) {
      throw monitoring.isTimeout(error) ? new LockTimeout(blockers, monitoring.hint) : error
    } finally {
      isRunning = false
      timer.cancel()
    }
  }
}
