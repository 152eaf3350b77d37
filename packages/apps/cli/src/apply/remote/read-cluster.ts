/** Reads the resources that the brokers hold. */
import { mapConcurrently } from '@naru/async'
import { bootstrapOf, clientConfig } from '@naru/cli-kit/client'
import { type Client, type ConfigView, connect, NaruError, replicationFactorOf } from '@naru/client'
import {
  aclKey,
  brokerKeyFallbacks,
  parseSuperUsers,
  quotaEntityKey,
  topicConfigKey,
} from '@naru/model'
import { serviceTopicsOf } from '../plan/ownership.ts'
import { retentionKeys } from '../plan/retention.ts'
import type { Caller, Configs, Mechanism, Topic, User } from '../state.ts'
import { concurrency, isDenial, type Session, unlessDenied, unlessUnsupported } from './session.ts'

function configsFrom(views: readonly ConfigView[], source: ConfigView['source']): Configs {
  const own = views.filter((view) => view.source === source)
  return Object.fromEntries(own.map(({ name, value }) => [name, value ?? '']))
}

/** Unless they are `isRequired`, the result is empty for a caller who may not describe them. */
export async function readBrokers(session: Session, { isRequired }: { isRequired: boolean }) {
  const { admin } = session.client
  const describe = (name: string) => admin.configs.describe({ kind: 'broker', name })
  const shared = await (isRequired ? describe('') : unlessDenied(describe('')))
  const brokers = shared === undefined ? [] : (await admin.cluster.describe()).brokers
  const running = brokers.filter(({ isFenced }) => !isFenced).map(({ nodeId }) => `${nodeId}`)
  const described = await mapConcurrently(running, concurrency, describe)
  const byBroker = <T>(convert: (views: ConfigView[]) => T) =>
    new Map(described.map((views, index) => [running[index] as string, convert(views)]))
  return {
    clusterConfigs: configsFrom(shared ?? [], 'allBrokers'),
    brokerConfigs: byBroker((views) => configsFrom(views, 'broker')),
    staticDefaults: byBroker(staticDefaultsOf),
    caller: callerOf(session, described[0]),
    configuredPrincipals: described
      .flat()
      .filter(({ name }) => name === 'super.users' || name === 'naru.broker.principals')
      .flatMap(({ value }) => parseSuperUsers(value ?? '')),
    fencedBrokers: brokers.filter(({ isFenced }) => isFenced).map(({ nodeId }) => nodeId),
  }
}

function staticDefaultsOf(views: readonly ConfigView[]): Configs {
  const staticValue = (name: string) =>
    views
      .find((view) => view.name === name)
      ?.synonyms.find((it) => it.name === name && /^(brokerFile|default)$/.test(it.source ?? ''))
      ?.value ?? undefined
  const defaults = retentionKeys.map((name) => {
    const { synonym = '', default: fallback } = topicConfigKey(name) ?? {}
    const inOtherUnits = Object.entries(brokerKeyFallbacks[synonym] ?? {}).flatMap(([key, ms]) => {
      const value = staticValue(key)
      return value ? String(BigInt(value) * ms) : []
    })
    const own = staticValue(synonym)
    const isUnset = own === undefined || (own === '' && name !== 'cleanup.policy')
    return [name, isUnset ? (inOtherUnits[0] ?? fallback) : own]
  })
  return Object.fromEntries(defaults)
}

function callerOf({ options }: Session, views: readonly ConfigView[] | undefined): Caller {
  const { sasl, ssl } = clientConfig(options).security()
  const anonymous = sasl === undefined && !ssl ? 'ANONYMOUS' : undefined
  const user = sasl !== undefined && 'username' in sasl ? sasl.username : anonymous
  const principal = user && `User:${user}`
  const setting = (key: string) => views?.find(({ name }) => name === key)?.value ?? ''
  return {
    principal,
    isSuperUser: parseSuperUsers(setting('super.users')).some((each) => each === principal),
    isAllowedByDefault: views && setting('allow.everyone.if.no.acl.found') === 'true',
  }
}

