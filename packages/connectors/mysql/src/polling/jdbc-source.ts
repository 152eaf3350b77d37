import { defineSource, RetriableError } from '@naru/connect-api'
import { jdbcSourceClass, pollingKeys, pollTables, validatePolling } from '@naru/relational'
import { explainError } from '../errors.ts'
import { mysqlSink, settingsOf } from '../sink/mysql-sink.ts'
import { openPolledDatabase } from './polled-mysql.ts'

export const mysqlJdbcSource = defineSource({
  name: 'MySqlJdbcSource',
  aliases: [jdbcSourceClass],
  keys: { ...pollingKeys, 'dialect.name': mysqlSink.keys['dialect.name'] },
  followsMigrations: true,
  validate: (config) => validatePolling(config, settingsOf),
  supportsExactlyOnce: (config) => config.mode !== 'bulk',
  read: (context) =>
    pollTables(
      context,
      () => openPolledDatabase(context, settingsOf(context.config)),
      (error) => {
        const { code, message } = error as NodeJS.ErrnoException
        // A table was dropped. The restarted task lists the tables again.
        const isDropped = code === 'ER_NO_SUCH_TABLE' && context.config.query === ''
        if (isDropped) return new RetriableError(message)
        return explainError(error, 'connection.user and connection.password')
      },
    ),
})
