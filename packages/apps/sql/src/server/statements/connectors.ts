/** The connector statements, as calls of Connect's REST API. */
import { type Fetch, sendRequest } from '@naru/platform/http'
import { HttpError } from '@naru/service-kit'
import { SqlError } from '../../errors.ts'
import type { StatementOf } from '../../parser/ast.ts'
import { formatValue } from '../../types/text.ts'
import { type Entity, warning } from './entity.ts'

interface ConnectorStatus {
  readonly type: string
  readonly connector: { readonly state: string }
  readonly tasks: readonly { readonly state: string }[]
}

interface ConnectorInfo {
  readonly config: Readonly<Record<string, string>>
}

interface Plugin {
  readonly class: string
  readonly type: string
  readonly version: string
}

const timeoutMs = 60_000

export class Connectors {
  readonly #send: Fetch
  readonly #url: string
  readonly #headers: Readonly<Record<string, string>>

  /** @param headers The caller's credentials. */
  constructor(send: Fetch, url: string, headers: Readonly<Record<string, string>>) {
    this.#send = send
    this.#headers = headers
    this.#url = url.replace(/\/$/, '')
  }

  async create(statement: StatementOf<'createConnector'>): Promise<Entity> {
    const { name } = statement.name
    const config = Object.fromEntries(
      statement.properties.map(({ name, value }) => [name, formatValue(value.value, value.type)]),
    )
    if (statement.ifNotExists && (await this.#exists(name))) {
      return warning(`Connector ${name} already exists`)
    }
    const plugins = await this.#call<Plugin[]>('GET', '/connector-plugins')
    const { type } = plugins.find((plugin) => plugin.class === config['connector.class']) ?? {}
    if (type !== undefined && type.toUpperCase() !== statement.connectorKind) {
      const message = `${config['connector.class']} is a ${type} connector`
      throw new SqlError('INVALID_PROPERTY', message, {
        hint: `Use CREATE ${type.toUpperCase()} CONNECTOR.`,
      })
    }
    const info = await this.#call('POST', '/connectors', { name, config: { ...config, name } })
    return { '@type': 'connector_info', info }
  }

  async drop({ name: { name }, ifExists }: StatementOf<'dropConnector'>): Promise<Entity> {
    if (ifExists && !(await this.#exists(name))) return warning(`Connector ${name} does not exist`)
    await this.#call('DELETE', pathOf(name))
    return { '@type': 'drop_connector', connectorName: name }
  }

  async list(scope: string | undefined): Promise<Entity> {
    const all = await this.#call<
      Record<string, { info?: ConnectorInfo; status?: ConnectorStatus }>
    >('GET', '/connectors?expand=status&expand=info')
    const connectors = Object.entries(all)
      .map(([name, { info, status }]) => ({
        name,
        type: status?.type ?? 'unknown',
        className: info?.config['connector.class'],
        state: summaryOf(status),
      }))
      .filter(({ type }) => scope === undefined || scope === type.toUpperCase())
    return { '@type': 'connector_list', connectors }
  }

  async listPlugins(): Promise<Entity> {
    const plugins = await this.#call<Plugin[]>('GET', '/connector-plugins')
    const connectorsPlugins = plugins.map(({ type, version, class: className }) => ({
      className,
      type,
      version,
    }))
    return { '@type': 'connector_plugins_list', connectorsPlugins }
  }

  async describe(name: string): Promise<Entity & { topics: string[] }> {
    const { config } = await this.#call<ConnectorInfo>('GET', pathOf(name))
    const status = await this.#call('GET', `${pathOf(name)}/status`)
    const active = await this.#call<Record<string, { topics: string[] }>>(
      'GET',
      `${pathOf(name)}/topics`,
    )
    const topics = active[name]?.topics ?? []
    return {
      '@type': 'connector_description',
      connectorClass: config['connector.class'],
      status,
      topics,
    }
  }

  async #exists(name: string): Promise<boolean> {
    return (await this.#call<string[]>('GET', '/connectors')).includes(name)
  }

  async #call<T>(method: string, path: string, body?: object): Promise<T> {
    if (this.#url === '') {
      throw new SqlError('INVALID_PROPERTY', 'The server has no ksql.connect.url', {
        hint: 'Start it with --set ksql.connect.url=http://HOST:8083.',
      })
    }
    const request = { method, headers: this.#headers, body, timeoutMs }
    const { status, result } = await sendRequest(this.#send, this.#url + path, request)
      .then(({ status, json }) => ({ status, result: json<T & { message?: string }>() }))
      .catch(({ message }: Error) => {
        throw new HttpError(50300, `Cannot reach Connect at ${this.#url}: ${message}`)
      })
    if (status < 400) return result
    throw new HttpError(
      status < 500 ? 40001 : 50300,
      `Connect: ${result.message ?? `status ${status}`}`,
    )
  }
}

function pathOf(name: string): string {
  // An empty name, `.` or `..` would address another resource, even if it were escaped.
  if (/^\.{0,2}$/.test(name))
    throw new SqlError('INVALID_VALUE', `'${name}' is not a connector name`)
  return `/connectors/${encodeURIComponent(name)}`
}

function summaryOf(status: ConnectorStatus | undefined): string {
  if (status === undefined) return 'UNKNOWN'
  const { connector, tasks } = status
  const running = tasks.filter(({ state }) => state === 'RUNNING').length
  const isIdle = connector.state === 'RUNNING' && running === 0 && tasks.length > 0
  return `${isIdle ? 'WARNING' : connector.state} (${running}/${tasks.length} tasks RUNNING)`
}
