import { ConnectError } from '@naru/connect-api'
import { ReceiveQueue } from '@naru/relational'
import ZongJi, {
  type AnyBinlogEvent,
  type BinlogEventByName,
  type BinlogEventName,
} from '@vlasky/zongji'
import type { ConnectionOptions } from 'mysql2'
import type { BinlogPosition } from './binlog-position.ts'
import type { SourceContext } from './source-config.ts'

/** An event with its name, by which a `switch` can narrow it. */
export type NamedEvent = {
  [Name in BinlogEventName]: { readonly name: Name; readonly event: BinlogEventByName<Name> }
}[BinlogEventName]

/**
 * Streams the binlog from `start` until the first error. The driver itself continues after an event
 * that it cannot decode, such as a compressed transaction, which would lose that event's rows.
 */
export function binlogEvents(
  context: SourceContext,
  options: ConnectionOptions,
  start: BinlogPosition,
): AsyncIterable<NamedEvent[]> {
  const driver = new ZongJi(options)
  const queue = new ReceiveQueue<NamedEvent>(context, {
    pause: () => driver.connection?.pause(),
    resume: () => driver.connection?.resume(),
  })
  context.resources.defer(() => driver.stop())
  driver.on('error', (error) =>
    queue.fail(isDecodingError(error) ? undecodable(error.message) : error),
  )
  driver.on('ready', () => {
    // The server must outwait backpressure, and the driver's second connection is always idle.
    const settings = 'SET net_write_timeout = 2147483, wait_timeout = 2147483'
    for (const connection of [driver.connection, driver.ctrlConnection]) {
      connection?.query(settings, (error) => error && queue.fail(error))
    }
  })
  driver.on('binlog', (event) => {
    const problem = findOmission(event)
    if (problem !== undefined) queue.fail(undecodable(problem))
    else queue.push({ name: event.getEventName(), event } as NamedEvent, event.size)
  })
  const from =
    start.gtids === undefined
      ? { filename: start.file, position: start.pos }
      : { gtidSet: start.gtids }
  driver.start({ serverId: context.config['database.server.id'], ...from })
  return queue.batches()
}

/** Errors of the server and the network have a code. */
function isDecodingError(error: NodeJS.ErrnoException): boolean {
  return error.code === undefined && !/connection/i.test(error.message)
}

function undecodable(reason: string): ConnectError {
  return new ConnectError(`Cannot decode the binlog: ${reason}`, {
    hint:
      'Every session must write with binlog_transaction_compression=OFF, binlog_row_image=FULL, ' +
      "binlog_row_metadata=FULL and binlog_row_value_options=''. Correct that, then stop the " +
      'connector and reset its offsets to take a new snapshot.',
  })
}

/** The driver would guess missing metadata, and report missing columns as null. */
function findOmission(event: AnyBinlogEvent): string | undefined {
  if ('columnCount' in event && !event.hasSelfDescribingMetadata()) {
    return `a change of ${event.schemaName}.${event.tableName} lacks its column names`
  }
  if (!('numberOfColumns' in event)) return undefined
  for (const property of ['columns_present_bitmap', 'columns_present_bitmap2']) {
    const bitmap: Buffer | undefined = Reflect.get(event, property)
    for (let column = 0; bitmap !== undefined && column < event.numberOfColumns; column++) {
      if ((bitmap.readUInt8(column >> 3) >> (column & 7)) & 1) continue
      return `a change of ${event.tableMap[event.tableId]?.tableName} has a partial row image`
    }
  }
  return undefined
}
