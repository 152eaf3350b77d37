/** Per-group config overrides, bounded by broker configs. */
import type { MetadataRuntime } from '@naru/consensus'
import type { ConsumerGroupTimeouts } from '@naru/group-coordinator'
import { type ConfigChange, configKey, firstReleaseLevel, naruLevelOf } from '@naru/metadata'
import {
  configSources,
  errorOf,
  type GroupBrokerKeyName,
  type GroupConfigKey,
  type GroupConfigName,
  groupConfigKeys,
  type KafkaError,
  kafkaErrors,
  parseShareOffsetReset,
  queueBounds,
  queueDefaults,
  resourceTypes,
  validateGroupConfig,
} from '@naru/model'
import type { DescribedConfig } from '@naru/replicas'
import type { ShareGroupSettings } from '@naru/share-partition'

type Synonym = DescribedConfig['synonyms'][number]
type Overrides = ReadonlyMap<string, string> | undefined

const topicKey = 'errors.deadletterqueue.topic.name'
const defaultsKey = 'naru.share.defaults'
const noOverrides: ReadonlyMap<string, string> = new Map()
const keysByName = new Map<string, GroupConfigKey>(groupConfigKeys.map((key) => [key.name, key]))

export interface GroupConfigsOptions {
  readonly metadata: Pick<MetadataRuntime, 'image' | 'submit'>
  /** Looks up a static broker config. `isSet` is false if the default applies. */
  readonly brokerConfig: (name: GroupBrokerKeyName) => {
    readonly value: number
    readonly isSet: boolean
  }
  /** `errors.deadletterqueue.topic.name.prefix` */
  readonly deadLetterTopicPrefix: string
}

export class GroupConfigs {
  readonly #options: GroupConfigsOptions
  /** By a group's overrides, which a change replaces. */
  readonly #shareSettings = new WeakMap<object, ShareGroupSettings>()

  constructor(options: GroupConfigsOptions) {
    this.#options = options
  }

