import { defineSource } from '@naru/connect-api'
import { captureChanges, isExactlyOnceMode, tablesIn, validateFilters } from '@naru/relational'
import { explainError } from '../errors.ts'
import { parseIdentityRules } from './identity-rules.ts'
import { PostgresDatabase, retainedBytes } from './postgres-database.ts'
import { sourceKeys } from './source-config.ts'
import { openTables } from './table-reader.ts'

export const postgresSource = defineSource({
  name: 'PostgresSource',
  aliases: ['io.debezium.connector.postgresql.PostgresConnector'],
  keys: sourceKeys,
  maxTasks: 1,
  followsMigrations: true,
  validate: (config) =>
    validateFilters(config, 'schema', { 'replica.identity.autoset.values': parseIdentityRules }),
  supportsExactlyOnce: (config) => isExactlyOnceMode(config),
  openTables,
  retainedBytes,
  tablesIn: (offsets, config) => tablesIn(offsets, config),
  read: (context) =>
    captureChanges(
      context,
      (own) => PostgresDatabase.connect(own),
      (error) => explainError(error, 'database.user and database.password'),
    ),
})