/** Describes the `declared` topics that exist, and with `readsAll` the others too. */
export async function readTopics(
  { admin }: Client,
  declared: Set<string>,
  readsAll: boolean,
  warnings: string[],
) {
  const visible = await admin.partitions.withAdding(await admin.listTopics())
  const topics = new Map<string, Topic>()
  const inherited = new Map<string, Configs>()
  const selected = visible.filter(({ name }) => readsAll || declared.has(name))
  const described = await mapConcurrently(selected, concurrency, ({ name }) =>
    admin.configs.describe({ kind: 'topic', name }).catch((error: unknown) => {
      if (!isDenial(error) || declared.has(name)) throw error
      return undefined
    }),
  )
  for (const [index, { name, partitions }] of selected.entries()) {
    const views = described[index]
    if (views === undefined) continue
    const replicas = partitions[0] && replicationFactorOf(partitions[0])
    topics.set(name, {
      partitions: partitions.length,
      replicas,
      configs: configsFrom(views, 'topic'),
    })
    const others = views.filter(({ source, value }) => source !== 'topic' && value !== null)
    inherited.set(name, Object.fromEntries(others.map((it) => [it.name, it.value as string])))
  }
  if (!readsAll) return { topics, inherited, hiddenTopics: [], serviceTopics: new Set<string>() }
  const listed = await unlessUnsupported(unlessDenied(admin.configs.list('topic')))
  if (listed === undefined)
    warnings.push(
      'topics that you may not describe are left out; counting them needs DESCRIBE_CONFIGS on the cluster, and Naru or Kafka 4.1',
    )
  const names = [...new Set([...(listed ?? []), ...visible.map(({ name }) => name)])]
  // Kafka lists transactions from 3.0 on (KIP-664).
  const transactions = (await unlessUnsupported(admin.transactions.list())) ?? []
  const writers = transactions.map(({ transactionalId }) => transactionalId)
  const hiddenTopics = names.filter((name) => !topics.has(name))
  return { topics, inherited, hiddenTopics, serviceTopics: serviceTopicsOf(names, writers) }
}

export async function readGroups({ admin }: Client, declared: Iterable<string>, readsAll: boolean) {
  const names = new Set([...declared, ...(readsAll ? await configuredGroups(admin) : [])])
  const entries = await mapConcurrently(names, concurrency, async (name) => {
    const views = await admin.configs.describe({ kind: 'group', name })
    return [name, configsFrom(views, 'group')] as const
  })
  return new Map(entries)
}

/** Before Kafka 4.1, configs cannot be listed, and only apply to the groups of KIP-848. */
async function configuredGroups(admin: Client['admin']): Promise<string[]> {
  const listed = await unlessUnsupported(admin.configs.list('group'))
  if (listed !== undefined) return listed
  const groups = await admin.groups.list()
  return groups.filter(({ type }) => type === 'consumer').map(({ groupId }) => groupId)
}

export async function readUsers({ admin }: Client): Promise<Map<string, User>> {
  const entries = (await admin.users.list()).map(({ name, credentials }) => {
    const mechanisms = credentials.map(({ mechanism }) => mechanism).sort()
    const [iterations, other] = new Set(credentials.map((each) => each.iterations))
    return [name, { mechanisms, iterations: other === undefined ? iterations : undefined }] as const
  })
  return new Map(entries)
}

/** Undefined if the cluster has no authorizer. */
export async function readAcls({ admin }: Client) {
  try {
    return new Map((await admin.acls.list()).map((acl) => [aclKey(acl), acl]))
  } catch (error) {
    if (NaruError.is(error) && error.kafka?.name === 'SECURITY_DISABLED') return undefined
    throw error
  }
}

export async function readQuotas({ admin }: Client) {
  return new Map((await admin.quotas.list()).map((quota) => [quotaEntityKey(quota.entity), quota]))
}

/**
 * Logs in with each mechanism, because a broker reveals nothing else about a password. Undefined
 * if the listener accepts none of them.
 */
export async function matchesPassword(
  { options }: Session,
  { username, password }: { username: string; password: string },
  mechanisms: readonly Mechanism[],
): Promise<boolean | undefined> {
  const { ssl } = clientConfig(options).security()
  let matches: boolean | undefined
  for (const mechanism of mechanisms) {
    try {
      await using _ = await connect(bootstrapOf(options).text, {
        ssl,
        sasl: { mechanism, username, password },
        clientId: 'naru-cli',
        requestTimeoutMs: options.timeout,
        onError: () => {},
      })
      matches = true
    } catch (error) {
      if (!NaruError.is(error, 'NARU_AUTHENTICATION')) throw error
      if (error.kafka?.name === 'SASL_AUTHENTICATION_FAILED') return false
    }
  }
  return matches
}
