import { exitCodes, Failure, type ResourceType } from '@naru/cli-kit'
import { type Endpoint, serviceConnection } from '@naru/cli-kit/client'
import type { OptionsOf } from '@naru/cli-kit/program'
import type { NaruErrorName } from '@naru/model'
import { type HttpRequestError, sendRequest, type TextResponse } from '@naru/platform/http'
import type { workerCommand } from './worker-command.ts'

export type ServiceCallOptions = OptionsOf<typeof workerCommand>

export interface ServiceRequest {
  readonly method?: string
  readonly path: string
  readonly body?: object
  /** Whether the status 404 yields undefined instead of an error. */
  readonly isOptional?: boolean
}

/** Returns a function that calls a service's JSON API. Errors read "Cannot `operation`". */
export function serviceCaller(
  endpoint: Endpoint,
  unavailable: NaruErrorName,
  rejected: (status: number) => NaruErrorName,
) {
  return async <T>(
    options: ServiceCallOptions,
    operation: string,
    { method = 'GET', path, body, isOptional }: ServiceRequest,
  ): Promise<T> => {
    const { base, fetch: send } = serviceConnection(endpoint, options.url, options)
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
    if (isOptional && response.status === 404) return undefined as T
    const { message = response.statusText } = response.fields()
    throw new Failure(rejected(response.status), `Cannot ${operation}: ${message}`, {
      cause: { status: response.status },
    })
  }
}

/** The resources that a service lists at `path`, and describes at `path/NAME`. */
export function serviceResource(
  noun: string,
  path: string,
  call: ReturnType<typeof serviceCaller>,
): ResourceType<ServiceCallOptions> {
  return {
    noun,
    async exists(name, options) {
      const operation = `find ${noun} ${name}`
      const request = { path: `${path}/${encodeURIComponent(name)}`, isOptional: true }
      if ((await call(options, operation, request)) !== undefined) return true
      // The URL of another service responds with 404 too, but fails here.
      await call(options, operation, { path })
      return false
    },
  }
}
