/** Copies ACLs and quotas. Each function returns warnings about what it cannot copy. */
import type { Client } from '@naru/client'
import {
  type Acl,
  aclKey,
  aclWildcard,
  type ClientQuota,
  clientQuotaKeys,
  kafkaErrors,
  type QuotaEntity,
} from '@naru/model'
import { type Definition, type Resource, selectsGroup, selectsTopic } from '../definition.ts'
import { hasKafkaError, messageOf } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import { type Merge, mergeSettings, type Settings } from './settings-merge.ts'

const { CLUSTER_AUTHORIZATION_FAILED, SECURITY_DISABLED, UNSUPPORTED_VERSION } = kafkaErrors

const maxChunkLength = 500
const maxListedNames = 20

export async function syncAcls(mirror: Mirror): Promise<string[]> {
  const source = await mirror.source()
  const { target } = mirror.context
  return [
    ...(await unlessDenied('ACLs are not copied', () => copyAcls(mirror, source))),
    ...(await unlessDenied('SCRAM users are not checked', () => missingUsers(source, target))),
  ]
}

export async function syncQuotas(mirror: Mirror): Promise<string[]> {
  const source = await mirror.source()
  return unlessDenied('Quotas are not copied', () => copyQuotas(mirror, source))
}

async function copyAcls(mirror: Mirror, source: Client): Promise<string[]> {
  const { acls } = mirror.context.target.admin
  const all = await listAcls(source)
  if (all === undefined) return []
  const promoted = mirror.links.filter(({ isPromoted }) => isPromoted).map(({ topic }) => topic)
  // The target owns the ACLs of a promoted topic, whose writers the source may now deny.
  const isFollowed = (acl: Acl) =>
    acl.resourceType !== 'TOPIC' || !promoted.some((topic) => covers(acl, topic))
  const originals = all.filter((acl) => isFollowed(acl) && isSelected(mirror.definition, acl))
  const existing = await listAcls(mirror.context.target)
  if (existing === undefined)
    return originals.length > 0 ? ['ACLs are not copied: the target has no authorizer'] : []
  const byKey = new Map([...all, ...existing].map((acl) => [aclKey(acl), acl]))
  const settingsOf = (list: readonly Acl[]) => new Map(list.map((acl) => [aclKey(acl), 1]))
  const sides = { source: settingsOf(originals), target: settingsOf(existing.filter(isFollowed)) }
  await merge(mirror, 'acls', sides, async (changes) => {
    const pick = (permission: Acl['permission'], value: 1 | null) =>
      [...changes]
        .flatMap(([key, change]) => (change === value ? (byKey.get(key) ?? []) : []))
        .filter((acl) => acl.permission === permission)
    // In this order, no intermediate state allows what both the old and the new one deny.
    await inChunks(pick('DENY', 1), (chunk) => acls.create(chunk))
    await inChunks(pick('ALLOW', 1), (chunk) => acls.create(chunk))
    await inChunks(pick('ALLOW', null), (chunk) => acls.delete(chunk))
    await inChunks(pick('DENY', null), (chunk) => acls.delete(chunk))
  })
  return []
}

/** Undefined if the cluster has no authorizer. */
async function listAcls({ admin }: Client): Promise<Acl[] | undefined> {
  try {
    return await admin.acls.list()
  } catch (error) {
    if (hasKafkaError(error, SECURITY_DISABLED)) return undefined
    throw error
  }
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
async function missingUsers(source: Client, target: Client): Promise<string[]> {
  const users = await source.admin.users.list()
  if (users.length === 0) return []
  const existing = new Set((await target.admin.users.list()).map(({ name }) => name))
  const missing = users.map(({ name }) => name).filter((name) => !existing.has(name))
  return listed('SCRAM passwords cannot be copied; create these users with naru user', missing)
}

async function copyQuotas(mirror: Mirror, source: Client): Promise<string[]> {
  const { quotas } = mirror.context.target.admin
  const originals = quotaSettings(await source.admin.quotas.list())
  const isSupported = (key: string) => clientQuotaKeys.some((name) => name === parseQuota(key).name)
  const supported = new Map([...originals].filter(([key]) => isSupported(key)))
  const sides = { source: supported, target: quotaSettings(await quotas.list()) }
  const conflicts = await merge(mirror, 'quotas', sides, async (changes) => {
    for (const [key, value] of changes) {
      const { entity, name } = parseQuota(key)
      await quotas.alter(entity, { [name]: value })
    }
  })
  const unsupported = [
    ...[...originals.keys()].filter((key) => !isSupported(key)).map(formatQuota),
    ...(await source.admin.quotas.listAddresses()).map((ip) => `IP address ${ip ?? '<default>'}`),
  ]
  return [
    ...listed('The target does not support these quotas', unsupported),
    ...listed('The target keeps its own value of these quotas', conflicts.map(formatQuota)),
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

/** Applies a merge, and remembers what it has written. Returns the conflicts. */
async function merge(
  { definition, context: { store } }: Mirror,
  resource: Resource,
  { source, target }: { source: Settings; target: Settings },
  apply: (changes: Merge['changes']) => Promise<void>,
): Promise<readonly string[]> {
  const prefix = `${definition.id}/${resource}/`
  const stored = [...store.copiedSettings].filter(([key]) => key.startsWith(prefix))
  const copied = new Map(stored.map(([key, value]) => [key.slice(prefix.length), value]))
  const { changes, conflicts } = mergeSettings(source, target, copied)
  const remember = (entries: readonly (readonly [string, number | null])[]) =>
    store.report(...entries.map(([key, value]) => store.copiedSettings.record(prefix + key, value)))
  // An addition is remembered first, so that it can be revoked even after a crash.
  await inChunks(
    [...changes].filter(([key]) => !target.has(key)),
    remember,
  )
  await apply(changes)
  await inChunks(
    [...changes].filter(([key]) => target.has(key)),
    remember,
  )
  return conflicts
}

/** A worker may deliberately lack the permissions, so a denial does not stop the mirror. */
async function unlessDenied(consequence: string, work: () => Promise<string[]>): Promise<string[]> {
  try {
    return await work()
  } catch (error) {
    const isDenied = [CLUSTER_AUTHORIZATION_FAILED, UNSUPPORTED_VERSION].some((expected) =>
      hasKafkaError(error, expected),
    )
    if (!isDenied) throw error
    return [`${consequence}: ${messageOf(error)}`]
  }
}

async function inChunks<T>(items: readonly T[], work: (chunk: T[]) => Promise<unknown>) {
  for (let from = 0; from < items.length; from += maxChunkLength)
    await work(items.slice(from, from + maxChunkLength))
}

function listed(subject: string, names: readonly string[]): string[] {
  if (names.length === 0) return []
  const rest = names.length > maxListedNames ? ` and ${names.length - maxListedNames} more` : ''
  return [`${subject}: ${names.toSorted().slice(0, maxListedNames).join(', ')}${rest}`]
}
