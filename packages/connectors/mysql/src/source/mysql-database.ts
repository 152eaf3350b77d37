import { ConnectError, type SourcePosition } from '@naru/connect-api'
import type { ChangeLog, ChangeSource, LogCursor, Snapshot } from '@naru/relational'
import type { Session } from '../connection.ts'
import { lostBinlogHint } from '../errors.ts'
import { binlogEvents } from './binlog-events.ts'
import { binlogPosition, currentPosition, findMissing } from './binlog-position.ts'
import { BinlogReader } from './binlog-reader.ts'
import { Catalog } from './catalog.ts'
import { openSession, type SourceContext } from './source-config.ts'
import { takeSnapshot } from './table-snapshot.ts'

const requiredSettings = {
  log_bin: 'ON',
  binlog_format: 'ROW',
  binlog_row_image: 'FULL',
  binlog_row_metadata: 'FULL',
  binlog_row_value_options: '',
  binlog_transaction_compression: 'OFF',
}

export class MySqlDatabase implements ChangeSource<unknown> {
  readonly #context: SourceContext
  readonly #session: Session
  readonly #serverId: bigint

  static async connect(context: SourceContext): Promise<MySqlDatabase> {
    const session = await openSession(context)
    const names = [...Object.keys(requiredSettings), 'server_id', 'version']
    const rows = await session.query('SHOW GLOBAL VARIABLES WHERE Variable_name IN (?)', [names])
    const settings = Object.fromEntries(rows.map((row) => [row['Variable_name'], row['Value']]))
    if (/^5\.|mariadb/i.test(settings.version)) {
      throw new ConnectError(`The server must be MySQL 8.0 or later, got ${settings.version}`)
    }
    for (const [name, expected] of Object.entries(requiredSettings)) {
      if ((settings[name] ?? expected) === expected) continue
      throw new ConnectError(`${name} must be '${expected}', got '${settings[name]}'`, {
        hint: `Set ${name} in the server's configuration, and reconnect the sessions that write.`,
      })
    }
    return new MySqlDatabase(context, session, BigInt(settings.server_id))
  }

  private constructor(context: SourceContext, session: Session, serverId: bigint) {
    this.#context = context
    this.#session = session
    this.#serverId = serverId
  }

  async findGap(position: SourcePosition): Promise<ConnectError | undefined> {
    const reason = await findMissing(this.#session, binlogPosition(position))
    return reason === undefined ? undefined : new ConnectError(reason, { hint: lostBinlogHint })
  }

  initialPosition(): Promise<SourcePosition> {
    return currentPosition(this.#session)
  }

  snapshot(): Promise<Snapshot<unknown>> {
    return takeSnapshot(this.#context)
  }

  async openLog(cursor: LogCursor): Promise<ChangeLog> {
    const context = this.#context
    const events = binlogEvents(context, this.#session.options, binlogPosition(cursor.position))
    const reader = new BinlogReader(
      context,
      new Catalog(context, this.#session),
      cursor,
      this.#serverId,
    )
    return { batches: reader.read(events) }
  }

  execute(statement: string): Promise<unknown> {
    return this.#session.query(statement)
  }
}
