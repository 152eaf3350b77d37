import type { SourcePosition } from '@naru/connect-api'
import { LogCursor } from '@naru/relational'
import type { Session } from '../../connection.ts'
import { highWatermark } from '../chunk-session.ts'
import { openSession, type SourceContext } from '../source-config.ts'
import { beginView, type OpenView, prepareView } from './read-views.ts'

/** The view is idle for as long as the snapshot takes. */
const idleTimeoutSeconds = 86_400

/**
 * Opens a read view (read-views.ts) at the start of the initial snapshot, for the binlog reader to
 * use afterwards. A view cannot be opened in the past. Without this one, the source could not
 * reconstruct the foreign key cascades that ran during the snapshot, and would have to read their
 * tables a second time.
 */
export class SnapshotView {
  readonly #session: Session
  #cursor = new LogCursor({})
  #view: OpenView | undefined

  /** Connects in advance, because cascades between the snapshot's start and `begin` are missed. */
  static async connect(context: SourceContext): Promise<SnapshotView> {
    const session = await openSession(context)
    await prepareView(session, idleTimeoutSeconds)
    return new SnapshotView(session)
  }

  private constructor(session: Session) {
    this.#session = session
  }

  get position(): SourcePosition {
    return this.#cursor.position
  }

  get offset(): SourcePosition {
    return this.#cursor.offset
  }

  /** `control` must stay open while the log is read. */
  async begin(control: Session, position: SourcePosition): Promise<void> {
    await beginView(this.#session)
    this.#cursor = new LogCursor(position)
    this.#view = { session: this.#session, isReached: await highWatermark(control, this) }
  }

  /** Hands the view to the log's reader, which starts at or before the snapshot's position. */
  follow(cursor: LogCursor): OpenView | undefined {
    // An earlier offset may be from before the server had GTIDs, and would never reach the view.
    const isComparable = 'gtids' in cursor.position || !('gtids' in this.position)
    this.#cursor = cursor
    if (!isComparable) this.#session.connection.destroy()
    return isComparable ? this.#view : undefined
  }
}
