/**
 * The rules for tiering a topic (KIP-405, KIP-950). The topic's remote log gets a new id each time
 * that tiering is enabled.
 */
import {
  isInternalTopic,
  type KafkaError,
  kafkaErrors,
  listOf,
  type Result,
  type TopicConfigName,
  type TopicId,
  topicConfigKey,
} from '@naru/model'
import type { ControllerSettings, DecideContext } from '../controller-settings.ts'
import type { MetadataImage, TopicImage } from '../image.ts'
import type { MetadataRecord } from '../records/records.ts'
import { validateLoadingTopic } from '../restore/cluster-restore.ts'
import {
  type Overrides,
  overridesAfter,
  overridesOf,
  settingsOfBrokers,
  topicDefault,
} from '../settings/broker-settings.ts'
import { remoteStorageKey } from '../settings/static-configs.ts'

const { INVALID_CONFIG } = kafkaErrors
const lagKeys = ['remote.copy.lag.bytes', 'remote.copy.lag.ms'] as const
const retentionKeys = ['retention.ms', 'retention.bytes'] as const
/** The keys that no broker default may set to a value that tiering does not support. */
const restrictedKeys = ['cleanup.policy', ...lagKeys] as const
const relevantKey = /^(remote\.|local\.retention\.|retention\.|cleanup\.policy$)/

/** Undefined unless the topic is tiered. The id is safe in an object's key, and is never reused. */
export function remoteLogIdOf(image: MetadataImage, topicId: TopicId): string | undefined {
  return image.remoteLogIds.get(topicId)
}

interface TieringChange {
  readonly topic: Pick<TopicImage, 'topicId' | 'name'>
  /** A null value reverts a key to its default. */
  readonly changes: readonly { readonly name: string; readonly value: string | null }[]
}

/** Validates a topic's configs after `changes`. Returns the records that start or end tiering. */
export function decideTiering(
  image: MetadataImage,
  { topic: { topicId, name: topic }, changes }: TieringChange,
  { settings, index, nowMs }: Pick<DecideContext, 'settings' | 'index' | 'nowMs'>,
): Result<MetadataRecord[]> {
  if (!changes.some(({ name }) => relevantKey.test(name))) return []
  const overrides = overridesAfter(image, topic, changes)
  const loading = validateLoadingTopic(image, topic, overrides('cleanup.policy'))
  if (loading !== undefined) return loading
  const currentId = remoteLogIdOf(image, topicId)
  if (overrides('remote.storage.enable') !== 'true') {
    if (currentId === undefined) return []
    if (overrides('remote.log.delete.on.disable') === 'true')
      return [{ type: 'removeRemoteLog', remoteLogId: currentId, topicId, topic, retained: null }]
    return INVALID_CONFIG.withMessage(
      `Cannot disable tiered storage on topic ${topic} and keep its remote records. To delete them, set remote.log.delete.on.disable=true. To only stop uploads, set remote.log.copy.disable=true instead`,
    )
  }
  const problem =
    (currentId === undefined ? validateAvailable(topic, settings) : undefined) ??
    validateRestrictedKeys(image, overrides, settings) ??
    validateLocalRetention((name) => overrides(name) ?? topicDefault(image, name, settings))
  if (problem !== undefined)
    return INVALID_CONFIG.withMessage(`Topic ${topic} cannot use tiered storage: ${problem}`)
  if (currentId !== undefined) return []
  // The id includes the time, because a restored metadata log may use the same index again.
  const remoteLogId = `${topicId}-${Math.floor(nowMs).toString(36)}-${index.toString(36)}`
  return [{ type: 'remoteLog', remoteLogId, topicId, manifests: [] }]
}

/**
 * The configs with which a new topic is tiered by default. They become its own, so that a change of
 * the default can neither delete remote records nor start to delete local ones.
 */
