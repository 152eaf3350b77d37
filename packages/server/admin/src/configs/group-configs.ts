/** Per-group config overrides, bounded by broker configs. */
import type { MetadataRuntime } from '@naru/consensus'
import type { ConsumerGroupTimeouts } from '@naru/group-coordinator'
import { type ConfigChange, configKey } from '@naru/metadata'
import {
  configSources,
  errorOf,
  type GroupBrokerKeyName,
  type GroupConfigKey,
  type GroupConfigName,
  groupConfigKeys,
  type KafkaError,
  kafkaErrors,
  resourceTypes,
  validateGroupConfig,
} from '@naru/model'
import type { DescribedConfig } from '@naru/replicas'

type Synonym = DescribedConfig['synonyms'][number]

export interface GroupConfigsOptions {
  readonly metadata: Pick<MetadataRuntime, 'image' | 'submit'>
  /** Looks up a static broker config. `isSet` is false if the default applies. */
  readonly brokerConfig: (name: GroupBrokerKeyName) => {
    readonly value: number
    readonly isSet: boolean
  }
}

export class GroupConfigs {
  readonly #options: GroupConfigsOptions

  constructor(options: GroupConfigsOptions) {
    this.#options = options
  }

  /** The groups that have overrides. */
  get names(): string[] {
    const prefix = configKey(resourceTypes.group, '')
    const keys = [...this.#options.metadata.image.configs.keys()]
    return keys.filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length))
  }

  /** Undefined for a group without overrides. */
  groupTimeouts(groupId: string): ConsumerGroupTimeouts | undefined {
    const overrides = this.#overrides(groupId)
    if (overrides === undefined) return undefined
    return {
      assignmentIntervalMs: this.#effective(overrides, 'consumer.assignment.interval.ms'),
      heartbeatIntervalMs: this.#effective(overrides, 'consumer.heartbeat.interval.ms'),
      sessionTimeoutMs: this.#effective(overrides, 'consumer.session.timeout.ms'),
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
        ...this.#staticSynonyms(key),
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

  #staticSynonyms({
    default: defaultValue,
    brokerKeys: { default: name },
  }: GroupConfigKey): Synonym[] {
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
    const violations = changes.flatMap((change) => this.#validateBounds(change) ?? [])
    if (violations[0] !== undefined) return kafkaErrors.INVALID_CONFIG.withMessage(violations[0])
    const command = { type: 'alterGroupConfig', group, changes, validateOnly } as const
    return errorOf(await this.#options.metadata.submit(command))
  }

  #overrides(groupId: string): ReadonlyMap<string, string> | undefined {
    return this.#options.metadata.image.configs.get(configKey(resourceTypes.group, groupId))
  }

  /** Clamps the override, as Kafka does, because the bounds may have changed since it was set. */
  #effective(overrides: ReadonlyMap<string, string>, name: GroupConfigName): number {
    const key = groupConfigKeys.find((candidate) => candidate.name === name) as GroupConfigKey
    const override = overrides.get(name)
    if (override === undefined) return this.#options.brokerConfig(key.brokerKeys.default).value
    const { min, max } = this.#boundsOf(key)
    return Math.min(Math.max(Number(override), min), max)
  }

  #boundsOf({ brokerKeys }: GroupConfigKey): { min: number; max: number } {
    const numberOf = (name: GroupBrokerKeyName) => this.#options.brokerConfig(name).value
    return { min: numberOf(brokerKeys.min), max: numberOf(brokerKeys.max) }
  }

  /** Ignores unparsable values, which the controller rejects. */
  #validateBounds({ name, operation, value: rawValue }: ConfigChange): string | undefined {
    const key = groupConfigKeys.find((candidate) => candidate.name === name)
    if (key === undefined || operation !== 'set' || rawValue === null) return undefined
    const checked = validateGroupConfig(name, rawValue)
    if (checked.problem !== undefined) return undefined
    const { min, max } = this.#boundsOf(key)
    const value = Number(checked.value)
    if (value < min) return `${name} must be at least ${min} (${key.brokerKeys.min}), got ${value}`
    return value > max
      ? `${name} must be at most ${max} (${key.brokerKeys.max}), got ${value}`
      : undefined
  }
}
