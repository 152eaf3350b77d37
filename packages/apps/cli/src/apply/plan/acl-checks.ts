/**
 * Finds two unintended effects of a change of ACLs. A *lockout* takes away access that the user who
 * runs `naru apply` needs for the next run, or that a service needs for its own topics. And a
 * resource that loses its last ACL is open to everyone if `allow.everyone.if.no.acl.found` is set.
 */
import type { Acl } from '@naru/client'
import { aclKey, clusterResourceName, decidingAcl, matchesAclFilter } from '@naru/model'
import { grantees, internalResourcesOf, userOf } from '../../security/service-acls.ts'
import { entriesOf } from '../state.ts'
import type { Planning } from './change.ts'

type Resource = Pick<Acl, 'resourceType' | 'resourceName'>
type Transition = Readonly<Record<'before' | 'after' | 'created', readonly Acl[]>>

/** A principal that must not lose any of `operations` on any of `resources`. */
interface Dependent {
  readonly principal: string
  readonly resources: readonly Resource[]
  readonly operations: readonly Acl['operation'][]
  /** Completes "The ACLs would take it from ...". */
  readonly explanation: string
}

export function covers(acl: Acl, { resourceType, resourceName }: Resource): boolean {
  return matchesAclFilter({ resourceType, resourceName, patternType: 'MATCH' }, acl)
}

/** The `deleted` ACLs that cover a resource which none of the `remaining` ones covers. */
export function lastAcls(deleted: readonly Acl[], remaining: readonly Acl[]): Acl[] {
  const patterns = new Set(
    remaining.map((acl) => `${acl.resourceType} ${acl.patternType} ${acl.resourceName}`),
  )
  return deleted.filter(({ resourceType, patternType, resourceName }) => {
    const has = (pattern: string) => patterns.has(`${resourceType} ${pattern}`)
    // Only one resource has the type CLUSTER.
    const [type, name] =
      resourceType === 'CLUSTER' ? ['LITERAL', clusterResourceName] : [patternType, resourceName]
    if (has('LITERAL *') || has(`${type} ${name}`)) return false
    if (type === 'LITERAL' && name === '*') return true
    return !name.split('').some((_, index) => has(`PREFIXED ${name.slice(0, index + 1)}`))
  })
}

/** Rejects ACLs with which the caller could not apply the files, or a service keep its state. */
export function checkLockouts(transition: Transition, planning: Planning): void {
  const { isAllowedByDefault = true } = planning.observed.caller
  for (const dependent of dependentsOf(transition, planning)) {
    for (const resource of dependent.resources) {
      const operation = lostOperation(dependent, resource, transition, isAllowedByDefault)
      if (operation === undefined) continue
      const causes = transition.created.filter((acl) => covers(acl, resource))
      const cause = causes.find(({ permission }) => permission === 'DENY') ?? causes[0]
      planning.problems.push({
        path: cause === undefined ? ['acls'] : ['acls', aclKey(cause)],
        message: `The ACLs would take ${operation} on ${resource.resourceType} ${resource.resourceName} from ${dependent.explanation}`,
      })
      break
    }
  }
}

function* dependentsOf(
  { before }: Transition,
  { declared, observed }: Planning,
): Generator<Dependent> {
  const { caller, configuredPrincipals } = observed
  if (caller.principal !== undefined && !caller.isSuperUser) {
    const topics = entriesOf(declared.topics).map(
      ([resourceName]): Resource => ({ resourceType: 'TOPIC', resourceName }),
    )
    yield {
      principal: caller.principal,
      resources: [{ resourceType: 'CLUSTER', resourceName: clusterResourceName }, ...topics],
      operations: ['DESCRIBE', 'ALTER', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
      explanation: `you, ${caller.principal}. Allow it, or apply the file as a super user`,
    }
  }
  for (const grantee of grantees) {
    const principal = `User:${userOf(grantee)}`
    if (configuredPrincipals.includes(principal)) continue
    if (!before.some((acl) => acl.principal === principal)) continue
    yield {
      principal,
      resources: internalResourcesOf(grantee),
      operations: ['DESCRIBE', 'READ', 'WRITE'],
      explanation: `${principal}, a service that keeps its state there`,
    }
  }
}

/**
 * Returns an operation that the principal may perform before the change, but not after it. The
 * principal's address is unknown, so every host that its current grants name is tried.
 */
function lostOperation(
  { principal, operations }: Dependent,
  resource: Resource,
  transition: Transition,
  isAllowedByDefault: boolean,
) {
  const before = transition.before.filter((acl) => covers(acl, resource))
  const after = transition.after.filter((acl) => covers(acl, resource))
  const grants = before.filter(
    (acl) => acl.permission === 'ALLOW' && [principal, 'User:*'].includes(acl.principal),
  )
  const hosts = [...new Set(['*', ...grants.map(({ host }) => host)])]
  return operations.find((operation) =>
    hosts.some((host) => {
      const allows = (acls: readonly Acl[]) =>
        acls.length === 0
          ? isAllowedByDefault
          : decidingAcl(acls, { ...resource, principal, host, operation })?.permission === 'ALLOW'
      return allows(before) && !allows(after)
    }),
  )
}
