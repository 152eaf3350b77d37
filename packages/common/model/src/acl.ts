/** Access control entries and filters, with the semantics of Kafka's StandardAuthorizer. */
import { canonicalIpAddress } from './ip-address.ts'

/** The values are Kafka's wire codes. The metadata log stores the position: only append. */
export const aclOperations = {
  ALL: 2,
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
  CREATE_TOKENS: 13,
  DESCRIBE_TOKENS: 14,
  TWO_PHASE_COMMIT: 15,
} as const
export const aclResourceTypes = {
  TOPIC: 2,
  GROUP: 3,
  CLUSTER: 4,
  TRANSACTIONAL_ID: 5,
  DELEGATION_TOKEN: 6,
  USER: 7,
} as const
export const aclPatternTypes = { LITERAL: 3, PREFIXED: 4 } as const
export const aclPermissions = { DENY: 2, ALLOW: 3 } as const

/** An operation that an ACL can allow or deny, such as `READ` or `ALTER_CONFIGS`. */
export type AclOperation = keyof typeof aclOperations
export type AclResourceType = keyof typeof aclResourceTypes
export type AclPatternType = keyof typeof aclPatternTypes
export type AclPermission = keyof typeof aclPermissions

/** The literal resource name or host that matches all. */
export const aclWildcard = '*'
export const wildcardPrincipal = 'User:*'
export const clusterResourceName = 'kafka-cluster'

/** An access control entry: allows or denies an operation of a principal on resources (KIP-140). */
export interface Acl {
  readonly resourceType: AclResourceType
  readonly resourceName: string
  readonly patternType: AclPatternType
  /** `type:name`, such as `User:alice` or `Group:admins`. */
  readonly principal: string
  /** An IP address, or `*`. */
  readonly host: string
  readonly operation: AclOperation
  readonly permission: AclPermission
}

/** An omitted field matches all. `MATCH` selects the patterns that apply to `resourceName`. */
export type AclFilter = {
  readonly [F in Exclude<keyof Acl, 'patternType'>]?: Acl[F] | undefined
} & {
  readonly patternType?: AclPatternType | 'MATCH' | undefined
}

/** An operation that a principal attempts from a host. */
export type AccessRequest = Omit<Acl, 'patternType' | 'permission'> & {
  /** The groups in the caller's token, as principals such as `Group:admins`. Default: none. */
  readonly groups?: readonly string[] | undefined
}

type Requester = Pick<AccessRequest, 'principal' | 'groups'>

/** Starts the principal of a group. That of a user starts with `User:`, whatever its name. */
export const groupPrefix = 'Group:'
/** Matches the members of any group. */
const wildcardGroup = `${groupPrefix}${aclWildcard}`

export function isGroupAcl({ principal }: Acl): boolean {
  return principal.startsWith(groupPrefix)
}

/** The principals whose ACLs apply to a caller, wildcards included. */
export function aclPrincipalsOf({ principal, groups = [] }: Requester): string[] {
  const isMember = groups.length > 0 || principal.startsWith(groupPrefix)
  return isMember
    ? [principal, wildcardPrincipal, wildcardGroup, ...groups]
    : [principal, wildcardPrincipal]
}

/** Whether `super.users` names the caller or one of its groups. */
export function isSuperUser(superUsers: ReadonlySet<string>, requester: Requester): boolean {
  const { principal, groups } = requester
  return superUsers.has(principal) || (groups?.some((group) => superUsers.has(group)) ?? false)
}

/** An allowed operation also allows the one that it implies. A denial implies nothing. */
const impliedOperations: Partial<Record<AclOperation, AclOperation>> = {
  READ: 'DESCRIBE',
  WRITE: 'DESCRIBE',
  DELETE: 'DESCRIBE',
  ALTER: 'DESCRIBE',
  ALTER_CONFIGS: 'DESCRIBE_CONFIGS',
}

/** Whether an ACL that allows `allowed` also allows `requested`. */
export function allowsOperation(allowed: AclOperation, requested: AclOperation): boolean {
  return allowed === requested || allowed === 'ALL' || impliedOperations[allowed] === requested
}

/** A key that is equal for equal ACLs. */
export function aclKey(acl: Acl): string {
  const { resourceType, resourceName, patternType, principal, host, operation, permission } = acl
  const fields = [resourceType, resourceName, patternType, principal, host, operation, permission]
  return JSON.stringify(fields)
}

/** For example `ALLOW User:alice READ on TOPIC orders (PREFIXED) from *`. */
export function formatAcl(acl: Acl): string {
  const { resourceType, resourceName, patternType, principal, host, operation, permission } = acl
  return `${permission} ${principal} ${operation} on ${resourceType} ${resourceName} (${patternType}) from ${host}`
}

export function matchesAclFilter(filter: AclFilter, acl: Acl): boolean {
  const { resourceName = acl.resourceName, patternType = acl.patternType } = filter
  const matchesPattern =
    patternType === 'MATCH'
      ? coversName(acl, resourceName)
      : patternType === acl.patternType && resourceName === acl.resourceName
  return (
    matchesPattern &&
    isAnyOr(filter.resourceType, acl.resourceType) &&
    isAnyOr(filter.principal, acl.principal) &&
    isAnyOr(filter.host, acl.host) &&
    isAnyOr(filter.operation, acl.operation) &&
    isAnyOr(filter.permission, acl.permission)
  )
}

function isAnyOr(wanted: string | undefined, actual: string): boolean {
  return wanted === undefined || wanted === actual
}

function coversName({ patternType, resourceName }: Acl, name: string): boolean {
  if (patternType === 'PREFIXED') return name.startsWith(resourceName)
  return resourceName === name || resourceName === aclWildcard
}

/** Returns the first covering ACL that denies the request, or else the first that allows it. */
export function decidingAcl(candidates: Iterable<Acl>, request: AccessRequest): Acl | undefined {
  let allowing: Acl | undefined
  const principals = aclPrincipalsOf(request)
  for (const acl of candidates) {
    if (!principals.includes(acl.principal) || !appliesTo(acl, request)) continue
    if (acl.permission === 'DENY') return acl
    allowing ??= acl
  }
  return allowing
}

function appliesTo(acl: Acl, { host, operation }: AccessRequest): boolean {
  const matchesOperation =
    acl.permission === 'ALLOW'
      ? allowsOperation(acl.operation, operation)
      : acl.operation === operation || acl.operation === 'ALL'
  return matchesOperation && (acl.host === aclWildcard || isSameHost(acl.host, host))
}

/** An IPv6 address has many spellings, and Java's differs from Node's. */
function isSameHost(a: string, b: string): boolean {
  if (a === b) return true
  if (!a.includes(':') && !b.includes(':')) return false
  return (canonicalIpAddress(a) ?? a) === (canonicalIpAddress(b) ?? b)
}

/** Parses `super.users`. The separator is a semicolon, because X.500 names contain commas. */
export function parseSuperUsers(text: string): string[] {
  return text.split(';').flatMap((principal) => principal.trim() || [])
}
