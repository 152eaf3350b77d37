import { type ConnectorConfig, databaseKeys } from '../support/connect.ts'

export const ordersTopic = 'outbox.event.orders'

/** Publishes each committed row of the outbox table, keyed by its order. */
export function outboxRelay(databaseUrl: string): ConnectorConfig {
  return {
    'connector.class': 'PostgresSource',
    ...databaseKeys(databaseUrl),
    // The names of slots are global to the server.
    'slot.name': `outbox_${process.pid}`,
    'publication.autocreate.mode': 'filtered',
    'table.include.list': 'public.outbox',
    // Rows that precede the connector come from a snapshot, and a table is not stored in the order
    // of its inserts. The shop locks an order before it draws the event's id, so ids have that order.
    'snapshot.select.statement.overrides': 'public.outbox',
    'snapshot.select.statement.overrides.public.outbox': 'SELECT * FROM outbox ORDER BY id',
    'topic.prefix': 'shop',
    'exactly.once.support': 'required',
    transforms: 'outbox',
    'transforms.outbox.type': 'io.debezium.transforms.outbox.EventRouter',
    'key.converter': 'StringConverter',
    'value.converter': 'StringConverter',
  }
}
