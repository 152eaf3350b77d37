/** Copies ACLs and quotas. Each function returns warnings about what it cannot copy. */
import { mapConcurrently } from '@naru/async'
import {
  type Acl,
  aclKey,
  aclWildcard,
  type ClientQuota,
  clientQuotaKeys,
  kafkaErrors,
  type QuotaEntity,
} from '@naru/model'
import type { Comparison } from '../comparison/comparison.ts'
import { known, required } from '../comparison/result.ts'
import type { ClusterSnapshot } from '../comparison/snapshot.ts'
import { type Definition, selectsGroup, selectsTopic } from '../definition.ts'
import { hasKafkaError } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import { recordRevocations } from './revocations.ts'
import type { Settings } from './settings-merge.ts'
import { inChunks, syncSettings } from './settings-sync.ts'
import { describeAcl, listed, listedBySubject, optionalStep } from './warnings.ts'

const concurrentQuotas = 16

export async function syncAcls(mirror: Mirror, comparison: Comparison): Promise<string[]> {
  const { source, target } = comparison
  const acls = [aclsOf(source), aclsOf(source) && aclsOf(target)]
  const users = [source.users, known(source.users)?.length ? target.users : undefined]
  return [
    ...(await optionalStep('ACLs are not copied', acls, () => copyAcls(mirror, comparison))),
    ...(await optionalStep('SCRAM users are not checked', users, async () =>
      missingUsers(comparison),
    )),
  ]
}

export function syncQuotas(mirror: Mirror, comparison: Comparison): Promise<string[]> {
  const { source, target } = comparison
  const inputs = [source.quotas, source.quotaAddresses, target.quotas]
  return optionalStep('Quotas are not copied', inputs, () => copyQuotas(mirror, comparison))
}

async function copyAcls(mirror: Mirror, { definition, source, target }: Comparison) {
  const { acls } = mirror.context.target.admin
  const all = required(aclsOf(source))
  if (all === undefined) return []
  const originals = all.filter((acl) => isSelected(definition, acl))
  const existing = required(aclsOf(target))
  if (existing === undefined)
    return originals.length > 0 ? ['ACLs are not copied: the target has no authorizer'] : []
  const byKey = new Map([...all, ...existing].map((acl) => [aclKey(acl), acl]))
  const settingsOf = (list: readonly Acl[]) => new Map(list.map((acl) => [aclKey(acl), 1]))
  const remaining = await syncSettings(mirror, {
    kind: 'acls',
    source: settingsOf(originals),
    target: settingsOf(existing),
    async apply(changes) {
      const pick = (permission: Acl['permission'], value: 1 | null) =>
        [...changes]
          .flatMap(([key, change]) => (change === value ? (byKey.get(key) ?? []) : []))
          .filter((acl) => acl.permission === permission)
      await recordRevocations(mirror, [...pick('DENY', 1), ...pick('ALLOW', null)])
      // In this order, no intermediate state allows what both the old and the new one deny.
      await inChunks(pick('DENY', 1), (chunk) => acls.create(chunk))
      await inChunks(pick('ALLOW', 1), (chunk) => acls.create(chunk))
      await inChunks(pick('ALLOW', null), (chunk) => acls.delete(chunk))
      await inChunks(pick('DENY', null), (chunk) => acls.delete(chunk))
      return []
    },
  })
  // The ACLs of a topic that was removed from the mirror are no longer selected, so they seem to
  // exist only on the target. They are not reported while the source has them too.
  const inSource = settingsOf(all)
  const differences = [...remaining.changes].filter(
    ([key, value]) => value !== null || !inSource.has(key),
  )
  return listedBySubject(
    differences.map(([key, value]) => {
      const acl = byKey.get(key) as Acl
      const side = value === null ? 'target' : 'source'
      const subject = `ACLs are not copied after a promotion; only the ${side} has these of ${acl.principal}`
      return [subject, describeAcl(acl)]
    }),
  )
}

/** Undefined if the cluster has no authorizer. */
function aclsOf({ acls }: ClusterSnapshot): ClusterSnapshot['acls'] {
  return hasKafkaError(acls, kafkaErrors.SECURITY_DISABLED) ? undefined : acls
}

/** Omits the ACLs of topics and groups that the mirror cannot select. */
function isSelected(definition: Definition, acl: Acl): boolean {
  const { resourceType, resourceName, patternType } = acl
  if (resourceType !== 'TOPIC' && resourceType !== 'GROUP') return true
  const isTopic = resourceType === 'TOPIC'
  if (patternType === 'LITERAL' && resourceName !== aclWildcard)
    return (isTopic ? selectsTopic : selectsGroup)(definition, resourceName)
  return (isTopic ? definition.topics : definition.groups).some((pattern) => {
    const [prefix = '', ...rest] = pattern.split('*')
    return covers(acl, prefix) || (rest.length > 0 && resourceName.startsWith(prefix))
  })
}

function covers({ patternType, resourceName }: Acl, name: string): boolean {
  if (patternType === 'PREFIXED') return name.startsWith(resourceName)
  return resourceName === name || resourceName === aclWildcard
}

/** No API reveals a SCRAM credential (KIP-554). */
function missingUsers({ source, target }: Comparison): string[] {
  const users = new Set(required(source.users))
  const missing = users.size === 0 ? [] : [...users.difference(new Set(required(target.users)))]
  return listed('SCRAM passwords cannot be copied; create these users with naru user', missing)
}

async function copyQuotas(mirror: Mirror, { source, target }: Comparison): Promise<string[]> {
  const { quotas } = mirror.context.target.admin
  if (source.quotas === undefined || target.quotas === undefined) return []
  const originals = quotaSettings(required(source.quotas))
  const isSupported = (key: string) => clientQuotaKeys.some((name) => name === parseQuota(key).name)
  const remaining = await syncSettings(mirror, {
    kind: 'quotas',
    source: new Map([...originals].filter(([key]) => isSupported(key))),
    target: quotaSettings(required(target.quotas)),
    async apply(changes) {
      const alter = ([key, value]: [string, number | null]) => {
        const { entity, name } = parseQuota(key)
        return quotas.alter(entity, { [name]: value })
      }
      await mapConcurrently(changes, concurrentQuotas, alter)
      return []
    },
  })
  const unsupported = [
    ...[...originals.keys()].filter((key) => !isSupported(key)).map(formatQuota),
    ...(required(source.quotaAddresses) ?? []).map((ip) => `IP address ${ip ?? '<default>'}`),
  ]
  const changed = Array.from(remaining.changes.keys(), formatQuota)
  return [
    ...listed('The target does not support these quotas', unsupported),
    ...listed(
      'The target keeps its own value of these quotas',
      remaining.conflicts.map(formatQuota),
    ),
    ...listed('Quotas are not copied after a promotion; these differ', changed),
  ]
}

function quotaSettings(quotas: readonly ClientQuota[]): Settings {
  return new Map(
    quotas.flatMap(({ entity: { user, clientId }, values }) =>
      Object.entries(values).map(
        ([name, value]) => [JSON.stringify({ entity: { user, clientId }, name }), value] as const,
      ),
    ),
  )
}

function parseQuota(key: string): { entity: QuotaEntity; name: string } {
  return JSON.parse(key)
}

function formatQuota(key: string): string {
  const { entity, name } = parseQuota(key)
  const parts = Object.entries(entity).map(([type, value]) => `${type} ${value ?? '<default>'}`)
  return `${name} of ${parts.join(' and ')}`
}
