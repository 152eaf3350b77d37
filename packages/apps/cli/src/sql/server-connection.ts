/** ksqlDB's REST API. The global `fetch` would time out an idle push query. */
import { exitCodes, Failure, messageOf, usageError } from '@naru/cli-kit'
import { type ClientConfigOptions, serviceFetch } from '@naru/cli-kit/client'

const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown }

export class ServerConnection {
  readonly #url: URL
  readonly #fetch: ReturnType<typeof serviceFetch>

  /** The URL may include a user name and a password. */
  constructor(url: string, options: ClientConfigOptions) {
    const parsed = URL.parse(url)
    if (parsed === null || !/^https?:$/.test(parsed.protocol))
      throw usageError('--server must be an http or https URL, such as http://localhost:8088')
    this.#url = parsed
    this.#fetch = serviceFetch(parsed, options)
  }

  async json<T>(path: string, body: object, signal: AbortSignal): Promise<T> {
    const lines = await Array.fromAsync(this.lines(path, body, signal))
    return JSON.parse(lines.flat().join('\n'))
  }

  /** Yields the non-empty lines of a response as they arrive. */
  async *lines(path: string, body: object, signal: AbortSignal): AsyncGenerator<string[]> {
    try {
      let partial = ''
      for await (const chunk of await this.#post(path, body, signal)) {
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

  async #post(
    path: string,
    body: object,
    signal: AbortSignal,
  ): Promise<AsyncIterable<string> | []> {
    const url = new URL(this.#url)
    url.pathname = url.pathname.replace(/\/$/, '') + path
    const headers = { 'content-type': 'application/json' }
    const request = { method: 'POST', headers, signal, body: JSON.stringify(body) }
    const response = await this.#fetch(url.href, request)
    if (response.status === 200) return response.body?.pipeThrough(new TextDecoderStream()) ?? []
    throw rejection(errorMessage(response.status, await response.text()))
  }
}

/** The hint that ends the description of a SQL error replaces the general one. */
export function rejection(description: string, cause?: unknown): Failure {
  const index = description.lastIndexOf('\nHint: ')
  if (index < 0) return new Failure('SQL_REJECTED', description, { cause })
  const hint = description.slice(index + '\nHint: '.length)
  return new Failure('SQL_REJECTED', description.slice(0, index), { cause, hint })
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
