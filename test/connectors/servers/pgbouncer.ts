/** PgBouncer in transaction mode, in front of every database of a PostgreSQL server. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { debianLibraries, fromDebian } from './install.ts'
import { host, Server } from './server.ts'

interface Connection {
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password: string
}

export const installPgBouncer = (): Promise<string> =>
  fromDebian('pgbouncer', 'libc-ares2', 'libevent-2.1-7')

/** `settings` override those of the section `[pgbouncer]`. */
export async function startPgBouncer(
  postgres: Connection,
  settings: Readonly<Record<string, string | number>> = {},
) {
  const prefix = await installPgBouncer()
  const env = { LD_LIBRARY_PATH: debianLibraries(prefix) }
  return Server.create('pgbouncer', { env, unprivileged: true }, async (server) => {
    const { user, password } = postgres
    const connection: Connection = { host, port: await server.reservePort(), user, password }
    const entries = Object.entries({
      listen_addr: host,
      listen_port: connection.port,
      unix_socket_dir: '',
      auth_type: 'scram-sha-256',
      auth_file: 'users',
      admin_users: user,
      pool_mode: 'transaction',
      ...settings,
    })
    const lines = [
      '[databases]',
      `* = host=${postgres.host} port=${postgres.port}`,
      '[pgbouncer]',
      ...entries.map((entry) => entry.join(' = ')),
    ]
    await writeFile(join(server.directory, 'users'), `"${user}" "${password}"\n`)
    await writeFile(join(server.directory, 'pgbouncer.ini'), `${lines.join('\n')}\n`)

    /** Runs a command of the admin console. `RECONNECT` replaces the server connections. */
    async function admin(command: string): Promise<Record<string, unknown>[]> {
      const client = new pg.Client({ ...connection, database: 'pgbouncer' })
      await client.connect()
      try {
        return (await client.query(command)).rows
      } finally {
        await client.end()
      }
    }

    await server.launch({
      commands: [[`${prefix}/usr/sbin/pgbouncer`, 'pgbouncer.ini']],
      isReady: async () => (await admin('SHOW VERSION')).length > 0,
    })
    return { connection, admin }
  })
}
