/** Describes and alters topic, broker and group configs. */

import { resourceTypes } from '@naru/model'
import { type Api, apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { checkErrorCode, NaruError } from '../errors.ts'
import { checkArguments, checkOptions, checkValue, is, isPlainObject } from '../validation.ts'

/** Indexed by Kafka's ConfigSource id. */
export const sources = [
  undefined,
  'topic',
  'broker',
  'allBrokers',
  'brokerFile',
  'default',
  undefined,
  undefined,
  'group',
] as const
const isResource = is.shape({ kind: is.oneOf('topic', 'broker', 'group'), name: is.string })
const operations = { set: 0, delete: 1 } as const

/** The topic, broker or group to which configs belong. */
export interface ConfigResource {
  readonly kind: 'topic' | 'broker' | 'group'
  /** Topic name, broker id or group id. An empty broker id selects the cluster-wide defaults. */
  readonly name: string
}

/** A config of a topic, broker or group, with the source of its value. */
export interface ConfigView {
  readonly name: string
  /** Null if the value is unset or sensitive. */
  readonly value: string | null
  /** Undefined if this client does not recognize the source. */
  readonly source: (typeof sources)[number]
  /** Whether a change requires a broker restart. */
  readonly isReadOnly: boolean
  readonly isSensitive: boolean
  /** The settings that can determine the value, in order of precedence (KIP-226). */
  readonly synonyms: readonly Pick<ConfigView, 'name' | 'value' | 'source'>[]
  /** Null from brokers before Kafka 2.6. */
  readonly documentation: string | null
}

/**
 * Describes and alters the configs of topics, brokers and groups. A group need not exist.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * const orders = { kind: 'topic', name: 'orders' } as const
 * await client.admin.configs.alter(orders, { 'retention.ms': '3600000' })
 * console.log(await client.admin.configs.describe(orders, ['retention.ms']))
 * ```
 */
export class ConfigAdmin {
  readonly #cluster: Cluster

  /** @internal */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Lists the names of all topics, or of the groups that have configs (KIP-1142), in no particular
   * order. Requires DESCRIBE_CONFIGS on the cluster, and Kafka 4.1.
   */
  async list(kind: 'topic' | 'group'): Promise<string[]> {
    checkArguments('list', arguments, { kind: is.oneOf('topic', 'group') })
    const type = resourceTypes[kind]
    const request = { resourceTypes: [type] }
    // Version 0, of Kafka 3.7 to 4.0, lists only the subscriptions to client metrics.
    const api = apis.listConfigResources
    if ((await this.#cluster.versionOf(api)) === 0) {
      const message = 'Listing configs requires Kafka 4.1'
      throw new NaruError('NARU_UNSUPPORTED', message, { reason: 'UNSUPPORTED_API' })
    }
    const response = await this.#cluster.sendToAnyBroker(api, request)
    checkErrorCode(response.errorCode, `list the configs of ${kind}s`)
    const resources = response.configResources.filter(({ resourceType }) => resourceType === type)
    return resources.map(({ resourceName }) => resourceName)
  }

  /**
   * Describes the given keys, or all keys if `keys` is null. A broker is asked for its own configs,
   * so it must be reachable. Rejects with UNKNOWN_TOPIC_OR_PARTITION for a missing topic.
   */
  async describe(
    resource: ConfigResource,
    keys: readonly string[] | null = null,
  ): Promise<ConfigView[]> {
    checkArguments('describe', arguments, {
      resource: isResource,
      keys: is.optional(is.nullable(is.arrayOf(is.string))),
    })
    const requested = { ...toRequestResource(resource), configurationKeys: keys && [...keys] }
    const response = await this.#send(resource, apis.describeConfigs, {
      resources: [requested],
      includeSynonyms: true,
      includeDocumentation: true,
    })
    const result = response.results[0]
    checkErrorCode(result?.errorCode ?? -1, `describe ${formatResource(resource)}`, {
      message: result?.errorMessage,
    })
    return (result?.configs ?? []).map(({ name, value, ...config }) => {
      const { configSource, readOnly: isReadOnly, isSensitive, documentation } = config
      const synonyms = config.synonyms.map((entry) => ({ ...entry, source: sources[entry.source] }))
      return {
        name,
        value,
        source: sources[configSource],
        isReadOnly,
        isSensitive,
        synonyms,
        documentation,
      }
    })
  }

  /**
   * Changes the given configs and keeps the others (KIP-339). An undefined value removes the
   * override. If a change is invalid, the call rejects and none is applied.
   */
  async alter(
    resource: ConfigResource,
    changes: Readonly<Record<string, string | undefined>>,
    options: { readonly validateOnly?: boolean } = {},
  ): Promise<void> {
    checkArguments('alter', arguments, {
      resource: isResource,
      changes: is.rule('an object', isPlainObject),
      options: is.options,
    })
    const { validateOnly = false } = checkOptions('alter', options, { validateOnly: is.boolean })
    const configs = alterationsOf(changes)
    const response = await this.#send(resource, apis.incrementalAlterConfigs, {
      resources: [{ ...toRequestResource(resource), configs }],
      validateOnly,
    })
    const result = response.responses[0]
    checkErrorCode(result?.errorCode ?? -1, `configure ${formatResource(resource)}`, {
      message: result?.errorMessage,
    })
  }

  /** Per-broker configs must be requested from that broker. */
  async #send<Q, R>({ kind, name }: ConfigResource, api: Api<Q, R>, request: Q): Promise<R> {
    if (kind !== 'broker' || name === '') return this.#cluster.sendToAnyBroker(api, request)
    const connection = await this.#cluster.refreshedBroker(Number(name))
    return connection.request(api, request)
  }
}

export function alterationsOf(changes: Readonly<Record<string, string | undefined>>) {
  return Object.entries(changes).map(([name, value]) => {
    if (value !== undefined) checkValue(name, value, is.secret(is.string))
    const configOperation = operations[value === undefined ? 'delete' : 'set']
    return { name, configOperation, value: value ?? null }
  })
}

function toRequestResource({ kind, name }: ConfigResource) {
  return { resourceType: resourceTypes[kind], resourceName: name }
}

function formatResource({ kind, name }: ConfigResource): string {
  return kind === 'broker' && name === '' ? 'all brokers' : `${kind} ${name}`
}
