import {
  type AccessRequest,
  type Acl,
  type AclFilter,
  type AclOperation,
  aclOperations,
  aclPatternTypes,
  aclPermissions,
  aclResourceTypes,
  decidingAcl,
  isError,
  isSuperUser,
  kafkaErrors,
  parseSuperUsers,
  zeroTopicId,
} from '@naru/model'
import { aclFields, aclFilterFields, apis, parseAcl, type ResponseOf } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { brokerError, checkErrorCode } from '../errors.ts'
import { checkArguments, checkOptions, is, type Rules } from '../validation.ts'
import { ConfigAdmin } from './config-admin.ts'

/** Why an operation is allowed or denied. */
export interface AccessDecision {
  readonly isAllowed: boolean
  /** `no-match`: ACLs cover the resource, but none allows. `no-acls`: the default applies. */
  readonly reason: 'super-user' | 'acl' | 'no-match' | 'no-acls'
  /** Set if the reason is `acl`. */
  readonly acl?: Acl
}

type WireAcl = Omit<
  ResponseOf<typeof apis.deleteAcls>['filterResults'][number]['matchingAcls'][number],
  'errorCode' | 'errorMessage'
>

/** A field that is ignored would widen a filter, and with it a deletion. */
const filterRules: Rules<AclFilter> = {
  resourceType: is.oneOf(...Object.keys(aclResourceTypes)),
  resourceName: is.string,
  patternType: is.oneOf(...Object.keys(aclPatternTypes), 'MATCH'),
  principal: is.string,
  host: is.string,
  operation: is.oneOf(...Object.keys(aclOperations)),
  permission: is.oneOf(...Object.keys(aclPermissions)),
}

const aclRules = Object.fromEntries(
  Object.entries(filterRules).map(([name, rule]) => [name, is.required(rule)]),
) as Rules<Acl>

const isAccessRequest = is.shape({
  principal: is.string,
  groups: is.optional(is.arrayOf(is.string)),
  host: is.string,
  operation: filterRules.operation,
  resourceType: filterRules.resourceType,
  resourceName: is.string,
})

const filterFields = (filter: AclFilter) =>
  aclFilterFields(checkOptions('an ACL filter', filter, filterRules))

/**
 * Manages ACLs (KIP-140). Without an authorizer, changes and listings fail: SECURITY_DISABLED.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * const orders = { resourceType: 'TOPIC', resourceName: 'orders', patternType: 'LITERAL' } as const
 * await client.admin.acls.create([
 *   { ...orders, principal: 'User:ada', host: '*', operation: 'READ', permission: 'ALLOW' },
 * ])
 * ```
 */
export class AclAdmin {
  readonly #cluster: Cluster

  /** @internal */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Lists the ACLs that match `filter`, in no particular order. An omitted field matches all. */
  async list(filter: AclFilter = {}): Promise<Acl[]> {
    checkArguments('list', arguments, { filter: is.options })
    const response = await this.#cluster.sendToAnyBroker(apis.describeAcls, filterFields(filter))
    checkErrorCode(response.errorCode, 'list ACLs', { message: response.errorMessage })
    return response.resources.flatMap(({ acls, ...pattern }) =>
      acls.map((entry) => aclOf({ ...pattern, ...entry })),
    )
  }

  /**
   * Adds ACLs. One that exists already is not an error. If one is invalid, the call rejects with
   * its error, but the others are still added.
   */
  async create(acls: readonly Acl[]): Promise<void> {
    checkArguments('create', arguments, { acls: is.arrayOf(is.object) })
    const request = {
      creations: acls.map((acl) => aclFields(checkOptions('an ACL', acl, aclRules))),
    }
    const { results } = await this.#cluster.sendToAnyBroker(apis.createAcls, request)
    for (const { errorCode, errorMessage: message } of results) {
      checkErrorCode(errorCode, 'create ACLs', { message })
    }
  }

