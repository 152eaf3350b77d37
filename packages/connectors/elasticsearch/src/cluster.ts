/** The requests to the cluster. OpenSearch's client, unlike Elastic's, works with both products. */
import type { ConnectionOptions } from 'node:tls'
import { ConnectError, RetriableError } from '@naru/connect-api'
import { Client, errors } from '@opensearch-project/opensearch'
import type { Config } from './keys.ts'

export interface ItemResult {
  readonly status: number
  readonly error?: ServerError
}

export interface ServerError {
  readonly type: string
  readonly reason?: string
  readonly caused_by?: ServerError
  readonly header?: { readonly processor_type?: string | readonly string[] }
}

const hints: Readonly<Record<number, string>> = {
  401: 'Check connection.username and connection.password, or connection.api.key.',
  403: 'Grant create_index, write and view_index_metadata on the index, and remove its blocks.',
  404: 'Check connection.url, and that the index still exists.',
  413: "Lower bulk.size.bytes, or raise the cluster's http.max_content_length.",
}

export class Cluster implements AsyncDisposable {
  readonly #client: Client
  readonly #signal: AbortSignal

  constructor(config: Config, ssl: ConnectionOptions, signal: AbortSignal) {
    const username = config['connection.username']
    const apiKey = config['connection.api.key']
    this.#signal = signal
    this.#client = new Client({
      nodes: [...config['connection.url']],
      requestTimeout: config['read.timeout.ms'],
      maxRetries: 0,
      ...(username && { auth: { username, password: config['connection.password'] } }),
      ...(apiKey && { headers: { authorization: `ApiKey ${apiKey}` } }),
      ssl,
      ...(config['connection.compression'] && { compression: 'gzip' }),
    })
  }

  /** Fails early if the cluster rejects the credentials. Indexing needs no cluster privilege. */
  async authenticate(): Promise<void> {
    await this.#request('Connecting', { method: 'GET', path: '/' }, [403])
  }

  /** Creates an index unless it exists, and maps it unless it or a template has mappings. */
  async prepareIndex(index: string, mapping: object | undefined): Promise<void> {
    const subject = `Preparing the index ${index}`
    const path = `/${encodeURIComponent(index)}`
    if ((await this.#request(subject, { method: 'HEAD', path })) === false) {
      const { error } = await this.#request(subject, { method: 'PUT', path }, [400])
      if (error !== undefined && error.type !== 'resource_already_exists_exception')
        throw failureOf(subject, { status: 400, error })
    }
    if (mapping === undefined) return
    const indices = await this.#request(subject, { method: 'GET', path: `${path}/_mapping` })
    if (Object.values<{ mappings: object }>(indices).some((each) => 'properties' in each.mappings))
      return
    await this.#request(subject, { method: 'PUT', path: `${path}/_mapping`, body: mapping })
  }

  /** Returns the `_meta` of an index's mapping, or undefined if the index does not exist. */
  async readMeta(index: string): Promise<Record<string, unknown> | undefined> {
    const request = { method: 'GET', path: `/${encodeURIComponent(index)}/_mapping` }
    const body = await this.#request(`Reading the index ${index}`, request, [403, 404])
    if (body.status === 404) return undefined
    // An alias can stand for several indices.
    const indices =
      body.status === 403 ? [] : Object.values<{ mappings?: { _meta?: object } }>(body)
    return Object.assign({}, ...indices.map(({ mappings }) => mappings?._meta))
  }

  /** Replaces that `_meta`. Returns false if the user may not. */
  async writeMeta(index: string, _meta: object): Promise<boolean> {
    const path = `/${encodeURIComponent(index)}/_mapping`
    const request = { method: 'PUT', path, body: { _meta } }
    return (await this.#request(`Preparing the index ${index}`, request, [403])).status !== 403
  }

  /** Returns the result of each operation. */
  async bulk(text: string): Promise<ItemResult[]> {
    const querystring = { filter_path: 'items.*.status,items.*.error' }
    const request = { method: 'POST', path: '/_bulk', querystring, bulkBody: text }
    const { items = [] } = await this.#request('A bulk request', request)
    return items.flatMap(Object.values)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client.close()
  }

  async #request(
    subject: string,
    parameters: Parameters<Client['transport']['request']>[0],
    ignore: number[] = [],
  ) {
    this.#signal.throwIfAborted()
    const request = this.#client.transport.request(parameters, { ignore })
    // `abort` returns a thenable, whose rejection a signal would rethrow as an uncaught exception.
    const abort = () => void request.abort()
    this.#signal.addEventListener('abort', abort)
    try {
      return (await request).body
    } catch (cause) {
      if (cause instanceof errors.ResponseError)
        throw failureOf(subject, { status: cause.statusCode, error: cause.body?.['error'] })
      const message = `${subject} failed: ${(cause as Error).message}`
      const hint = 'Check connection.url, ssl.truststore.certificates and the state of the cluster.'
      throw new RetriableError(message, { cause, hint })
    } finally {
      this.#signal.removeEventListener('abort', abort)
    }
  }
}

export function describe({ type, reason, caused_by }: ServerError): string {
  return `${type}: ${reason}${caused_by?.reason ? ` (${caused_by.reason})` : ''}`
}

function failureOf(subject: string, { status, error }: ItemResult): ConnectError {
  const message = `${subject} failed: HTTP ${status}${error?.type ? `, ${describe(error)}` : ''}`
  if (status >= 500 || status === 408 || status === 409 || status === 429)
    return new RetriableError(message, { hint: "Check the cluster's health and disk space." })
  return new ConnectError(message, { hint: hints[status] ?? 'Check the state of the index.' })
}

/**
 * The failure of a write that is not the document's fault. An alias without a write index, a block
 * or a full mapping ends with a change of the index, so the write is repeated until then.
 */
export function itemFailureOf(index: string, result: ItemResult): ConnectError {
  const failure = failureOf(`Writing to the index ${index}`, result)
  const isIndexState = result.status === 400 || result.error?.type === 'cluster_block_exception'
  if (failure instanceof RetriableError || !isIndexState) return failure
  return new RetriableError(failure.message, {
    hint: 'Correct the index, its alias or its template, or remove its blocks. The task then continues by itself.',
  })
}
