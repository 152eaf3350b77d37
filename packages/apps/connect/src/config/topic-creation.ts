/** The settings with which a source creates its topics (KIP-158). */
import type { ConfigKeys, ConfigProblem, RawConfig } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import { listOf } from '@naru/model'
import { compileNamePattern, splitPatterns } from '@naru/patterns'
import { entriesUnder, withPrefix } from './connector-keys.ts'
import { namePattern } from './name-pattern.ts'

export interface TopicSettings {
  readonly partitions: number
  readonly replicas: number
  readonly configs: Readonly<Record<string, string>>
}

export interface TopicCreation {
  readonly problems: readonly ConfigProblem[]
  /** Undefined if topics are left to the brokers' `auto.create.topics.enable`. */
  readonly settingsOf: ((topic: string) => TopicSettings) | undefined
}

export const topicCreationPrefix = 'topic.creation.'

const count = {
  type: 'int',
  default: '-1',
  min: -1,
  supported: {
    values: "positive, or -1 for the brokers' default",
    test: (text: string) => text !== '0',
  },
} as const
const patterns = {
  type: 'list',
  default: '',
  supported: {
    values: 'a list of regular expressions like that of `topics.regex`',
    test: (text: string) => splitPatterns(text).every(namePattern.test),
  },
} as const
export const groupKeys = {
  partitions: { ...count, documentation: 'The partitions of a new topic.' },
  'replication.factor': { ...count, documentation: 'The replicas of each partition.' },
  include: { ...patterns, documentation: 'The topics of the group. Patterns match whole names.' },
  exclude: {
    ...patterns,
    documentation: 'The topics that are not in the group, despite `include`.',
  },
} satisfies ConfigKeys

const groupsKey = `${topicCreationPrefix}groups`

function groupsOf(raw: RawConfig): string[] {
  return [...listOf(raw[groupsKey] ?? '').filter((group) => group !== 'default'), 'default']
}

/** False for the key of a group that is not listed, and for the worker's own key `enable`. */
export function isTopicCreationKey(raw: RawConfig, key: string): boolean {
  if (!key.startsWith(topicCreationPrefix)) return false
  const isIn = (group: string) => key.startsWith(`${topicCreationPrefix}${group}.`)
  return key === groupsKey || groupsOf(raw).some(isIn)
}

export function parseTopicCreation(raw: RawConfig, isEnabled: boolean): TopicCreation {
  const used = Object.entries(raw).filter(([key]) => isTopicCreationKey(raw, key))
  const { groups: _, ...entries } = entriesUnder(topicCreationPrefix, Object.fromEntries(used))
  const groups = groupsOf(raw)
  const problems = groups.flatMap(
    (group) => parseConfig(withPrefix(`${topicCreationPrefix}${group}.`, groupKeys), raw).problems,
  )
  for (const name of isEnabled ? [] : Object.keys(entries)) {
    const key = topicCreationPrefix + name
    problems.push({ key, message: `${key} requires a worker with topic.creation.enable=true` })
  }
  const settingsOf = (topic: string) => {
    const matches = (list = '') =>
      splitPatterns(list).some((pattern) => compileNamePattern(pattern).test(topic))
    const group = groups.find(
      (name) => matches(entries[`${name}.include`]) && !matches(entries[`${name}.exclude`]),
    )
    const merged = {
      ...entriesUnder('default.', entries),
      ...entriesUnder(`${group ?? 'default'}.`, entries),
    }
    const configs = Object.entries(merged).filter(([name]) => !Object.hasOwn(groupKeys, name))
    const { partitions, 'replication.factor': replicas } = parseConfig(groupKeys, merged).config
    return { partitions, replicas, configs: Object.fromEntries(configs) }
  }
  return { problems, settingsOf: Object.keys(entries).length > 0 ? settingsOf : undefined }
}

const weekMs = 7 * 24 * 3_600_000
/** Long enough for any reader. The value also marks the topics that `withCompaction` has shaped. */
export const tombstoneRetentionMs = 100 * 365 * 24 * 3_600_000

/**
 * The settings of a topic that should keep the latest record of each key, besides the history that
 * retention would keep. A user's own choice, in the connector or the brokers, takes precedence.
 * @param broker The brokers' settings, as far as they are known.
 */
export function withCompaction(
  configured: TopicSettings | undefined,
  broker: ReadonlyMap<string, string | null>,
): TopicSettings | undefined {
  const { partitions = -1, replicas = -1, configs = {} } = configured ?? {}
  const units = { ms: 1, minutes: 60_000, hours: 3_600_000 }
  const [retentionMs = weekMs] = Object.entries(units).flatMap(([unit, ms]) => {
    const text = broker.get(`log.retention.${unit}`)
    return text ? Number(text) * ms : []
  })
  const isChosen =
    Object.keys(configs).some((key) =>
      /^(cleanup\.policy|(local\.)?retention\.|remote\.)/.test(key),
    ) ||
    broker.get('log.cleanup.policy')?.includes('compact') ||
    retentionMs < 0 ||
    (configured === undefined && broker.get('auto.create.topics.enable') === 'false')
  if (isChosen) return configured
  const maxLagMs = Number(configs['max.compaction.lag.ms'] ?? Infinity)
  const compaction = {
    'cleanup.policy': 'compact',
    'min.compaction.lag.ms': String(Math.min(Math.max(weekMs, retentionMs), maxLagMs)),
    'delete.retention.ms': String(tombstoneRetentionMs),
  }
  return { partitions, replicas, configs: { ...compaction, ...configs } }
}
