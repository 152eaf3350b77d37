import { randomUUID } from 'node:crypto'
import { Failure } from '@naru/cli-kit'
import { type Fetch, type HttpRequest, sendRequest, type TextResponse } from '@naru/platform/http'
import { NotYet, retry, stallTimeoutMs } from '../wait.ts'

type Method = 'GET' | 'PUT' | 'POST' | 'DELETE'
type Request = Pick<HttpRequest, 'headers' | 'body'> & { readonly method: Method }

/** Besides 5xx: a timeout, a rebalance of Connect, and backpressure. */
const retriableStatuses = [408, 409, 429]

/** Sends idempotent requests to a service, and repeats them while it is unavailable. */
export class ServiceClient {
  readonly url: string
  readonly #fetch: Fetch
  readonly #signal: AbortSignal | undefined

  constructor(url: string, fetch: Fetch, signal?: AbortSignal) {
    this.url = url
    this.#fetch = fetch
    this.#signal = signal
  }

  /** Throws unless the service accepts the request. */
  async call(method: Method, path: string, body?: object): Promise<void> {
    await this.#send(path, { method, body }, ({ ok }) => ok)
  }

  /** Like `call`, but resolves with undefined for status 404. */
  async callIfExists(method: Method, path: string): Promise<TextResponse | undefined> {
    const response = await this.#send(path, { method }, ({ ok, status }) => ok || status === 404)
    return response.ok ? response : undefined
  }

  /** Produces through the REST proxy. The idempotency key makes retries free of duplicates. */
  async produce(topic: string, format: 'json' | 'avro', body: object): Promise<void> {
    const headers = {
      'content-type': `application/vnd.kafka.${format}.v2+json`,
      'idempotency-key': randomUUID(),
    }
    await this.#send(`/topics/${topic}`, { method: 'POST', headers, body }, ({ ok, text }) => {
      // The status is 200 even if some of the records have failed.
      const offsets: { error: string | null }[] = ok ? JSON.parse(text).offsets : []
      for (const { error } of offsets) if (error !== null) throw new NotYet(error)
      return ok
    })
  }

  #send(
    path: string,
    request: Request,
    isAccepted: (response: TextResponse) => boolean,
  ): Promise<TextResponse> {
    const url = `${this.url}${path}`
    const subject = `${request.method} ${url}`
    const attempt = async () => {
      const options = { ...request, timeoutMs: stallTimeoutMs }
      const response = await sendRequest(this.#fetch, url, options).catch(({ message }: Error) => {
        throw new NotYet(message)
      })
      if (isAccepted(response)) return response
      const { status, text } = response
      if (status >= 500 || retriableStatuses.includes(status)) throw new NotYet(text)
      throw new Failure('DEMO_SETUP_FAILED', `${subject} failed: ${text}`)
    }
    return retry(subject, attempt, { signal: this.#signal })
  }
}
