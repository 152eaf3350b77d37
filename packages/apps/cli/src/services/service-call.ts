import { exitCodes, Failure, usageError } from '@naru/cli-kit'
import { serviceFetch } from '@naru/cli-kit/client'
import type { OptionsOf } from '@naru/cli-kit/program'
import type { NaruErrorName } from '@naru/model'
import {
  type HttpRequestError,
  parseBaseUrl,
  sendRequest,
  type TextResponse,
} from '@naru/platform/http'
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
    const base = parseBaseUrl(options.url)
    if (base === undefined) throw usageError('--url must have the form http://host:port')
    const send = serviceFetch(base, options)
    const request = { method, headers: base.headers, body, timeoutMs: options.timeout }
    let response: TextResponse
    let content: T
    try {
      response = await sendRequest(send, base.url + path, request)
      content = response.json()
    } catch (cause) {
      const { message, isTimeout } = cause as HttpRequestError
      const exitCode = isTimeout ? exitCodes.timedOut : exitCodes.unreachable
      throw new Failure(unavailable, `Cannot ${operation}: ${message}`, {
        cause,
        exitCode,
        where: base.origin,
      })
    }
    if (response.ok) return content
    const { message = response.statusText } = response.fields()
    throw new Failure(rejected(response.status), `Cannot ${operation}: ${message}`)
  }
}
