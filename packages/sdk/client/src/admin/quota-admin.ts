import { type ClientQuota, type ClientQuotaKey, isError, type QuotaEntity } from '@naru/model'
import { apis, parseQuotaEntity, quotaComponents, quotaMatchTypes } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { checkErrorCode } from '../errors.ts'
import {
  checkArguments,
  checkOptions,
  checkValue,
  is,
  isPlainObject,
  type Rules,
} from '../validation.ts'

const isName = is.nullable(is.string)
const entityRules: Rules<QuotaEntity> = { user: isName, clientId: isName }
const isQuota = is.nullable(is.rule('a number', Number.isFinite))

/**
 * Manages the quotas of users and client ids (KIP-546). Each broker enforces them separately.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await client.admin.quotas.alter({ user: 'ada' }, { producer_byte_rate: 1_048_576 })
 * console.log(await client.admin.quotas.list({ user: 'ada' }))
 * ```
 */
export class QuotaAdmin {
  readonly #cluster: Cluster

  /** @internal */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Lists the quotas of the entities that have all components of `filter`, in no particular order.
   * A null component matches the default entity, and `{}` matches all.
   */
  async list(filter: QuotaEntity = {}): Promise<ClientQuota[]> {
    checkArguments('list', arguments, { filter: is.options })
    checkOptions('a quota filter', filter, entityRules)
    const components = quotaComponents(filter).map(({ entityType, entityName: match }) => {
      const matchType = match === null ? quotaMatchTypes.default : quotaMatchTypes.exact
      return { entityType, matchType, match }
    })
    const request = { components, strict: false }
    const response = await this.#cluster.sendToAnyBroker(apis.describeClientQuotas, request)
    checkErrorCode(response.errorCode, 'list quotas', { message: response.errorMessage })
    return (response.entries ?? []).flatMap((entry) => {
      const entity = parseQuotaEntity(entry.entity)
      const values = Object.fromEntries(entry.values.map(({ key, value }) => [key, value]))
      // Apache Kafka also has quotas for IP addresses.
      return isError(entity) ? [] : [{ entity, values }]
    })
  }

  /**
   * Lists the IP addresses that have a quota, which only Apache Kafka supports (KIP-612). Null
   * stands for the default of all addresses.
   */
  async listAddresses(): Promise<(string | null)[]> {
    checkArguments('listAddresses', arguments)
    const request = { components: [], strict: false }
    const response = await this.#cluster.sendToAnyBroker(apis.describeClientQuotas, request)
    checkErrorCode(response.errorCode, 'list quotas', { message: response.errorMessage })
    const components = (response.entries ?? []).flatMap(({ entity }) => entity)
    return components.filter(({ entityType }) => entityType === 'ip').map((ip) => ip.entityName)
  }

  /**
   * Sets the given quotas of an entity and keeps its others; null removes one, and undefined keeps
   * it. Byte rates are per second. Rejects with INVALID_REQUEST for an invalid entity or value.
   */
  async alter(
    entity: QuotaEntity,
    changes: Readonly<Partial<Record<ClientQuotaKey, number | null>>>,
    options: { readonly validateOnly?: boolean } = {},
  ): Promise<void> {
    checkArguments('alter', arguments, {
      entity: is.object,
      changes: is.rule('an object', isPlainObject),
      options: is.options,
    })
    const { validateOnly = false } = checkOptions('alter', options, { validateOnly: is.boolean })
    checkOptions('a quota entity', entity, entityRules)
    // The broker checks the keys, of which Apache Kafka has more.
    const given = Object.entries(changes).filter(([, value]) => value !== undefined)
    const ops = given.map(([key, value]) => {
      checkValue(key, value, isQuota)
      return { key, value: value ?? 0, remove: value === null }
    })
    const request = { entries: [{ entity: quotaComponents(entity), ops }], validateOnly }
    const [result] = (await this.#cluster.sendToAnyBroker(apis.alterClientQuotas, request)).entries
    checkErrorCode(result?.errorCode ?? -1, 'alter quotas', { message: result?.errorMessage })
  }
}
