/** The whole pipeline: one source and one sink. */
import { type ConnectorConfig, databaseKeys } from '../support/connect.ts'

export function connectors(databaseUrl: string): Record<string, ConnectorConfig> {
  const { host, username, password } = new URL(databaseUrl)
  return {
    // Takes a snapshot of every table, then follows their changes.
    air: {
      'connector.class': 'PostgresSource',
      ...databaseKeys(databaseUrl),
      'topic.prefix': 'air',
      'topic.creation.default.partitions': '3',
    },
    // Creates the tables, and keeps their rows, columns and keys equal.
    copy: {
      'connector.class': 'PostgresSink',
      'topics.regex': 'air\\..*',
      'connection.url': `jdbc:postgresql://${username}:${password}@${host}/copy`,
      'table.name.format': `\${source.table}`,
      'insert.mode': 'upsert',
      'delete.enabled': 'true',
      'schema.evolution': 'basic',
      'tasks.max': '2',
    },
  }
}
