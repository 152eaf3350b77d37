import { readFile } from 'node:fs/promises'
import type { TaskContext } from '@naru/connect-api'
import pg from 'pg'

export const sslModes = ['disable', 'prefer', 'require', 'verify-ca', 'verify-full'] as const

export interface ConnectionSettings {
  readonly host: string
  readonly port: number
  readonly database: string
  readonly user: string
  readonly password: string
  readonly sslMode: string
  readonly sslRootCert: string
  /** Session settings, as server command-line options. */
  readonly options?: string
  readonly replication?: 'database'
}

type Context = Pick<TaskContext<unknown>, 'resources' | 'resolvePath' | 'connectorName'>

/** Opens a connection that closes with the task. */
export async function connect(context: Context, settings: ConnectionSettings): Promise<pg.Client> {
  const { sslMode, sslRootCert, password, ...rest } = settings
  const ca = sslRootCert === '' ? undefined : await readFile(await context.resolvePath(sslRootCert))
  const ssl = sslMode !== 'disable' && {
    ca,
    rejectUnauthorized: sslMode.startsWith('verify'),
    ...(sslMode === 'verify-ca' && { checkServerIdentity: () => undefined }),
  }
  const client = new pg.Client({
    ...rest,
    // The driver replaces an empty string with the worker's own PGPASSWORD or .pgpass.
    password: () => password,
    ssl,
    application_name: `naru-connect ${context.connectorName}`,
    connectionTimeoutMillis: 30_000,
    keepAlive: true,
    keepAliveInitialDelayMillis: 30_000,
  })
  // The query in flight, or the next one, fails too.
  client.on('error', () => {})
  context.resources.defer(() => disconnect(client))
  try {
    await client.connect()
    return client
  } catch (error) {
    const lacksTls = (error as Error).message.includes('does not support SSL')
    if (sslMode !== 'prefer' || !lacksTls) throw error
    return connect(context, { ...settings, sslMode: 'disable' })
  }
}

/** Does not wait for the server, which may be unreachable. */
export function disconnect(client: pg.Client): void {
  void client.end()
  client.connection.stream.destroy()
}
