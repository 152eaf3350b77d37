/**
 * Shows the tables as they were at the binlog's position. By the time the source reads a delete,
 * the child rows that it cascaded to are gone, and MySQL cannot query the past.
 *
 * The source therefore keeps a read view open. `recent` adds the rows that the log has changed
 * since. New views are opened regularly, and each takes over once the log has reached it, which
 * bounds both `recent` and the server's undo log.
 */
import type { Session } from '../../connection.ts'
import { selectRows } from '../chunk-session.ts'
import { openSession, type SourceContext } from '../source-config.ts'
import type { Select } from './find-children.ts'
import { RecentRows } from './recent-rows.ts'

/** Tells whether the log has delivered all that was visible when it was taken. */
export type Watermark = () => Promise<boolean>

export interface OpenView {
  readonly session: Session
  readonly isReached: Watermark
}

interface View extends OpenView {
  readonly generation: number
  /** Whether `recent` has every change that the log has delivered since the view was opened. */
  isComplete: boolean
}

const renewalIntervalMs = 1000
/** Lets the server end the view of a stalled task, since a view keeps it from purging undo logs. */
const idleTimeoutSeconds = 600

export class ReadViews {
  readonly recent = new RecentRows()
  readonly #context: SourceContext
  readonly #watermark: () => Promise<Watermark>
  readonly #idle: Session[] = []
  #active: View | undefined
  #next: View | undefined
  #dueMs = 0
  /** The number of views that have been opened. */
  generation = 0

  constructor(context: SourceContext, watermark: () => Promise<Watermark>) {
    this.#context = context
    this.#watermark = watermark
  }

  /** Whether the active view and `recent` are known to add up to the tables. */
  get isExact(): boolean {
    return this.#active?.isComplete === true
  }

  /** Takes over the view of the initial snapshot. Call this before any other view is opened. */
  async adopt(view: OpenView): Promise<void> {
    try {
      await view.session.query(`SET wait_timeout = ${idleTimeoutSeconds}`)
      this.#next = { ...view, generation: ++this.generation, isComplete: true }
    } catch {
      // The server has ended the view, so actions are missed until the next one.
      view.session.connection.destroy()
    }
  }

  /** Opens the next view if that is due. */
  async renew(): Promise<void> {
    await this.#activate()
    const now = this.#context.clock.monotonic()
    if (this.#next !== undefined || (this.isExact && now < this.#dueMs)) return
    this.#dueMs = now + renewalIntervalMs
    const session = await this.#begin()
    const isReached = await this.#watermark()
    this.#next = { session, isReached, generation: ++this.generation, isComplete: true }
    await this.#activate()
  }

  /** Undefined if the log has not reached a view. */
  async reader(): Promise<Select | undefined> {
    if (!this.isExact) await this.#activate()
    const session = this.#active?.session
    if (session === undefined) return undefined
    return async (sql) => {
      const rows = await selectRows(session, sql)
      // Releases the metadata lock, which would block DDL.
      await session.query('ROLLBACK TO SAVEPOINT unlocked')
      return rows
    }
  }

  /** Call this after a change that `recent` cannot record. Only a later view is sure to have it. */
  async invalidate(): Promise<void> {
    this.recent.clear()
    if (this.#next !== undefined) this.#next.isComplete = false
    await this.#end(this.#active)
    this.#active = undefined
  }

  /** Call this after the tables' definitions have changed. */
  async reset(): Promise<void> {
    await this.invalidate()
    await this.#end(this.#next)
    this.#next = undefined
  }

  async #activate(): Promise<void> {
    const next = this.#next
    if (next === undefined || !(await next.isReached())) return
    await this.#end(this.#active)
    this.#active = next
    this.#next = undefined
    // The log can deliver a transaction before it is visible, so the changes of the generation
    // before the view are kept too.
    if (next.isComplete) this.recent.prune(next.generation - 1)
  }

  async #begin(): Promise<Session> {
    const reused = this.#idle.pop()
    const session = reused ?? (await openSession(this.#context))
    try {
      if (reused === undefined) await prepareView(session)
      await beginView(session)
      return session
    } catch (error) {
      if (reused === undefined) throw error
      session.connection.destroy()
      return this.#begin()
    }
  }

  async #end(view: View | undefined): Promise<void> {
    await view?.session.query('ROLLBACK').then(
      () => this.#idle.push(view.session),
      () => view.session.connection.destroy(),
    )
  }
}

export async function prepareView(session: Session, idleSeconds = idleTimeoutSeconds) {
  await session.query(`SET lock_wait_timeout = 1, wait_timeout = ${idleSeconds}`)
  await session.query('SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ')
}

export async function beginView(session: Session): Promise<void> {
  await session.query('START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY')
  await session.query('SAVEPOINT unlocked')
}
