/** Decides which topic configs a mirror copies. */
import type { Client, TopicConfigEntry } from '@naru/client'
import {
  listOf,
  mirrorStateConfig,
  protectedConfig,
  topicConfigKey,
  validateTopicConfig,
} from '@naru/model'
import type { Definition } from '../definition.ts'

export interface ConfigPolicy extends Pick<Definition, 'mode'> {
  readonly isNaruTarget: boolean
}

/** Topic configs that depend on a cluster's brokers and storage. */
const localConfigs =
  /^(remote\.|local\.retention\.|min\.insync\.replicas$|unclean\.)|\.throttled\.replicas$/

/** Copied even if the source topic inherits them: another default could lose or reject records. */
const essentialConfigs = new Set([
  'cleanup.policy',
  'delete.retention.ms',
  'max.message.bytes',
  'message.timestamp.type',
  'min.compaction.lag.ms',
  'retention.bytes',
  'retention.ms',
])

/**
 * Copied if the source topic inherits another value than the target would. Applications rely on
 * these: `max.compaction.lag.ms`, for example, is the deadline for erasing a deleted key.
 */
const behavioralConfigs = new Set([
  'compression.type',
  'max.compaction.lag.ms',
  'message.timestamp.after.max.ms',
  'message.timestamp.before.max.ms',
  'min.cleanable.dirty.ratio',
])

/** Limits timestamps in both directions. Kafka 3.6 has a config for each (KIP-937). */
const legacyTimestampLimit = 'message.timestamp.difference.max.ms'
const timestampLimits = ['message.timestamp.after.max.ms', 'message.timestamp.before.max.ms']

/** The progress of a mirror or of a reassignment, which means nothing to another cluster. */
const operationalConfigs = /^naru\.mirror\.|\.throttled\.replicas$/

/**
 * A prefixed copy is an ordinary write, which must keep the source's timestamps. Its records take a
 * different number of bytes, so it follows the source's log start offset instead of a size limit.
 */
const prefixedConfigs = {
  'retention.bytes': '-1',
  'message.timestamp.type': 'CreateTime',
  'message.timestamp.before.max.ms': '9223372036854775807',
  'message.timestamp.after.max.ms': '9223372036854775807',
}

/** Kafka's default. A prefixed copy may have larger batches than its source. */
const minPrefixedMessageBytes = 1_048_588

/** A batch must fit within both. */
const batchLimits = ['max.message.bytes', 'segment.bytes']

function isCopied(name: string, { isNaruTarget }: ConfigPolicy): boolean {
  // The target has a registry of its own, or none, and a prefixed topic has other subjects.
  if (name.startsWith('confluent.')) return false
  // A protected copy could not follow the source's deletions and retention.
  if (name === protectedConfig) return false
  if (name.startsWith('naru.')) return isNaruTarget && !/^naru\.(mirror|remote)\./.test(name)
  return topicConfigKey(name) !== undefined && !localConfigs.test(name)
}

/** The changes that give a target topic the source's configs. Undefined deletes an override. */
export function configChanges(
  source: readonly TopicConfigEntry[],
  target: readonly TopicConfigEntry[],
  policy: ConfigPolicy,
): Record<string, string | undefined> {
  const desired: Record<string, string | undefined> = {}
  for (const { name, source: level } of target)
    if (level === 'topic' && isCopied(name, policy)) desired[name] = undefined
  for (const { name, value, source: level } of withTimestampLimits(source)) {
    if (value === null) continue
    const isSet =
      level === 'topic' ||
      (essentialConfigs.has(name) &&
        !isBuiltInRetention({ name, value, source: level }, target, policy)) ||
      (behavioralConfigs.has(name) && value !== inheritedValue(target, name))
    // Older Kafka versions allow values, such as tiny segments, that newer ones reject.
    if (isSet && isCopied(name, policy)) desired[name] = validateTopicConfig(name, value).value
  }
  const overrides = target.filter(({ source: level }) => level === 'topic')
  const current = new Map(overrides.map(({ name, value }) => [name, value]))
  if (policy.mode === 'prefixed') {
    const maxBytes = Math.max(Number(desired['max.message.bytes'] ?? 0), minPrefixedMessageBytes)
    Object.assign(desired, prefixedConfigs, { 'max.message.bytes': String(maxBytes) })
    // The copier may have raised the limit for a record that it has yet to write.
    const raised = current.get('max.message.bytes')
    if (Number(raised) > maxBytes) desired['max.message.bytes'] = raised as string
  }
  if (isTiered(target)) Object.assign(desired, localRetentionWithin(desired, target))
  return Object.fromEntries(
    Object.entries(desired).filter(([name, value]) => current.get(name) !== value),
  )
}

