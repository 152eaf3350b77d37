/** Creates and deletes ACLs, without locking the caller out. */
import { isIP } from 'node:net'
import type { Acl } from '@naru/client'
import {
  type AccessRequest,
  aclKey,
  allowsOperation,
  clusterResourceName,
  decidingAcl,
  formatAcl,
  matchesAclFilter,
} from '@naru/model'
import { type Caller, entriesOf, unlisted } from '../state.ts'
import type { Change, Planning } from './change.ts'
import { isPrunablePrincipal } from './ownership.ts'

type Need = Pick<AccessRequest, 'resourceType' | 'resourceName' | 'operation'>

export function planAcls(planning: Planning) {
  const { declared, observed, prune, warnings } = planning
  const created = unlisted(observed.acls, declared.acls).map(([, acl]) => acl)
  for (const acl of created) {
    for (const message of mismatchesOf(acl))
      planning.problems.push({ path: ['acls', aclKey(acl)], message })
  }
  const isUnknownCaller = observed.caller.principal === undefined
  const deleted = (prune ? unlisted(declared.acls, observed.acls) : [])
    .map(([, acl]) => acl)
    .filter((acl) => isPrunablePrincipal(acl.principal, observed))
    .filter((acl) => {
      if (!isUnknownCaller || !grantsAdministration(acl)) return true
      warnings.push(`kept ${formatAcl(acl)}, which may be yours; \`naru acl remove\` deletes it`)
      return false
    })
  if (created.length + deleted.length > 0) checkLockout(created, deleted, planning)
  const updates = changeOf('create', created)
  if (!isUnknownCaller || !created.some((acl) => mayRestrict(acl, planning)))
    return { updates, deletions: changeOf('delete', deleted) }
  const caution = 'these ACLs may end your own access, which cannot be checked for your login'
  return {
    updates: updates.map((change) => ({ ...change, caution })),
    deletions: changeOf('delete', deleted),
  }
}

/** The controller applies a request atomically, so a grant never appears without its exception. */
function changeOf(action: 'create' | 'delete', acls: readonly Acl[]): Change[] {
  if (acls.length === 0) return []
  const request = { type: `${action}Acls`, acls } as const
  return [{ action, kind: 'ACLs', name: '', path: ['acls'], details: acls.map(formatAcl), request }]
}

function grantsAdministration({ resourceType, permission, operation }: Acl): boolean {
  return resourceType === 'CLUSTER' && permission === 'ALLOW' && allowsOperation(operation, 'ALTER')
}

function mayRestrict({ resourceType, permission }: Acl, { observed }: Planning): boolean {
  if (resourceType !== 'CLUSTER') return false
  const isOpen = !entriesOf(observed.acls).some(([, acl]) => acl.resourceType === 'CLUSTER')
  return permission === 'DENY' || (isOpen && observed.caller.isAllowedByDefault)
}

/** Brokers accept an ACL that no client can match, so such a denial would have no effect. */
function* mismatchesOf({ host, principal }: Acl): Generator<string> {
  if (host !== '*' && isIP(host) === 0) yield `host must be one IP address or *, got ${host}`
  const user = /^user:\s*(.+)$/i.exec(principal)?.[1]
  if (user !== undefined && principal !== `User:${user}`)
    yield `principal must be written User:${user}, got ${principal}`
}

/** Rejects a plan after which the caller could not finish it, or could not apply the file again. */
function checkLockout(created: readonly Acl[], deleted: readonly Acl[], planning: Planning): void {
  const { declared, observed, problems } = planning
  const { caller } = observed
  if (caller.principal === undefined || caller.isSuperUser) return
  const before = entriesOf(observed.acls).map(([, acl]) => acl)
  const between = [...before, ...created]
  const removed = new Set(deleted)
  const after = between.filter((acl) => !removed.has(acl))
  const operations = ['DESCRIBE', 'ALTER', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'] as const
  const resources = [
    { resourceType: 'CLUSTER', resourceName: clusterResourceName } as const,
    ...entriesOf(declared.topics).map(
      ([resourceName]) => ({ resourceType: 'TOPIC', resourceName }) as const,
    ),
  ]
  for (const resource of resources) {
    const covers = (acl: Acl) => matchesAclFilter({ ...resource, patternType: 'MATCH' }, acl)
    const [initial = [], ...later] = [before, between, after].map((acls) => acls.filter(covers))
    const isLost = (need: Need) =>
      isAllowed(caller, initial, need) && later.some((acls) => !isAllowed(caller, acls, need))
    const operation = operations.find((each) => isLost({ ...resource, operation: each }))
    if (operation === undefined) continue
    const causes = created.filter(covers)
    const cause = causes.find(({ permission }) => permission === 'DENY') ?? causes[0]
    problems.push({
      path: cause === undefined ? ['acls'] : ['acls', aclKey(cause)],
      message: `The ACLs would take ${operation} on ${resource.resourceType} ${resource.resourceName} from you, ${caller.principal}. Allow it, or apply the file as a super user`,
    })
    return
  }
}

/** The caller's address is unknown, so it is taken to match each grant, and no denial. */
function isAllowed(caller: Caller, covering: readonly Acl[], need: Need): boolean {
  if (covering.length === 0) return caller.isAllowedByDefault
  const request = { ...need, principal: caller.principal as string, host: '*' }
  const anyHost = covering.map((acl) => (acl.permission === 'ALLOW' ? { ...acl, host: '*' } : acl))
  return decidingAcl(anyHost, request)?.permission === 'ALLOW'
}
