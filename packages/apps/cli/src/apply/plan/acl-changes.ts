/** Gives each principal that the files name exactly the ACLs that they list. */
import { isIP } from 'node:net'
import { pluralize } from '@naru/base'
import type { Acl } from '@naru/client'
import { aclKey, allowsOperation, formatAcl } from '@naru/model'
import { unlisted } from '../state.ts'
import { checkLockouts, covers, lastAcls } from './acl-checks.ts'
import type { Change, Planning } from './change.ts'
import { servicePrincipals, topicOf } from './ownership.ts'

/**
 * Returns the `updates`, which create ACLs and then revoke grants, and the `deletions`, which must
 * follow `removals`, the deletions of topics and schemas.
 *
 * New ACLs come first, and old denials go last. At each step, a request is therefore allowed if
 * both the old and the new ACLs allow it, and denied if both deny it. Narrowing ALL to READ in the
 * other order would fail a running consumer.
 */
export function planAcls(planning: Planning, removals: readonly Change[]) {
  const { declared, observed, problems } = planning
  const created = unlisted(observed.acls, declared.acls).map(([, acl]) => acl)
  for (const acl of created) {
    for (const message of mismatchesOf(acl)) problems.push({ path: ['acls', aclKey(acl)], message })
  }
  const deleted = surplusOf(planning)
  if (created.length + deleted.length === 0) return { updates: [], deletions: [] }
  const before = [...(observed.acls?.values() ?? [])]
  const after = [...new Set(before).difference(new Set(deleted)), ...created]
  checkLockouts({ before, after, created }, planning)

  // A grant on a topic may be what lets the caller delete the topic or its schemas, so it is
  // revoked late, after those deletions.
  const topics = [
    ...new Set(removals.map(({ kind, name }) => (kind === 'topic' ? name : topicOf(name)))),
  ]
  const isLate = (acl: Acl) =>
    acl.permission === 'DENY' ||
    topics.some((resourceName) => covers(acl, { resourceType: 'TOPIC', resourceName }))
  const { early = [], late = [] } = Object.groupBy(deleted, (acl) =>
    isLate(acl) ? 'late' : 'early',
  )
  const opening = checkOpenings(lastAcls(deleted, after), removals, planning)
  const deletionOf = (acls: readonly Acl[]) =>
    changeOf('delete', acls, [
      acls.some(({ permission }) => permission === 'ALLOW') && 'these grants are revoked',
      acls.some(({ permission }) => permission === 'DENY') && 'lifting a denial can widen access',
      acls.some((acl) => opening.has(acl)) &&
        `a resource loses its last ACL, and you may not read ${openSetting}`,
    ])
  const creation = changeOf('create', created, [
    mayRestrictUnknownCaller(created, before, planning) &&
      'these ACLs may end your own access, which cannot be checked for your login',
  ])
  return { updates: [...creation, ...deletionOf(early)], deletions: deletionOf(late) }
}

/** The ACLs to delete. Warns of those that the files omit, but that someone may depend on. */
function surplusOf({ declared, observed, prune, warnings }: Planning): Acl[] {
  const isNamed = (principal: string) => declared.principals?.has(principal) === true
  const omitted = unlisted(declared.acls, observed.acls)
    .map(([, acl]) => acl)
    .filter(({ principal }) => prune || isNamed(principal))
  const administration = [...(declared.acls?.values() ?? [])].filter(grantsAdministration)
  const endsAdministration = (acl: Acl) =>
    grantsAdministration(acl) &&
    !administration.some(
      ({ principal, host }) => principal === acl.principal && (host === '*' || host === acl.host),
    )
  const caller = observed.caller.principal
  return [...Map.groupBy(omitted, ({ principal }) => principal)].flatMap(([principal, acls]) => {
    const keep = (reason: string, isKept = (_: Acl) => true) => {
      const kept = acls.filter(isKept)
      const others = kept.length > 1 ? ` and ${pluralize(kept.length - 1, 'other ACL')}` : ''
      warnings.push(
        `kept ${formatAcl(kept[0] as Acl)}${others}, ${reason}; use \`naru acl remove\``,
      )
      return acls.filter((acl) => !isKept(acl))
    }
    if (servicePrincipals.has(principal)) return keep('which a service may need')
    if (principal === caller && !isNamed(principal)) return keep('because you are that user')
    // If the caller's principal is unknown, any right to alter the cluster may be the caller's own,
    // so it is kept. The denials on the cluster stay too, because they limit that right.
    if (caller === undefined && acls.some(endsAdministration))
      return keep('which may be yours', ({ resourceType }) => resourceType === 'CLUSTER')
    return acls
  })
}

const openSetting = 'allow.everyone.if.no.acl.found'

/**
 * With `allow.everyone.if.no.acl.found`, deleting the last ACL of a resource opens the resource to
 * everyone, so this reports it as a problem. If the caller may not read that setting, returns those
 * ACLs instead, so that the plan can warn of them.
 */
function checkOpenings(last: readonly Acl[], removals: readonly Change[], planning: Planning) {
  const { isAllowedByDefault } = planning.observed.caller
  const topics = new Set(removals.filter(({ kind }) => kind === 'topic').map(({ name }) => name))
  const opening = last.filter(
    ({ resourceType, patternType, resourceName }) =>
      !(resourceType === 'TOPIC' && patternType === 'LITERAL' && topics.has(resourceName)),
  )
  for (const acl of isAllowedByDefault ? opening : []) {
    const message = `Deleting ${formatAcl(acl)} would open its resource to everyone, because ${openSetting} is true. Declare another ACL for the resource, or use \`naru acl remove\``
    planning.problems.push({ path: ['acls'], message })
  }
  return new Set(isAllowedByDefault === undefined ? opening : [])
}

/**
 * Makes one change of all the ACLs. The controller applies a request atomically, so an ALLOW never
 * takes effect without the DENY that restricts it.
 */
function changeOf(
  action: 'create' | 'delete',
  acls: readonly Acl[],
  cautions: readonly (string | false)[],
): Change[] {
  if (acls.length === 0) return []
  const request = { type: `${action}Acls`, acls } as const
  const caution = cautions.filter(Boolean).join('; ')
  const change = { action, kind: 'ACLs', name: '', path: ['acls'], details: acls.map(formatAcl) }
  return [{ ...change, request, ...(caution && { caution }) }]
}

function grantsAdministration({ resourceType, permission, operation }: Acl): boolean {
  return resourceType === 'CLUSTER' && permission === 'ALLOW' && allowsOperation(operation, 'ALTER')
}

function mayRestrictUnknownCaller(
  created: readonly Acl[],
  before: readonly Acl[],
  { observed }: Planning,
) {
  const { principal, isAllowedByDefault = true } = observed.caller
  if (principal !== undefined) return false
  const isOnCluster = ({ resourceType }: Acl) => resourceType === 'CLUSTER'
  const isOpen = isAllowedByDefault && !before.some(isOnCluster)
  return created.some((acl) => isOnCluster(acl) && (isOpen || acl.permission === 'DENY'))
}

/**
 * Describes why no client could match the ACL. Brokers accept such an ACL, so a misspelled DENY
 * would silently have no effect.
 */
function* mismatchesOf({ host, principal }: Acl): Generator<string> {
  if (host !== '*' && isIP(host) === 0) yield `host must be one IP address or *, got ${host}`
  const user = /^user:\s*(.+)$/i.exec(principal)?.[1]
  if (user !== undefined && principal !== `User:${user}`)
    yield `principal must be written User:${user}, got ${principal}`
}
