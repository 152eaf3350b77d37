import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { createConnection } from 'node:net'
import type { TaskContext } from '@naru/connect-api'
import mysql from 'mysql2'

export const sslModes = [
  'disabled',
  'preferred',
  'required',
  'verify_ca',
  'verify_identity',
] as const

export interface ConnectionSettings {
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password: string
  readonly database?: string
  readonly sslMode: string
  readonly sslCa: string
  readonly allowPublicKeyRetrieval: boolean
}

type Context = Pick<TaskContext<unknown>, 'resources' | 'resolvePath'>

/** A connection in UTC that closes with the task. Exact numbers, times and JSON are text. */
export class Session {
  readonly connection: mysql.Connection
  /** Opens another connection like this one. */
  readonly options: mysql.ConnectionOptions

  static async open(context: Context, settings: ConnectionSettings): Promise<Session> {
    const session = new Session(await optionsOf(context, settings))
    try {
      await once(session.connection, 'connect')
    } catch (error) {
      const lacksTls = (error as mysql.QueryError).code === 'HANDSHAKE_NO_SSL_SUPPORT'
      if (settings.sslMode !== 'preferred' || !lacksTls) throw error
      return Session.open(context, { ...settings, sslMode: 'disabled' })
    }
    await session.query("SET time_zone = '+00:00', wait_timeout = 2147483")
    return session
  }

  private constructor(options: mysql.ConnectionOptions) {
    this.options = options
    this.connection = mysql.createConnection(options)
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

async function optionsOf(
  context: Context,
  settings: ConnectionSettings,
): Promise<mysql.ConnectionOptions> {
  const { sslMode, sslCa, ...rest } = settings
  const ssl = {
    ...(sslCa !== '' && { ca: await readFile(await context.resolvePath(sslCa)) }),
    rejectUnauthorized: sslMode.startsWith('verify'),
    verifyIdentity: sslMode === 'verify_identity',
  }
  return {
    ...rest,
    ...(sslMode !== 'disabled' && { ssl }),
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
