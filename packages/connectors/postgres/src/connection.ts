import { createPrivateKey } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { createSecureContext } from 'node:tls'
import { ConnectError, type TaskContext } from '@naru/connect-api'
import { trustOptions } from '@naru/platform/trust'
import pg from 'pg'

export type Client = pg.Client

export const sslModes = ['disable', 'prefer', 'require', 'verify-ca', 'verify-full'] as const

export interface ConnectionSettings {
  readonly host: string
  readonly port: number
  readonly database: string
  readonly user: string
  readonly password: string
  readonly sslMode: string
  /** Like the next two, a path, or empty. */
  readonly sslRootCert: string
  readonly sslCert: string
  readonly sslKey: string
  readonly sslPassword: string
  /** Session settings, as server command-line options. */
  readonly options?: string
  readonly replication?: 'database'
}

type Context = Pick<TaskContext<unknown>, 'resources' | 'resolvePath' | 'connectorName'>

/** Opens a connection that closes with the task. */
export async function connect(context: Context, settings: ConnectionSettings): Promise<pg.Client> {
  const { sslMode, host, port, database, user, password, options, replication } = settings
  const target = { host, port, database, user, options, replication }
  const ssl = sslMode !== 'disable' && {
    secureContext: await secureContextOf(context, settings),
    rejectUnauthorized: sslMode.startsWith('verify'),
    ...(sslMode === 'verify-ca' && { checkServerIdentity: () => undefined }),
  }
  const client = new pg.Client({
    ...target,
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

async function secureContextOf(context: Context, settings: ConnectionSettings) {
  const read = async (path: string) =>
    path === '' ? undefined : await readFile(await context.resolvePath(path))
  try {
    const options = trustOptions(await read(settings.sslRootCert))
    const [cert, key] = [await read(settings.sslCert), await read(settings.sslKey)]
    const passphrase = settings.sslPassword
    if (/\.(p12|pfx)$/.test(settings.sslKey)) {
      return createSecureContext({ ...options, pfx: key, passphrase })
    }
    if ((cert === undefined) !== (key === undefined))
      throw new Error('sslcert and sslkey must both be set')
    return createSecureContext({ ...options, cert, key: key && pemOf(key, passphrase) })
  } catch (cause) {
    if (cause instanceof ConnectError) throw cause
    const message = `Cannot load the certificate or key for TLS: ${(cause as Error).message}`
    throw new ConnectError(message, {
      cause,
      hint: 'Check sslrootcert, sslcert, sslkey and sslpassword.',
    })
  }
}

/** The Java driver takes keys in DER, and libpq in PEM. */
function pemOf(key: Buffer, passphrase: string): string | Buffer {
  const format = key.includes('-----BEGIN') ? 'pem' : 'der'
  const parsed = createPrivateKey({ key, format, type: 'pkcs8', passphrase })
  return parsed.export({ format: 'pem', type: 'pkcs8' })
}

/** Does not wait for the server, which may be unreachable. */
export function disconnect(client: pg.Client): void {
  void client.end()
  client.connection.stream.destroy()
}
