/** The ACLs of the services' own users, for services with default topic and group names. */
import type { Acl } from '@naru/client'
import type { ServiceName } from '@naru/launcher/services'

/** Prometheus scrapes the brokers, which requires a user too. */
export type Grantee = ServiceName | 'prometheus'

type Resource = Pick<Acl, 'resourceType' | 'resourceName' | 'patternType'>

interface Needs {
  /** What the service keeps its state in. */
  readonly internal?: readonly Resource[]
  /** By operation, what else it uses. */
  readonly shared?: { readonly [Operation in Acl['operation']]?: readonly Resource[] }
  /** Whether it copies the internal topics of other services. */
  readonly copiesInternal?: boolean
}

const cluster = resource('CLUSTER', 'kafka-cluster')
const anyTopic = resource('TOPIC', '*')
const anyData = [anyTopic, resource('GROUP', '*'), resource('TRANSACTIONAL_ID', '*')]

const needs: Record<Grantee, Needs> = {
  registry: { internal: [...store('_schemas'), resource('GROUP', 'schema-registry')] },
  // The registry requires WRITE on a topic to register its schemas.
  rest: { internal: store('_idempotency_keys'), shared: { WRITE: [anyTopic] } },
  connect: {
    internal: [
      ...['connect-configs', 'connect-offsets', 'connect-status'].flatMap(store),
      resource('GROUP', 'connect-cluster'),
    ],
    shared: { ALL: anyData },
  },
  sql: {
    internal: [...store('_naru-sql.*'), resource('GROUP', '_naru-sql.*')],
    shared: { ALL: anyData },
  },
  mirror: {
    internal: [...store('_mirror-*'), resource('GROUP', 'naru-mirror')],
    shared: { ALL: anyData, ALTER: [cluster], ALTER_CONFIGS: [cluster] },
    copiesInternal: true,
  },
  // The console needs its own rights only to record metrics over time. With DESCRIBE_CONFIGS, it
  // finds the brokers' gRPC listeners.
  console: {
    internal: [resource('TOPIC', '_naru-console-history')],
    shared: { DESCRIBE: [cluster, anyTopic, resource('GROUP', '*')], DESCRIBE_CONFIGS: [cluster] },
  },
  prometheus: { shared: { DESCRIBE: [cluster] } },
}

export const grantees = Object.keys(needs) as Grantee[]

export const userOf = (grantee: Grantee) => `naru-${grantee}`

export const internalResourcesOf = (grantee: Grantee) => needs[grantee].internal ?? []

/**
 * Returns the ACLs of a service's user. A wildcard grant for more than DESCRIBE would also reach
 * the state of the other services, so it comes with denials for their resources.
 */
export function aclsOf(grantee: Grantee): Acl[] {
  const { internal = [], shared = {}, copiesInternal } = needs[grantee]
  const subject = { principal: `User:${userOf(grantee)}`, host: '*' }
  const acls = (permission: Acl['permission'], operation: string, on: readonly Resource[]) =>
    on.map((resource) => ({ ...subject, ...resource, permission, operation }) as Acl)
  const grants = Object.entries(shared).flatMap(([operation, on]) => acls('ALLOW', operation, on))
  const isRestricted =
    !copiesInternal &&
    grants.some(({ operation, resourceName }) => resourceName === '*' && operation !== 'DESCRIBE')
  const others = isRestricted ? grantees.filter((other) => other !== grantee) : []
  const foreign = others.flatMap(internalResourcesOf)
  return [...acls('ALLOW', 'ALL', internal), ...grants, ...acls('DENY', 'ALL', foreign)]
}

/** A compacted topic, and the transactional id that fences its writer. */
function store(topic: string): Resource[] {
  return [resource('TOPIC', topic), resource('TRANSACTIONAL_ID', `naru-store-${topic}`)]
}

/** A `*` after other characters makes a prefixed pattern. */
function resource(resourceType: Acl['resourceType'], pattern: string): Resource {
  const resourceName = pattern.replace(/(?<=.)\*$/, '')
  const patternType = resourceName === pattern ? 'LITERAL' : 'PREFIXED'
  return { resourceType, resourceName, patternType }
}
