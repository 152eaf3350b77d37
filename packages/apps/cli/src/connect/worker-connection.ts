import { exitCodes } from '../exit-codes.ts'
import { Failure, messageOf, usageError } from '../failure.ts'
import type { Format } from '../output/output.ts'
import { type ClientConfigOptions, serviceFetch } from '../security/client-config.ts'

export interface ConnectCommandOptions extends ClientConfigOptions {
  /** May include `user:password@`. */
  readonly url: string
  readonly timeout: number
  readonly format: Format
}

export interface WorkerRequest {
  readonly method?: string
  readonly path: string
  readonly body?: object
}

export function connectorPath(name: string, suffix = ''): string {
  return `/connectors/${encodeURIComponent(name)}${suffix}`
}

/** Calls Kafka Connect's REST API. Errors are reported as "Cannot `operation`". */
export async function callWorker<T>(
  options: ConnectCommandOptions,
  operation: string,
  { method = 'GET', path, body }: WorkerRequest,
): Promise<T> {
  const url = URL.parse(options.url)
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw usageError('--url must have the form http://host:port')
  }
  const credentials = Buffer.from(decodeURIComponent(`${url.username}:${url.password}`))
  const send = serviceFetch(url, options)
  let response: Response
  let content: unknown
  try {
    response = await send(url.origin + url.pathname.replace(/\/$/, '') + path, {
      method,
      headers: {
        'content-type': 'application/json',
        ...(url.username !== '' && { authorization: `Basic ${credentials.toString('base64')}` }),
      },
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.timeout(options.timeout),
    })
    content = JSON.parse((await response.text()) || '{}')
  } catch (cause) {
    const { cause: reason = cause } = cause as Error
    const exitCode =
      (reason as Error).name === 'TimeoutError' ? exitCodes.timedOut : exitCodes.unreachable
    throw new Failure(
      'CONNECT_UNAVAILABLE',
      `Cannot ${operation}: ${messageOf(reason) || 'connection failed'}`,
      { cause, exitCode, where: url.origin },
    )
  }
  if (response.ok) return content as T
  const { message = response.statusText } = content as { message?: string }
  throw new Failure(
    response.status === 400 ? 'INVALID_CONNECTOR' : 'CONNECT_REJECTED',
    `Cannot ${operation}: ${message}`,
  )
}
