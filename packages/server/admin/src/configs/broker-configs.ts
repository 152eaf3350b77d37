/** The static and dynamic configuration of this broker. */
import type { MetadataRuntime } from '@naru/consensus'
import { type ConfigChange, configKey } from '@naru/metadata'
import {
  brokerKeyFallbacks,
  configSources,
  dynamicBrokerConfigKey,
  dynamicBrokerConfigKeys,
  errorOf,
  type KafkaError,
  type NodeId,
  resourceTypes,
} from '@naru/model'
import type { DescribedConfig, DirectoryCordons } from '@naru/replicas'

export interface DescribedBrokerConfig extends DescribedConfig {
  readonly isSensitive: boolean
  readonly isReadOnly: boolean
}

export interface BrokerConfigsOptions {
  readonly nodeId: NodeId
  readonly metadata: MetadataRuntime
  readonly cordons: Pick<DirectoryCordons, 'normalize' | 'validate' | 'report'>
  /** Static configs, from the properties file and the environment. */
  readonly describeStatic: (
    listener?: string,
  ) => readonly (DescribedConfig & { readonly isSensitive: boolean })[]
}

export class BrokerConfigs {
  readonly #options: BrokerConfigsOptions

  constructor(options: BrokerConfigsOptions) {
    this.#options = options
  }

  /** Describes every key for a client of `listener`. Dynamic values override static ones. */
  describe(listener?: string): DescribedBrokerConfig[] {
    const { nodeId, describeStatic } = this.#options
    const dynamicConfigs = this.#describeDynamic([
      [String(nodeId), configSources.dynamicBroker],
      ['', configSources.dynamicAllBrokers],
    ])
    const dynamicByName = new Map(dynamicConfigs.map((config) => [config.name, config]))
    const staticConfigs = describeStatic(listener)
    const synonymsOf = new Map(staticConfigs.map(({ name, synonyms }) => [name, synonyms]))
    const merged = staticConfigs.map((config) => {
      const { name } = config
      const dynamic = dynamicByName.get(name)
      dynamicByName.delete(name)
      const directSynonyms = [...(dynamic?.synonyms ?? []), ...config.synonyms]
      // Kafka lists fallbacks, such as hours for milliseconds, only after a value of the key
      // itself.
      const fallbacks =
        directSynonyms.length === 0 ? [] : Object.keys(brokerKeyFallbacks[name] ?? {})
      const synonyms = [
        ...directSynonyms,
        ...fallbacks.flatMap((fallback) => synonymsOf.get(fallback) ?? []),
      ]
      return {
        ...(dynamic ?? config),
        synonyms,
        isReadOnly: dynamicBrokerConfigKey(name) === undefined,
      }
    })
    return [...merged, ...dynamicByName.values()]
  }

  /** The dynamic cluster-wide defaults. */
  describeClusterDefaults(): DescribedBrokerConfig[] {
    return this.#describeDynamic([['', configSources.dynamicAllBrokers]])
  }

  /** Changes settings of this broker, or of all brokers (empty name). */
  async alter(
    broker: string,
    requested: readonly ConfigChange[],
    validateOnly: boolean,
  ): Promise<KafkaError | undefined> {
    const { metadata, cordons } = this.#options
    const changes = requested.map((change) => cordons.normalize(change))
    const invalid = changes
      .map((change) => cordons.validate(change))
      .find((error) => error !== undefined)
    if (invalid !== undefined) return invalid
    const command = { type: 'alterBrokerConfig', broker, changes, validateOnly } as const
    const error = errorOf(await metadata.submit(command))
    // A cordon is in force by the time it is acknowledged.
    if (error === undefined) await cordons.report()
    return error
  }

  /** Like Kafka, omits keys that are not set. Synonyms are in order of precedence. */
  #describeDynamic(
    scopes: readonly (readonly [broker: string, source: number])[],
  ): DescribedBrokerConfig[] {
    const { configs } = this.#options.metadata.image
    return dynamicBrokerConfigKeys.flatMap(({ name, type, documentation }) => {
      const synonyms = scopes.flatMap(([broker, source]) => {
        const value = configs.get(configKey(resourceTypes.broker, broker))?.get(name)
        return value === undefined ? [] : [{ name, value, source }]
      })
      const [effective] = synonyms
      if (effective === undefined) return []
      const { value, source } = effective
      const described = { name, value, source, type, documentation, synonyms }
      return [{ ...described, isSensitive: false, isReadOnly: false }]
    })
  }
}