/** The configs that are set on the source topic, and whose values its copy does not get. */
export function omittedConfigs(
  source: readonly TopicConfigEntry[],
  target: readonly TopicConfigEntry[],
  policy: ConfigPolicy,
): string[] {
  return withTimestampLimits(source).flatMap(({ name, value, source: level }) => {
    if (level !== 'topic' || value === null || operationalConfigs.test(name)) return []
    const isAccepted = isCopied(name, policy) && !validateTopicConfig(name, value).problem
    return isAccepted || configValue(target, name) === value ? [] : name
  })
}

/**
 * Undefined if an override hides the value. That override must stay: if one pass deleted it, the
 * next one might have to set it again.
 */
function inheritedValue(target: readonly TopicConfigEntry[], name: string) {
  const entry = target.find((config) => config.name === name)
  if (entry === undefined) return topicConfigKey(name)?.default
  return entry.source === 'topic' ? undefined : entry.value
}

/**
 * Whether a source's entry is a retention that nobody has set, and that the target has built in.
 * As an override, it would delete old records that have just arrived, although the source keeps
 * them. A topic that is yet to be created has no entries.
 */
function isBuiltInRetention(
  { name, value, source }: TopicConfigEntry,
  target: readonly TopicConfigEntry[],
  { isNaruTarget }: ConfigPolicy,
): boolean {
  if (name !== 'retention.ms' || source !== 'default' || !isNaruTarget) return false
  const isInherited = target.every((entry) => entry.name !== name || entry.source === 'default')
  return isInherited && value === topicConfigKey(name)?.default
}

/** Replaces {@link legacyTimestampLimit} by those of its successors that are not set. */
function withTimestampLimits(configs: readonly TopicConfigEntry[]): readonly TopicConfigEntry[] {
  const legacy = configs.find(({ name }) => name === legacyTimestampLimit)
  if (legacy === undefined) return configs
  const unset = timestampLimits.filter((limit) =>
    configs.every(({ name, source }) => name !== limit || source === 'default'),
  )
  return [
    ...configs.filter((entry) => entry !== legacy && !unset.includes(entry.name)),
    ...unset.map((name) => ({ ...legacy, name })),
  ]
}

/** The changes of `local.retention.*` without which a tiered target rejects the new retention. */
function localRetentionWithin(
  desired: Readonly<Record<string, string | undefined>>,
  target: readonly TopicConfigEntry[],
): Record<string, string> {
  const changes: Record<string, string> = {}
  for (const name of ['retention.ms', 'retention.bytes']) {
    const total = desired[name]
    const local = configValue(target, `local.${name}`)
    if (total === undefined || local === total || local === '-2') continue
    const isExceeded = BigInt(total) >= 0n && (local === '-1' || BigInt(local) > BigInt(total))
    // Without uploads, the two must be equal (KIP-950).
    if (configValue(target, 'remote.log.copy.disable') === 'true') changes[`local.${name}`] = '-2'
    // Not -2, with which a longer retention would later fill the disks.
    else if (isExceeded) changes[`local.${name}`] = total
  }
  return changes
}

/**
 * The changes with which a prefixed copy accepts a batch. The source's current configs may not: it
 * measured the batch compressed, and may have been reconfigured since. The next pass restores the
 * cleanup policy and the segment size.
 */
export function changesToAccept(
  target: readonly TopicConfigEntry[],
  { bytes, hasAllKeys }: { readonly bytes: number; readonly hasAllKeys: boolean },
): Record<string, string> {
  const exceeded = batchLimits.filter((name) => Number(configValue(target, name)) < bytes)
  const changes = Object.fromEntries(exceeded.map((name) => [name, String(bytes)]))
  if (hasAllKeys || !hasPolicy(target, 'compact')) return changes
  const retention = hasPolicy(target, 'delete') ? {} : { 'retention.ms': '-1' }
  return { ...changes, ...retention, 'cleanup.policy': 'delete' }
}

export function hasPolicy(
  configs: readonly TopicConfigEntry[],
  policy: 'compact' | 'delete',
): boolean {
  return listOf(configValue(configs, 'cleanup.policy')).includes(policy)
}

export function hasLogAppendTime(configs: readonly TopicConfigEntry[]): boolean {
  return configValue(configs, 'message.timestamp.type') === 'LogAppendTime'
}

export function isTiered(configs: readonly TopicConfigEntry[]): boolean {
  return configValue(configs, 'remote.storage.enable') === 'true'
}

export async function mirrorStateOf({ admin }: Client, topic: string): Promise<string> {
  return configValue(await admin.describeTopicConfigs(topic), mirrorStateConfig)
}

export function configValue(configs: readonly TopicConfigEntry[], name: string): string {
  return configs.find((config) => config.name === name)?.value ?? ''
}
