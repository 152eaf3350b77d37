import type { ChangeLog, LogState } from '@naru/relational'
import type { Session } from '../connection.ts'
import { undecodable } from '../errors.ts'
import { BinlogHistory } from './binlog-history.ts'
import { binlogPosition } from './binlog-position.ts'
import { BinlogReader } from './binlog-reader.ts'
import { Binlog } from './binlog-stream.ts'
import { Cascades } from './cascades/cascades.ts'
import type { HiddenActions } from './cascades/hidden-actions.ts'
import type { SnapshotView } from './cascades/snapshot-view.ts'
import { CommittedEvents } from './committed-events.ts'
import { createLookups } from './lookups.ts'
import type { SourceContext } from './source-config.ts'

/** Connects the stages from the server's binlog to change events. */
export function openLog(
  context: SourceContext,
  session: Session,
  log: LogState,
  foldsNames: boolean,
  view: SnapshotView | undefined,
  hidden: HiddenActions,
): ChangeLog {
  const { cursor } = log
  const binlog = new Binlog(context, session)
  const lookups = createLookups(context, session, binlog, cursor.position, foldsNames)
  const committed = new CommittedEvents(binlog, (error) => context.reportError(error))
  const cascades = new Cascades(context, session, lookups, log, view?.follow(cursor), hidden)
  const reader = new BinlogReader(context, lookups, log, cascades)
  const stream = binlog.follow(binlogPosition(cursor.position))
  const events = committed.filter(new BinlogHistory(session, binlog).watch(stream, context.clock))
  return { batches: explained(reader.read(events)) }
}

/** The decoders throw a `RangeError` for malformed input. */
async function* explained<T>(batches: AsyncIterable<T>): AsyncGenerator<T> {
  try {
    yield* batches
  } catch (error) {
    throw error instanceof RangeError ? undecodable(error) : error
  }
}
