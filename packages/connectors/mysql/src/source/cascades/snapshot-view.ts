import type { SourcePosition } from '@naru/connect-api'
import { LogCursor } from '@naru/relational'
import type { Session } from '../../connection.ts'
import { highWatermark } from '../chunk-session.ts'
import { openSession, type SourceContext } from '../source-config.ts'
import { beginView, type OpenView, prepareView } from './read-views.ts'

/** The view is idle for as long as the snapshot takes. */
const idleTimeoutSeconds = 86_400

/**
 * A read view from the start of a snapshot. No view can be opened in the past, so without it every
 * action during the snapshot would be missed, and its tables would be read a second time.
 */
export class SnapshotView {
  readonly #session: Session
  #cursor = new LogCursor({})
  #view: OpenView | undefined

  /** Connects early, because an action between the snapshot's position and `begin` is missed. */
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