  /** Deletes the ACLs that match any of the filters, and returns them. `{}` matches all. */
  async delete(filters: readonly AclFilter[]): Promise<Acl[]> {
    checkArguments('delete', arguments, { filters: is.arrayOf(is.object) })
    const request = { filters: filters.map(filterFields) }
    const { filterResults } = await this.#cluster.sendToAnyBroker(apis.deleteAcls, request)
    return filterResults.flatMap(({ errorCode, errorMessage: message, matchingAcls }) => {
      checkErrorCode(errorCode, 'delete ACLs', { message })
      return matchingAcls.map(aclOf)
    })
  }

  /**
   * Evaluates a request of any principal and its groups as a broker would. Requires DESCRIBE and
   * DESCRIBE_CONFIGS on the cluster. Apache Kafka does not reveal its super users or its default,
   * so the result there reflects only the ACLs.
   */
  async check(request: AccessRequest): Promise<AccessDecision> {
    checkArguments('check', arguments, { request: isAccessRequest })
    const { resourceType, resourceName } = request
    const covering = await this.list({ resourceType, resourceName, patternType: 'MATCH' })
    const { brokers } = await this.#cluster.metadata([])
    const broker = { kind: 'broker', name: String(brokers[0]?.nodeId) } as const
    const configs = await new ConfigAdmin(this.#cluster).describe(broker)
    const setting = (key: string) => configs.find(({ name }) => name === key)?.value ?? ''
    if (isSuperUser(new Set(parseSuperUsers(setting('super.users'))), request)) {
      return { isAllowed: true, reason: 'super-user' }
    }
    if (covering.length === 0) {
      return { isAllowed: setting('allow.everyone.if.no.acl.found') === 'true', reason: 'no-acls' }
    }
    const acl = decidingAcl(covering, request)
    if (acl === undefined) return { isAllowed: false, reason: 'no-match' }
    return { isAllowed: acl.permission === 'ALLOW', reason: 'acl', acl }
  }

  /**
   * What this client may do with each topic, existing or not (KIP-430). Empty for a topic that it
   * may not describe.
   */
  async topicOperations(names: readonly string[]): Promise<Map<string, AclOperation[]>> {
    checkArguments('topicOperations', arguments, { names: is.arrayOf(is.string) })
    const { topics } = await this.#cluster.sendToAnyBroker(apis.metadata, {
      topics: names.map((name) => ({ name, topicId: zeroTopicId })),
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: true,
    })
    const bits = new Map(topics.map((topic) => [topic.name, topic.topicAuthorizedOperations]))
    return new Map(names.map((name) => [name, operationsOf(bits.get(name) ?? 0)]))
  }

  /** What this client may do with the cluster. Empty if it may not describe the cluster. */
  async clusterOperations(): Promise<AclOperation[]> {
    checkArguments('clusterOperations', arguments)
    const response = await this.#cluster.sendToAnyBroker(apis.describeCluster, {
      includeClusterAuthorizedOperations: true,
      endpointType: 1,
      includeFencedBrokers: false,
      includeSymptoms: false,
    })
    checkErrorCode(response.errorCode, 'describe the cluster', { message: response.errorMessage })
    return operationsOf(response.clusterAuthorizedOperations)
  }

  /** Whether this client has READ on a group, which need not exist. Brokers audit a denial. */
  async mayReadGroup(groupId: string): Promise<boolean> {
    checkArguments('mayReadGroup', arguments, { groupId: is.string })
    // KIP-430 covers only existing groups. Any broker authorizes a heartbeat before it rejects it.
    const request = { groupId, generationId: -1, memberId: '', groupInstanceId: null }
    const { errorCode } = await this.#cluster.sendToAnyBroker(apis.heartbeat, request)
    return errorCode !== kafkaErrors.GROUP_AUTHORIZATION_FAILED.code
  }
}

function operationsOf(bits: number): AclOperation[] {
  const all = Object.keys(aclOperations) as AclOperation[]
  return all.filter((operation) => (bits & (1 << aclOperations[operation])) !== 0)
}

function aclOf(fields: WireAcl): Acl {
  const acl = parseAcl({ ...fields, resourcePatternType: fields.patternType })
  if (!isError(acl)) return acl
  throw brokerError(kafkaErrors.UNSUPPORTED_VERSION, 'decode an ACL', { message: acl.message })
}
