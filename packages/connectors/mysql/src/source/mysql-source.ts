import { defineSource } from '@naru/connect-api'
import { captureChanges, isExactlyOnceMode, tablesIn, validateFilters } from '@naru/relational'
import { explainError } from '../errors.ts'
import { MySqlDatabase } from './mysql-database.ts'
import { sourceKeys } from './source-config.ts'
import { openTables } from './table-reader.ts'

export const mysqlSource = defineSource({
  name: 'MySqlSource',
  aliases: ['io.debezium.connector.mysql.MySqlConnector'],
  keys: sourceKeys,
  maxTasks: 1,
  followsMigrations: true,
  validate: (config) => validateFilters(config, 'database'),
  supportsExactlyOnce: (config) =>
    isExactlyOnceMode(config) &&
    (config['snapshot.locking.mode'] !== 'none' || !config['snapshot.mode'].startsWith('initial')),
  openTables,
  tablesIn,
  read: (context) =>
    captureChanges(
      context,
      (own) => MySqlDatabase.connect(own),
      (error) => explainError(error, 'database.user and database.password'),
    ),
})

const adapter = { ...sourceKeys['connector.adapter'], default: 'mariadb' as string }

export const mariaDbSource = defineSource({
  ...mysqlSource,
  name: 'MariaDbSource',
  aliases: ['io.debezium.connector.mariadb.MariaDbConnector'],
  keys: { ...sourceKeys, 'connector.adapter': adapter as (typeof sourceKeys)['connector.adapter'] },
})