  /** The groups that have overrides. */
  get names(): string[] {
    const prefix = configKey(resourceTypes.group, '')
    const keys = [...this.#options.metadata.image.configs.keys()]
    return keys.filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length))
  }

  /** The value that is set for the group, if any. */
  overrideOf(groupId: string, name: GroupConfigName): string | undefined {
    return this.#overrides(groupId)?.get(name)
  }

  /** Undefined for a group without overrides. */
  groupTimeouts(
    groupId: string,
    type: 'consumer' | 'share' = 'consumer',
  ): ConsumerGroupTimeouts | undefined {
    const overrides = this.#overrides(groupId)
    if (overrides === undefined) return undefined
    return {
      assignmentIntervalMs: this.#number(overrides, `${type}.assignment.interval.ms`),
      heartbeatIntervalMs: this.#number(overrides, `${type}.heartbeat.interval.ms`),
      sessionTimeoutMs: this.#number(overrides, `${type}.session.timeout.ms`),
    }
  }

  /** The current settings of a share group. Cheap enough to call for every request. */
  shareSettings(groupId: string): ShareGroupSettings {
    const overrides = this.#overrides(groupId) ?? noOverrides
    const settings = this.#shareSettings.get(overrides) ?? this.#parseShareSettings(overrides)
    this.#shareSettings.set(overrides, settings)
    return settings
  }

  #parseShareSettings(overrides: Overrides): ShareGroupSettings {
    const text = (name: GroupConfigName) => overrides?.get(name) ?? this.#defaultOf(overrides, name)
    const number = (name: GroupConfigName) => this.#number(overrides, name)
    const topic = text(topicKey)
    const awaitsTopic = isQueue(overrides) && !overrides?.has(topicKey)
    const copiesRecord = text('errors.deadletterqueue.copy.record.enable') === 'true'
    return {
      lockDurationMs: number('share.record.lock.duration.ms'),
      deliveryCountLimit: number('share.delivery.count.limit'),
      maxRecordLocks: number('share.partition.max.record.locks'),
      maxWaitingRecords: number('naru.share.partition.max.waiting.records'),
      windowType: text('naru.share.window.type') as ShareGroupSettings['windowType'],
      retryBackoffMs: number('naru.share.retry.backoff.ms'),
      retryBackoffMaxMs: number('naru.share.retry.backoff.max.ms'),
      isOrderedByKey: text('naru.share.ordering') === 'key',
      hasDeadLetterQueue: topic !== '' || awaitsTopic,
      isPaused: text('naru.share.paused') === 'true',
      maxRecordsPerSecond: number('naru.share.max.records.per.second') || Number.POSITIVE_INFINITY,
      offsetReset: parseShareOffsetReset(text('share.auto.offset.reset')),
      isReadCommitted: text('share.isolation.level') === 'read_committed',
      isRenewEnabled: text('share.renew.acknowledge.enable') === 'true',
      maxDelayMs: number('naru.share.delivery.delay.max.ms'),
      deadLetters: topic === '' ? undefined : { topic, copiesRecord },
    }
  }

  /** Describes every key with its config source. */
  describe(groupId: string): DescribedConfig[] {
    const overrides = this.#overrides(groupId)
    return groupConfigKeys.map((key) => {
      const { name, type, documentation } = key
      const override = overrides?.get(name)
      const { dynamicGroup: source } = configSources
      const synonyms = [
        ...(override === undefined ? [] : [{ name, value: override, source }]),
        ...this.#staticSynonyms(key, this.#defaultOf(overrides, name)),
      ]
      const [effective] = synonyms as [Synonym]
      return {
        name,
        value: effective.value,
        source: effective.source,
        type,
        documentation,
        synonyms,
      }
    })
  }

  #staticSynonyms({ name: keyName, brokerKeys }: GroupConfigKey, defaultValue: string): Synonym[] {
    if (brokerKeys === undefined)
      return [{ name: keyName, value: defaultValue, source: configSources.default }]
    const name = brokerKeys.default
    const { value, isSet } = this.#options.brokerConfig(name)
    const staticSynonym = { name, value: String(value), source: configSources.staticBroker }
    return [
      ...(isSet ? [staticSynonym] : []),
      { name, value: defaultValue, source: configSources.default },
    ]
  }

  async alter(
    group: string,
    changes: readonly ConfigChange[],
    validateOnly: boolean,
  ): Promise<KafkaError | undefined> {
    const conversion = changes.find(({ name }) => name === defaultsKey)
    const isForQueue = conversion
      ? conversion.operation === 'set' && conversion.value === 'queue'
      : isQueue(this.#overrides(group))
    const violations = changes.flatMap((change) => this.#validateChange(change, isForQueue) ?? [])
    if (violations[0] !== undefined) return kafkaErrors.INVALID_CONFIG.withMessage(violations[0])
    const command = { type: 'alterGroupConfig', group, changes, validateOnly } as const
    return errorOf(await this.#options.metadata.submit(command))
  }

  #overrides(groupId: string): Overrides {
    return this.#options.metadata.image.configs.get(configKey(resourceTypes.group, groupId))
  }

  /** Clamps the override, as Kafka does, because the bounds may have changed since it was set. */
  #number(overrides: Overrides, name: GroupConfigName): number {
    const { brokerKeys } = keyOf(name)
    const override = overrides?.get(name)
    if (brokerKeys === undefined) return Number(override ?? this.#defaultOf(overrides, name))
    const { value, isSet } = this.#options.brokerConfig(brokerKeys.default)
    const own = override ?? (isQueue(overrides) && !isSet ? queueDefaults[name] : undefined)
    if (own === undefined) return value
    const bound = (side: 'min' | 'max') => this.#boundOf(brokerKeys[side], isQueue(overrides))
    return Math.min(Math.max(Number(own), bound('min')), bound('max'))
  }

  #defaultOf(overrides: Overrides, name: GroupConfigName): string {
    return (isQueue(overrides) ? queueDefaults[name] : undefined) ?? keyOf(name).default
  }

  #boundOf(name: GroupBrokerKeyName, isForQueue: boolean): number {
    const { value, isSet } = this.#options.brokerConfig(name)
    return (isForQueue && !isSet ? queueBounds[name] : undefined) ?? value
  }

  /** Applies the broker's limits. Ignores invalid values, which the controller rejects. */
  #validateChange(
    { name, operation, value: rawValue }: ConfigChange,
    isForQueue: boolean,
  ): string | undefined {
    if (operation !== 'set' || rawValue === null) return undefined
    const checked = validateGroupConfig(name, rawValue)
    if (checked.problem !== undefined) return undefined
    if (name === topicKey) {
      const prefix = this.#options.deadLetterTopicPrefix
      if (checked.value === '' || checked.value.startsWith(prefix)) return undefined
      return `${name} must start with "${prefix}" (${name}.prefix), got "${checked.value}"`
    }
    const { brokerKeys } = keyOf(name)
    if (brokerKeys === undefined) return undefined
    const problemOf = (hasQueueBounds: boolean) =>
      this.#validateBounds(brokerKeys, Number(checked.value), hasQueueBounds)
    const [asGroup, asQueue] = [problemOf(false), problemOf(true)]
    if (asGroup === undefined) return undefined
    if (asQueue !== undefined) return `${name} ${isForQueue ? asQueue : asGroup}`
    if (!isForQueue) return `${name} ${asGroup}; a group with ${defaultsKey}=queue allows that`
    // An older leader would silently clamp the value.
    if (naruLevelOf(this.#options.metadata.image) >= firstReleaseLevel) return undefined
    return `${name} ${asGroup}; a queue allows that after \`naru cluster upgrade\``
  }

  #validateBounds(
    keys: Record<'min' | 'max', GroupBrokerKeyName>,
    value: number,
    isForQueue: boolean,
  ): string | undefined {
    const [min, max] = [this.#boundOf(keys.min, isForQueue), this.#boundOf(keys.max, isForQueue)]
    if (value < min) return `must be at least ${min} (${keys.min}), got ${value}`
    return value > max ? `must be at most ${max} (${keys.max}), got ${value}` : undefined
  }
}

function isQueue(overrides: Overrides): boolean {
  return overrides?.get(defaultsKey) === 'queue'
}

/** `name` must be a known key. */
function keyOf(name: string): GroupConfigKey {
  return keysByName.get(name) as GroupConfigKey
}
