import { exitCodes, Failure, messageOf, usageError } from '@naru/cli-kit'
import { serviceFetch } from '@naru/cli-kit/client'
import type { OptionsOf } from '@naru/cli-kit/program'
import type { NaruErrorName } from '@naru/model'
import type { workerCommand } from './worker-command.ts'

export type ServiceCallOptions = OptionsOf<typeof workerCommand>

export interface ServiceRequest {
  readonly method?: string
  readonly path: string
  readonly body?: object
}

/** Returns a function that calls a service's JSON API. Errors read "Cannot `operation`". */
export function serviceCaller(
  unavailable: NaruErrorName,
  rejected: (status: number) => NaruErrorName,
) {
  return async <T>(
    options: ServiceCallOptions,
    operation: string,
    { method = 'GET', path, body }: ServiceRequest,
  ): Promise<T> => {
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
          ...(body !== undefined && { 'content-type': 'application/json' }),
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
        unavailable,
        `Cannot ${operation}: ${messageOf(reason) || 'connection failed'}`,
        { cause, exitCode, where: url.origin },
      )
    }
    if (response.ok) return content as T
    const { message = response.statusText } = content as { message?: string }
    throw new Failure(rejected(response.status), `Cannot ${operation}: ${message}`)
  }
}
