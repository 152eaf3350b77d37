/** ksqlDB's REST API. */

import { exitCodes, Failure } from '@naru/cli-kit'
import {
  type ClientConfigOptions,
  type ServiceConnection,
  serviceConnection,
} from '@naru/cli-kit/client'
import { HttpRequestError, readResponse } from '@naru/platform/http'
import { endpoints } from '../services/endpoints.ts'
import { linesOf } from '../services/response-lines.ts'

const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }

export class ServerConnection {
  readonly #service: ServiceConnection

  constructor(options: ClientConfigOptions & { readonly server?: string }) {
    this.#service = serviceConnection(endpoints.sql, options.server, options)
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
        where: this.#service.base.origin,
        exitCode: exitCodes.unreachable,
      })
    }
  }

  async #send(path: string, body: object | undefined, signal: AbortSignal): Promise<Response> {
    const { base, fetch } = this.#service
    const headers = { ...base.headers, 'content-type': 'application/json' }
    const request = { headers, signal, ...(body && { method: 'POST', body: JSON.stringify(body) }) }
    const response = await fetch(base.url + path, request)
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
