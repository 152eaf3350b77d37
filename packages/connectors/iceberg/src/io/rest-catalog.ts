/** A client of Iceberg's REST catalog API (rest-catalog-open-api.yaml). */
import { ConnectError, RetriableError, retryInTask } from '@naru/connect-api'
import { parseJson } from '@naru/data'
import type { TextResponse } from '@naru/platform/http'
import {
  checkMetadata,
  type Properties,
  type TableChange,
  type TableMetadata,
} from '../spec/metadata.ts'
import type { Catalog, CommitOutcome, FileIo, TableDefinition } from './catalog.ts'
import { RestSession, rejection, rootOf, type SessionContext } from './rest-session.ts'
import { S3Files } from './s3-files.ts'

interface CatalogConfig {
  readonly defaults?: Properties
  readonly overrides?: Properties
}

interface LoadTableResult {
  readonly metadata: unknown
  readonly config?: Properties
  readonly 'storage-credentials'?: readonly { prefix: string; config: Properties }[]
}

export class RestCatalog implements Catalog {
  readonly #session: RestSession
  readonly #properties: Properties
  readonly #context: SessionContext
  readonly #namespaces: string

  private constructor(session: RestSession, properties: Properties, context: SessionContext) {
    this.#session = session
    this.#properties = properties
    this.#context = context
    const { uri = '', prefix } = properties
    this.#namespaces = [rootOf(uri), ...(prefix ? [prefix] : []), 'namespaces'].join('/')
  }

  /** Asks the catalog for its configuration, which complements or overrides `properties`. */
  static async connect(properties: Properties, context: SessionContext): Promise<RestCatalog> {
    const session = new RestSession(properties, context)
    const { uri = '', warehouse } = properties
    const query = warehouse === undefined ? '' : `?${new URLSearchParams({ warehouse })}`
    const subject = "Reading the catalog's configuration"
    const response = await session.send(subject, `${rootOf(uri)}/config${query}`)
    const { defaults, overrides } = bodyOf<CatalogConfig>(subject, response)
    return new RestCatalog(session, { ...defaults, ...properties, ...overrides }, context)
  }

  async load(table: string): Promise<TableMetadata | undefined> {
    const result = await this.#load(table)
    return result && checkMetadata(table, result.metadata)
  }

  async create(table: string, { schema, spec, properties }: TableDefinition): Promise<void> {
    const levels = table.split('.')
    const name = levels.pop()
    const subject = `Creating table ${table}`
    // A namespace may exist although it cannot be created. If not, the next request fails.
    for (const index of levels.keys())
      await this.#session.send(subject, this.#namespaces, { namespace: levels.slice(0, index + 1) })
    const response = await this.#session.send(subject, this.#tablesUrl(levels), {
      name,
      schema,
      'partition-spec': spec,
      // Optional in the spec, but S3 Tables and Nessie require it.
      'stage-create': false,
      properties: { ...properties, 'format-version': '2' },
    })
    if (!response.ok && response.status !== 409) throw rejection(subject, response)
  }

  async commit(table: string, change: TableChange): Promise<CommitOutcome> {
    const subject = `Committing to table ${table}`
    const namespace = table.split('.')
    const identifier = { name: namespace.pop(), namespace }
    try {
      const response = await this.#session.send(subject, this.#url(table), {
        identifier,
        ...change,
      })
      if (response.ok) return 'committed'
      // A commit to another branch takes the sequence number, which no requirement can assert.
      const isStale = response.status === 400 && /sequence.number/i.test(response.text)
      if (isStale || response.status === 404 || response.status === 409) return 'conflict'
      throw rejection(subject, response)
    } catch (err) {
      if (!(err instanceof RetriableError)) throw err
      this.#context.logger.warn('iceberg-commit-unknown', { table, err })
      return 'unknown'
    }
  }

  filesOf(table: string): FileIo {
    return new S3Files(async (location) => {
      const result = await this.#load(table)
      if (result === undefined) throw new RetriableError(`The table ${table} was dropped`)
      const [vended] = (result['storage-credentials'] ?? [])
        .filter(({ prefix }) => location.startsWith(prefix))
        .sort((a, b) => b.prefix.length - a.prefix.length)
      return { ...this.#properties, ...result.config, ...vended?.config }
    }, this.#context)
  }

  async #load(table: string): Promise<LoadTableResult | undefined> {
    const subject = `Loading table ${table}`
    // A restart would discard the task's files, so a short outage is waited out.
    const request = () => this.#session.send(subject, this.#url(table))
    const response = await retryInTask(this.#context, request, {
      backoff: { initialMs: 100, maxMs: 2000 },
      maxRetries: 5,
    })
    return response.status === 404 ? undefined : bodyOf(subject, response)
  }

  #url(table: string): string {
    const levels = table.split('.')
    const name = levels.pop() as string
    return `${this.#tablesUrl(levels)}/${encodeURIComponent(name)}`
  }

  #tablesUrl(levels: readonly string[]): string {
    const separator = this.#properties['namespace-separator'] ?? '%1F'
    return `${this.#namespaces}/${levels.map(encodeURIComponent).join(separator)}/tables`
  }
}

/** `JSON.parse` would round snapshot ids. */
function bodyOf<Body>(subject: string, response: TextResponse): Body {
  if (!response.ok) throw rejection(subject, response)
  try {
    return Object(parseJson(response.text))
  } catch {
    throw new ConnectError(`${subject} failed: the response is not JSON`, {
      hint: 'Check iceberg.catalog.uri.',
    })
  }
}
