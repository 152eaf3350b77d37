/** PostgreSQL, configured for logical replication. */
import pg from 'pg'
import { fromConda } from './install.ts'
import { type Command, host, Server } from './server.ts'

const credentials = { user: 'naru', password: 'naru-postgres-secret' }

export const installPostgres = () => fromConda('postgresql=18.6')

export interface PostgresOptions {
  /** Returns the commands that fill the directory `data`, in place of `initdb`. */
  copy?(bin: string): readonly Command[]
  /** Further settings, as in `hot_standby_feedback=on`. */
  readonly settings?: readonly string[]
}

export async function startPostgres(options: PostgresOptions = {}) {
  const bin = `${await installPostgres()}/bin`
  return Server.create('postgres', { unprivileged: true }, async (server) => {
    const connection = { host, port: await server.reservePort(), ...credentials }
    await server.run(['sh', '-c', `echo ${credentials.password} > password`])
    const initdb = `-D data -U ${credentials.user} --pwfile password -A scram-sha-256 -E UTF8 --no-locale -N`
    for (const command of options.copy?.(bin) ?? [[`${bin}/initdb`, ...initdb.split(' ')]])
      await server.run(command)
    const settings = [
      `listen_addresses=${host}`,
      `port=${connection.port}`,
      'unix_socket_directories=',
      'wal_level=logical',
      'max_replication_slots=200',
      'max_prepared_transactions=2',
      // The page cache survives a killed process.
      'fsync=off',
      ...(options.settings ?? []),
    ]
    await server.launch({
      commands: [[`${bin}/postgres`, '-D', 'data', ...settings.map((entry) => `--${entry}`)]],
      // An immediate shutdown: the next start runs crash recovery.
      killSignal: 'SIGQUIT',
      async isReady() {
        const client = new pg.Client({ ...connection, database: 'postgres' })
        await client.connect()
        await client.end()
        return true
      },
    })
    return { connection }
  })
}
