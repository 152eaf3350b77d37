/**
 * A snapshot holds a shared lock on each table, which keeps its definition stable and does not
 * block writes. But an ALTER TABLE waits for that lock, and every later statement on the table
 * queues behind the ALTER TABLE: one migration would stop the application for the rest of the
 * snapshot. The snapshot therefore ends as soon as a statement waits for it. Reloads, whose
 * transactions last for one chunk, then send the tables that it has not completed.
 */
import { RetriableError, sleep } from '@naru/connect-api'
import type { CaptureContext } from './capture-config.ts'
import { isOutbox } from './outboxes.ts'
import { overrideOf } from './select-overrides.ts'
import type { SnapshotTable } from './snapshot-events.ts'

/** The session of a snapshot, as another connection sees it. */
export interface LockHolder {
  /** Whether a statement of another session waits for one of its locks. */
  isBlocking(): Promise<boolean>
  /** Ends the session, also if it is waiting for the task to read its rows. */
  terminate(): Promise<unknown>
}

/** Well below PostgreSQL's `deadlock_timeout`, after which the application could be the victim. */
const minIntervalMs = 100
/** Keeps the checks of very many tables to a tenth of the time. */
const intervalsPerCheck = 10
const maxIntervalMs = 500

const interruption = (subject: string) =>
  new RetriableError(`${subject} ended because it blocked a statement`, {
    hint: 'The snapshot starts again. To let it complete, postpone DDL on the captured tables.',
  })

/** Terminates a session that blocks another, until it is disposed of. */
export class LockMonitor implements Disposable {
  readonly #disposal = new AbortController()
  #hasTerminated = false

  constructor(context: CaptureContext, holder: LockHolder) {
    context.resources.use(this)
    this.#run(context, holder).catch((err) => {
      if (!this.#disposal.signal.aborted) context.logger.warn('lock-monitor-failed', { err })
    })
  }

  get hasTerminated(): boolean {
    return this.#hasTerminated
  }

  /** Throws an error of the session, or the reason why the monitor has caused that error. */
  readonly rethrow = (error: unknown): never => {
    throw this.#hasTerminated ? interruption('The snapshot') : error
  };

  [Symbol.dispose](): void {
    this.#disposal.abort()
  }

  async #run({ clock, logger }: CaptureContext, holder: LockHolder): Promise<void> {
    const { signal } = this.#disposal
    for (let intervalMs = 0, isBlocking = false; !isBlocking;) {
      await sleep(clock, Math.max(minIntervalMs, Math.min(intervalMs, maxIntervalMs)), signal)
      if (signal.aborted) return
      const startMs = clock.monotonic()
      isBlocking = await holder.isBlocking()
      intervalMs = (clock.monotonic() - startMs) * intervalsPerCheck
    }
    if (signal.aborted) return
    this.#hasTerminated = true
    logger.info('snapshot-released-locks')
    await holder.terminate()
  }
}

/**
 * Returns tables whose rows end early if the monitor terminates the snapshot, and adds the names of
 * those to `unread`. For a table that no reload can complete, the task restarts instead, so such
 * tables come first.
 */
export function interruptibleTables<Raw>(
  context: CaptureContext,
  tables: readonly SnapshotTable<Raw>[],
  monitor: Pick<LockMonitor, 'hasTerminated'>,
  unread: Set<string>,
): SnapshotTable<Raw>[] {
  const { config, exactlyOnce } = context
  // A reload repeats the rows that were read, whereas a restart aborts their transaction.
  const hasReloads = !exactlyOnce && config['snapshot.mode'] !== 'initial_only'
  const canReload = ({ table }: SnapshotTable<Raw>) =>
    hasReloads &&
    table.shape.isReadable &&
    !isOutbox(context, table.name) &&
    overrideOf(config, table.name) === undefined
  async function* rowsOf(from: SnapshotTable<Raw>) {
    try {
      if (!monitor.hasTerminated) return yield* from.rows()
    } catch (error) {
      if (!monitor.hasTerminated) throw error
    }
    const { name } = from.table
    if (!canReload(from)) throw interruption(`The snapshot of ${name}`)
    unread.add(name)
  }
  return tables
    .toSorted((a, b) => Number(canReload(a)) - Number(canReload(b)))
    .map((from) => ({ ...from, rows: () => rowsOf(from) }))
}