export function defaultTieringConfigs(
  image: MetadataImage,
  { topic, overrides }: { readonly topic: string; readonly overrides: Overrides },
  settings: ControllerSettings,
): [TopicConfigName, string][] {
  if (!settings.isTieredByDefault || overrides('remote.storage.enable') !== undefined) return []
  if (validateAvailable(topic, settings) !== undefined) return []
  const setting = (name: TopicConfigName) => overrides(name) ?? topicDefault(image, name, settings)
  const policies = settingsOfBrokers(image, overrides, settings).map((it) => it('cleanup.policy'))
  if (policies.some((policy) => listOf(policy).includes('compact'))) return []
  // The brokers' local retention must not make a topic with a shorter retention invalid.
  const capped = retentionKeys.filter(
    (name) => overrides(`local.${name}`) === undefined && validateLocalRetention(setting, [name]),
  )
  return [
    ['remote.storage.enable', 'true'],
    ...capped.map((name): [TopicConfigName, string] => [`local.${name}`, '-2']),
  ]
}

/**
 * Whether a change removes `remote.storage.enable` from a tiered topic while tiering is the
 * default. Such a change is ignored. A legacy AlterConfigs request removes every key that it omits,
 * and must neither fail nor delete the remote records.
 */
export function revertsToTiered(
  image: MetadataImage,
  { topicId, name, value }: { topicId: TopicId; name: string; value: string | null },
  { isTieredByDefault = false }: ControllerSettings,
): boolean {
  const isReverted = name === 'remote.storage.enable' && value === null
  return isReverted && isTieredByDefault && remoteLogIdOf(image, topicId) !== undefined
}

/** Checks the tiered topics against `image`, in which the broker keys `changed` have new values. */
export function validateTieredDefaults(
  image: MetadataImage,
  changed: readonly string[],
  settings: ControllerSettings,
): KafkaError | undefined {
  if (!restrictedKeys.some((name) => changed.includes(topicConfigKey(name)?.synonym ?? '')))
    return undefined
  for (const topicId of image.remoteLogIds.keys()) {
    const { name } = image.topicsById.get(topicId) as TopicImage
    const problem = validateRestrictedKeys(image, overridesOf(image, name), settings)
    if (problem === undefined) continue
    return INVALID_CONFIG.withMessage(
      `Topic ${name} uses tiered storage, and would inherit the new default: ${problem}`,
    )
  }
  return undefined
}

function validateAvailable(
  topic: string,
  { nodeId, isDedicated, hasRemoteStorage }: ControllerSettings,
): string | undefined {
  if (isInternalTopic(topic)) return 'it is an internal topic'
  if (hasRemoteStorage) return undefined
  const evidence = isDedicated ? 'none has it' : `broker ${nodeId} does not have it`
  return `every broker needs ${remoteStorageKey}=true, and ${evidence}`
}

function validateRestrictedKeys(
  image: MetadataImage,
  overrides: Overrides,
  settings: ControllerSettings,
): string | undefined {
  for (const setting of settingsOfBrokers(image, overrides, settings)) {
    const policy = setting('cleanup.policy')
    if (listOf(policy).includes('compact'))
      return `cleanup.policy must not include compact, got ${policy}`
    for (const name of lagKeys) {
      const expected = topicConfigKey(name)?.default
      if (setting(name) === expected) continue
      return `${name} must be ${expected}, got ${setting(name)}; uploads are timed by naru.remote.upload.interval.ms`
    }
  }
  return undefined
}

function validateLocalRetention(
  setting: (name: TopicConfigName) => string,
  names: readonly (typeof retentionKeys)[number][] = retentionKeys,
): string | undefined {
  for (const name of names) {
    const total = BigInt(setting(name))
    const local = BigInt(setting(`local.${name}`))
    if (local === -2n || local === total) continue
    if (total >= 0n && (local === -1n || local > total))
      return `local.${name} must not exceed ${name} (${total}), got ${local}`
    if (setting('remote.log.copy.disable') === 'true')
      return `with remote.log.copy.disable=true, local.${name} must be -2 or equal ${name} (${total}), got ${local}`
  }
  return undefined
}
