/** Creates and deletes ACLs (KIP-801). */
import {
  type Acl,
  type AclFilter,
  aclKey,
  clusterResourceName,
  isError,
  type KafkaError,
  kafkaErrors,
  matchesAclFilter,
  type Result,
} from '@naru/model'
import { type AclFilterFields, parseAclFilter } from '@naru/protocol'
import { rejectCommand } from '../commands/command-definition.ts'
import type { Decision } from '../decision.ts'
import type { MetadataImage } from '../image.ts'

const maxAcls = 200_000
/** Kafka's limit. With `maxTextLength`, it bounds the size of a log entry. */
const maxChangesPerRequest = 10_000
const maxTextLength = 1_024
/** A filter without a principal or an exact name is compared with every ACL, in one step. */
const maxComparisons = 2_000_000

export function validateAcl(acl: Acl): KafkaError | undefined {
  const { resourceType, resourceName, principal, host } = acl
  const invalid = (message: string) => kafkaErrors.INVALID_REQUEST.withMessage(message)
  const length = resourceName.length + principal.length + host.length
  if (length > maxTextLength) {
    return invalid(
      `Resource name, principal and host must total at most ${maxTextLength} characters, got ${length}`,
    )
  }
  if (resourceName === '') return invalid('Resource name must not be empty')
  if (resourceType === 'CLUSTER' && resourceName !== clusterResourceName) {
    return invalid(`Cluster resource name must be ${clusterResourceName}, got ${resourceName}`)
  }
  return principal.includes(':')
    ? undefined
    : invalid(`Principal must have the form type:name, such as User:alice, got ${principal}`)
}

/** Atomic. An ACL that exists already is not an error. */
export function decideCreateAcls(
  image: MetadataImage,
  { acls }: { readonly acls: readonly Acl[] },
): Decision<Result<object>> {
  const created = [...new Map(acls.map((acl) => [aclKey(acl), acl]))].filter(
    ([key]) => !image.acls.has(key),
  )
  const rejection =
    acls.map(validateAcl).find((error) => error !== undefined) ??
    validateLimit('ACL changes per request', created.length, maxChangesPerRequest) ??
    validateLimit('ACLs', image.acls.size + created.length, maxAcls)
  if (rejection !== undefined) return rejectCommand(rejection)
  return { records: created.map(([, acl]) => ({ type: 'acl', acl })), response: {} }
}

/** Atomic. The response has the ACLs that each filter matched. */
export function decideDeleteAcls(
  image: MetadataImage,
  { filters }: { readonly filters: readonly AclFilterFields[] },
): Decision<Result<{ matches: Acl[][] }>> {
  const searches: Search[] = []
  for (const fields of filters) {
    const filter = parseAclFilter(fields)
    if (isError(filter)) return rejectCommand(filter)
    searches.push({ filter, matches: isExact(filter) ? exactly(image, filter) : [] })
  }
  const inexact = searches.filter(({ filter }) => !isExact(filter))
  const matches = searches.map((search) => search.matches)
  const rejection =
    scan(image, inexact) ??
    validateLimit('ACL changes per request', matches.flat().length, maxChangesPerRequest)
  if (rejection !== undefined) return rejectCommand(rejection)
  const records = [...new Set(matches.flat())].map((acl) => ({ type: 'removeAcl', acl }) as const)
  return { records, response: { matches } }
}

interface Search {
  readonly filter: AclFilter
  readonly matches: Acl[]
}

/**
 * Collects the matches of all searches in one pass over the ACLs. An ACL is not compared with the
 * filters for other names or principals.
 */
function scan({ acls }: MetadataImage, searches: readonly Search[]): KafkaError | undefined {
  if (searches.length === 0) return undefined
  const byName = Map.groupBy(searches, ({ filter }) =>
    filter.patternType === 'MATCH' ? undefined : filter.resourceName,
  )
  const byPrincipal = Map.groupBy(byName.get(undefined) ?? [], ({ filter }) => filter.principal)
  const broad = byPrincipal.get(undefined)
  let comparisons = 0
  let matchCount = 0
  const compare = (acl: Acl, candidates: readonly Search[] = []) => {
    comparisons += candidates.length
    for (const { filter, matches } of candidates) {
      if (!matchesAclFilter(filter, acl)) continue
      matches.push(acl)
      matchCount++
    }
  }
  for (const acl of acls.values()) {
    compare(acl, byName.get(acl.resourceName))
    compare(acl, byPrincipal.get(acl.principal))
    compare(acl, broad)
    const rejection =
      validateLimit('ACL changes per request', matchCount, maxChangesPerRequest) ??
      validateLimit('ACL comparisons per request', comparisons, maxComparisons)
    if (rejection !== undefined) return rejection
  }
  return undefined
}

function isExact(filter: AclFilter): filter is Acl {
  return filter.patternType !== 'MATCH' && !Object.values(filter).includes(undefined)
}

function exactly({ acls }: MetadataImage, acl: Acl): Acl[] {
  const stored = acls.get(aclKey(acl))
  return stored === undefined ? [] : [stored]
}

function validateLimit(subject: string, count: number, limit: number): KafkaError | undefined {
  if (count <= limit) return undefined
  const message = `The number of ${subject} must be at most ${limit}, got ${count}`
  return kafkaErrors.POLICY_VIOLATION.withMessage(message)
}
