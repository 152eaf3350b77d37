/** The connections of the change capture source, which cannot share their server sessions. */
import { ConnectError, type TaskContext } from '@naru/connect-api'
import { type Client, connect } from '../connection.ts'
import { plainMoney } from '../money.ts'
import { withoutTimeouts } from '../transactions.ts'
import type { sourceKeys } from './source-config.ts'

/**
 * Fixes the text format of values. Row security raises an error instead of hiding rows.
 * The replication stream depends on warnings.
 */
const sessionSettings = [
  'TimeZone=UTC',
  'DateStyle=ISO',
  'IntervalStyle=iso_8601',
  'extra_float_digits=3',
  'bytea_output=hex',
  'row_security=off',
  'client_min_messages=warning',
  'jit=off',
  'statement_timeout=0',
  'lock_timeout=0',
  'idle_in_transaction_session_timeout=0',
]

/** A pooler that shares sessions must reject or ignore the settings of a startup message. */
const ownSessionQuery = "SELECT FROM pg_settings WHERE name = 'row_security' AND source = 'client'"

export async function openSession(
  context: TaskContext<typeof sourceKeys>,
  mode: { replication?: 'database' } = {},
): Promise<Client> {
  const { config } = context
  const pooled = (options: ErrorOptions = {}) =>
    new ConnectError(
      `${config['database.hostname']}:${config['database.port']} is a connection pooler, and change capture needs its own sessions`,
      {
        ...options,
        hint: 'Set database.hostname and database.port to those of PostgreSQL itself.',
      },
    )
  const client = await connect(context, {
    host: config['database.hostname'],
    port: config['database.port'],
    database: config['database.dbname'],
    user: config['database.user'],
    password: config['database.password'],
    sslMode: config['database.sslmode'],
    sslRootCert: config['database.sslrootcert'],
    sslCert: config['database.sslcert'],
    sslKey: config['database.sslkey'],
    sslPassword: config['database.sslpassword'],
    options: sessionSettings.map((setting) => `-c ${setting}`).join(' '),
    ...mode,
  }).catch((cause) => {
    throw /unsupported startup parameter/.test(cause.message) ? pooled({ cause }) : cause
  })
  if ((await client.query(ownSessionQuery)).rowCount === 0) throw pooled()
  // An older server would reject these names in the startup message.
  const unlimited = withoutTimeouts(['transaction_timeout', 'idle_session_timeout'], 'session')
  await client.query(`${unlimited}; ${plainMoney('session')}`)
  return client
}
