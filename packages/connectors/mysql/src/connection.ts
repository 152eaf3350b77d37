import { once } from 'node:events'
import { createConnection } from 'node:net'
import { ConnectError, type TaskContext } from '@naru/connect-api'
import { type KeyMaterial, KeyMaterialError, readKeyMaterial } from '@naru/platform/key-material'
import { trustOptions } from '@naru/platform/trust'
import mysql from 'mysql2'

export const sslModes = [
  'disabled',
  'preferred',
  'required',
  'verify_ca',
  'verify_identity',
] as const

/** The same modes, as MariaDB's Java driver names them. */
export const mariaDbSslModes: Readonly<Record<string, string>> = {
  disable: 'disabled',
  trust: 'required',
  'verify-ca': 'verify_ca',
  'verify-full': 'verify_identity',
}

interface Account {
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password: string
  readonly database?: string
  readonly allowPublicKeyRetrieval: boolean
}

/** A PEM, PKCS#12 or JKS file. An empty path stands for none. */
export interface Store {
  /** The name that errors give the path. */
  readonly setting: string
  readonly path: string
  readonly password: string
}

export interface ConnectionSettings extends Account {
  readonly sslMode: string
  readonly keystore: Store
  readonly truststore: Store
}

/** Settings whose files have been read. */
export interface Endpoint extends Account {
  readonly tls:
    | (KeyMaterial & { readonly rejectUnauthorized: boolean; readonly verifyIdentity: boolean })
    | undefined
}

/**
 * The driver escapes with backslashes, and the binlog has no padding. The binlog does have the
 * primary keys that the server generates.
 */
const sessionSettings = `
  SET time_zone = '+00:00', wait_timeout = 2147483, sql_select_limit = 18446744073709551615,
    sql_mode = REPLACE(REPLACE(@@sql_mode, 'NO_BACKSLASH_ESCAPES', ''), 'PAD_CHAR_TO_FULL_LENGTH', '')
    /*!80030 , show_gipk_in_create_table_and_information_schema = ON */`

/** Continues a SET statement. Each server skips the comment that is meant for the other. */
export const noTimeout = '/*!50708 , max_execution_time = 0 */ /*M! , max_statement_time = 0 */'

type Context = Pick<TaskContext<unknown>, 'resources' | 'resolvePath'>

/** A connection in UTC that closes with the task. Exact numbers, times and JSON are text. */
export class Session {
  readonly connection: mysql.Connection
  readonly endpoint: Endpoint
  #isMariaDb = false

  static async open(context: Context, settings: ConnectionSettings): Promise<Session> {
    const session = new Session(context, await endpointOf(context, settings))
    try {
      await once(session.connection, 'connect')
    } catch (error) {
      const lacksTls = (error as mysql.QueryError).code === 'HANDSHAKE_NO_SSL_SUPPORT'
      if (settings.sslMode !== 'preferred' || !lacksTls) throw error
      return Session.open(context, { ...settings, sslMode: 'disabled' })
    }
    await session.query(sessionSettings)
    const [server] = await session.query('SELECT VERSION() AS version')
    session.#isMariaDb = /mariadb/i.test(server?.['version'] ?? '')
    return session
  }

  get isMariaDb(): boolean {
    return this.#isMariaDb
  }

  private constructor(context: Context, endpoint: Endpoint) {
    this.endpoint = endpoint
    this.connection = mysql.createConnection(optionsOf(context, endpoint))
    // The query in flight, or the next one, fails too.
    this.connection.on('error', () => {})
  }

  async query<Result = Record<string, string>[]>(
    sql: string,
    values: unknown[] = [],
  ): Promise<Result> {
    return (await this.connection.promise().query(sql, values))[0] as Result
  }
}

async function endpointOf(context: Context, settings: ConnectionSettings): Promise<Endpoint> {
  const { sslMode, keystore, truststore, ...account } = settings
  if (sslMode === 'disabled') return { ...account, tls: undefined }
  const tls = {
    ...(await readStore(context, 'keystore', keystore)),
    ...trustOptions((await readStore(context, 'truststore', truststore)).ca),
    rejectUnauthorized: sslMode.startsWith('verify'),
    verifyIdentity: sslMode === 'verify_identity',
  }
  return { ...account, tls }
}

async function readStore(context: Context, kind: string, store: Store): Promise<KeyMaterial> {
  if (store.path === '') return {}
  const settings: Record<string, string> = {
    [`ssl.${kind}.location`]: await context.resolvePath(store.path),
    [`ssl.${kind}.password`]: store.password,
    'ssl.key.password': store.password,
  }
  try {
    return readKeyMaterial((name) => settings[name])
  } catch (cause) {
    if (!(cause instanceof KeyMaterialError)) throw cause
    throw new ConnectError(cause.message.replace(cause.setting, store.setting), { cause })
  }
}

function optionsOf(context: Context, { tls, ...rest }: Endpoint): mysql.ConnectionOptions {
  return {
    ...rest,
    ...(tls && { ssl: { ...tls } }),
    // The driver closes a socket only after reading all of it, which a pause prevents.
    stream() {
      const socket = createConnection({ host: rest.host, port: rest.port, noDelay: true })
      socket.setKeepAlive(true, 30_000)
      if (context.resources.disposed) return socket.destroy()
      return context.resources.adopt(socket, () => void socket.destroy())
    },
    connectTimeout: 30_000,
    charset: 'utf8mb4',
    timezone: 'Z',
    dateStrings: true,
    jsonStrings: true,
    supportBigNumbers: true,
    flags: ['-LOCAL_FILES'],
  }
}

export function quote(identifier: string): string {
  return mysql.escapeId(identifier, true)
}
