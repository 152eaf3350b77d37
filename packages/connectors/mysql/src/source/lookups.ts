import type { SourcePosition } from '@naru/connect-api'
import type { Session } from '../connection.ts'
import { AddedColumnTracker } from './added-column-tracker.ts'
import type { FilePosition, StatementEvent } from './binlog/events.ts'
import { type BinlogPosition, locate } from './binlog-position.ts'
import type { BinlogFiles } from './binlog-stream.ts'
import { Catalog } from './catalog.ts'
import { Charsets } from './charsets.ts'
import { LaterDdl } from './later-ddl.ts'
import { LoggedTables } from './logged-tables.ts'
import type { SourceContext } from './source-config.ts'
import { type Statement, statementParser } from './statement.ts'

/** What a reader looks up while it follows the log. */
export interface Lookups {
  readonly catalog: Catalog
  readonly tables: LoggedTables
  readonly laterDdl: LaterDdl
  parse(event: StatementEvent): Promise<Statement>
  locate(position: BinlogPosition): Promise<FilePosition | undefined>
}

export function createLookups(
  context: SourceContext,
  session: Session,
  binlog: BinlogFiles,
  start: SourcePosition,
  foldsNames: boolean,
): Lookups {
  const catalog = new Catalog(context, session)
  const charsets = new Charsets(session)
  const parse = statementParser(charsets, foldsNames)
  const laterDdl = new LaterDdl(binlog, parse, catalog)
  const columnTracker = new AddedColumnTracker(start['added'])
  const tables = new LoggedTables(catalog, charsets, laterDdl, columnTracker)
  return { catalog, tables, laterDdl, parse, locate: (position) => locate(session, position) }
}
