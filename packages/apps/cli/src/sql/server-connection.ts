/** ksqlDB's REST API. It uses `node:http`, because `fetch` would time out an idle push query. */
import { once } from 'node:events'
import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import { text } from 'node:stream/consumers'
import { exitCodes } from '../exit-codes.ts'
import { Failure, messageOf, usageError } from '../failure.ts'

const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }

export class ServerConnection {
  readonly #url: URL

  /** The URL may include a user name and a password. */
  constructor(url: string) {
    const parsed = URL.parse(url)
    if (parsed === null || !/^https?:$/.test(parsed.protocol))
      throw usageError('--server must be an http or https URL, such as http://localhost:8088')
    this.#url = parsed
  }

  async json<T>(path: string, body: object, signal: AbortSignal): Promise<T> {
    const lines = await Array.fromAsync(this.lines(path, body, signal))
    return JSON.parse(lines.flat().join('\n'))
  }

  /** Yields the non-empty lines of a response as they arrive. */
  async *lines(path: string, body: object, signal: AbortSignal): AsyncGenerator<string[]> {
    try {
      let partial = ''
      for await (const chunk of (await this.#post(path, body, signal)).setEncoding('utf8')) {
        const lines = (partial + chunk).split('\n')
        partial = lines.pop() as string
        yield lines.filter(Boolean)
      }
      if (partial !== '') yield [partial]
    } catch (cause) {
      if (cause instanceof Failure || signal.aborted) throw cause
      const reason = messageOf(cause) || (cause as NodeJS.ErrnoException).code
      throw new Failure('SQL_SERVER_UNAVAILABLE', `Request to the SQL server failed: ${reason}`, {
        cause,
        where: this.#url.origin,
        exitCode: exitCodes.unreachable,
      })
    }
  }

  async #post(path: string, body: object, signal: AbortSignal): Promise<IncomingMessage> {
    const url = new URL(this.#url)
    url.pathname = url.pathname.replace(/\/$/, '') + path
    const headers = { 'content-type': 'application/json' }
    const transport = url.protocol === 'https:' ? https : http
    const request = transport.request(url, { method: 'POST', headers, signal })
    const [response] = await once(request.end(JSON.stringify(body)), 'response')
    if (response.statusCode === 200) return response
    throw new Failure('SQL_REJECTED', errorMessage(response.statusCode, await text(response)))
  }
}

function errorMessage(status: number, body: string): string {
  try {
    return JSON.parse(body).message ?? `HTTP status ${status}`
  } catch {
    return `HTTP status ${status}`
  }
}

/** Parses JSON, and keeps the text of every number. */
export function parseExactly(line: string): unknown {
  return JSON.parse(line, (_, value, { source = '' }: { source?: string } = {}) =>
    typeof value === 'number' ? rawJSON(source) : value,
  )
}
