import { defineSource, RetriableError } from '@naru/connect-api'
import { jdbcSourceClass, pollingKeys, pollTables, validatePolling } from '@naru/relational'
import { explainError } from '../errors.ts'
import { postgresSink, settingsOf } from '../sink/postgres-sink.ts'
import { openPolledDatabase } from './polled-postgres.ts'

export const postgresJdbcSource = defineSource({
  name: 'PostgresJdbcSource',
  aliases: [jdbcSourceClass],
  keys: { ...pollingKeys, 'dialect.name': postgresSink.keys['dialect.name'] },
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
        if (code === '42P01' && context.config.query === '') return new RetriableError(message)
        return explainError(error, 'connection.user and connection.password')
      },
    ),
})
