/** ksqlDB's REST API. */

import { exitCodes, Failure, usageError } from '@naru/cli-kit'
import { type ClientConfigOptions, serviceFetch } from '@naru/cli-kit/client'
import {
  type BaseUrl,
  type Fetch,
  HttpRequestError,
  parseBaseUrl,
  readResponse,
} from '@naru/platform/http'
import { linesOf } from '../services/response-lines.ts'

const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }

export class ServerConnection {
  readonly #base: BaseUrl
  readonly #fetch: Fetch

  /** The URL may include a user name and a password. */
  constructor(url: string, options: ClientConfigOptions) {
    const parsed = parseBaseUrl(url)
    if (parsed === undefined)
      throw usageError('--server must be an http or https URL, such as http://localhost:8088')
    this.#base = parsed
    this.#fetch = serviceFetch(parsed, options)
  }

  /** Posts `body`, or without one sends a GET request. */
  async json<T>(path: string, body: object | undefined, signal: AbortSignal): Promise<T> {
    const lines = await Array.fromAsync(this.lines(path, body, signal))
    return JSON.parse(lines.flat().join('\n'))
  }

  /** Yields the non-empty lines of a response as they arrive. */
  async *lines(
    path: string,
    body: object | undefined,
    signal: AbortSignal,
  ): AsyncGenerator<string[]> {
    try {
      yield* linesOf(await this.#send(path, body, signal))
    } catch (cause) {
      if (cause instanceof Failure || signal.aborted) throw cause
      const reason = new HttpRequestError(cause).message
      throw new Failure('SQL_SERVER_UNAVAILABLE', `Request to the SQL server failed: ${reason}`, {
        cause,
        where: this.#base.origin,
        exitCode: exitCodes.unreachable,
      })
    }
  }

  async #send(path: string, body: object | undefined, signal: AbortSignal): Promise<Response> {
    const headers = { ...this.#base.headers, 'content-type': 'application/json' }
    const request = { headers, signal, ...(body && { method: 'POST', body: JSON.stringify(body) }) }
    const response = await this.#fetch(this.#base.url + path, request)
    if (response.status === 200) return response
    const { message = `HTTP status ${response.status}` } = (await readResponse(response)).fields()
    throw rejection(message)
  }
}

/** The hint that ends the description of a SQL error replaces the general one. */
export function rejection(description: string, cause?: unknown): Failure {
  const index = description.lastIndexOf('\nHint: ')
  if (index < 0) return new Failure('SQL_REJECTED', description, { cause })
  const hint = description.slice(index + '\nHint: '.length)
  return new Failure('SQL_REJECTED', description.slice(0, index), { cause, hint })
}

/** Parses JSON, and keeps the text of every number. */
export function parseExactly(line: string): unknown {
  return JSON.parse(line, (_, value, { source = '' }: { source?: string } = {}) =>
    typeof value === 'number' ? rawJSON(source) : value,
  )
}
