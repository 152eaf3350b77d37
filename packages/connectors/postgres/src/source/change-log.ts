import type { ConnectRecord } from '@naru/connect-api'
import type { CapturedTable, EventSource, LogCursor } from '@naru/relational'
import type { Catalog } from './catalog.ts'
import { eventSource } from './event-source.ts'
import { formatLsn, lsnOf } from './lsn.ts'
import type { LogMessage, Relation } from './pgoutput.ts'
import type { SourceConfig } from './source-config.ts'

/** Turns pgoutput's messages into change events, and advances the cursor. */
export async function* changeEvents(
  batches: AsyncIterable<LogMessage[]>,
  cursor: LogCursor,
  catalog: Catalog,
  config: SourceConfig,
): AsyncGenerator<ConnectRecord[]> {
  const tables = new Map<number, { relation: Relation; table: CapturedTable<string> }>()
  let transaction: EventSource = {}
  let previousEnd = 'null'
  const sourceOf = ({ schema, name }: Relation, lsn: bigint): EventSource => {
    return { ...transaction, sequence: `[${previousEnd},"${lsn}"]`, schema, table: name, lsn }
  }
  for await (const messages of batches) {
    const records: ConnectRecord[] = []
    for (const message of messages) {
      switch (message.kind) {
        case 'begin':
          cursor.begin(formatLsn(message.commitLsn))
          transaction = eventSource(config, message.micros, message.xid)
          break
        case 'origin':
          transaction = { ...transaction, origin: message.name, origin_lsn: message.lsn }
          break
        case 'relation': {
          const { relation } = message
          if (!catalog.isCaptured(relation)) tables.delete(relation.oid)
          else tables.set(relation.oid, { relation, table: await catalog.tableOf(relation) })
          break
        }
        case 'row': {
          const { op, oid, lsn, before, after } = message
          const entry = cursor.admit() ? tables.get(oid) : undefined
          entry?.table.change(records, op, before, after, sourceOf(entry.relation, lsn))
          break
        }
        case 'truncate':
          for (const oid of message.oids) {
            const entry = cursor.admit() ? tables.get(oid) : undefined
            entry?.table.change(records, 't', null, null, sourceOf(entry.relation, message.lsn))
          }
          break
        case 'commit':
          cursor.advance({ lsn: message.endLsn })
          previousEnd = `"${message.endLsn}"`
          break
        case 'keepalive':
          // Releases the WAL of other tables and databases while the captured ones are idle.
          if (!cursor.isInTransaction && message.lsn > lsnOf(cursor.position)) {
            cursor.advance({ lsn: message.lsn })
          }
      }
    }
    yield records
  }
}
