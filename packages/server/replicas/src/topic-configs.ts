import { configKey, dynamicTopicDefault, type MetadataImage } from '@naru/metadata'
import {
  configSources,
  isInternalTopic,
  mirrorTruncationConfig,
  type NodeId,
  parseTopicConfig,
  protectedConfig,
  resourceTypes,
  type TopicConfig,
  type TopicConfigKey,
  type TopicConfigName,
  topicConfigKey,
  topicConfigKeys,
} from '@naru/model'

interface Synonym {
  readonly name: string
  readonly value: string
  readonly source: number
}

export interface DescribedConfig {
  readonly name: string
  readonly value: string
  readonly source: number
  readonly type: string
  readonly documentation: string
  readonly synonyms: readonly Synonym[]
}

/** The broker's defaults for topics. */
export interface BrokerTopicDefaults {
  /** Selects this broker's dynamic configs, which override its static ones. */
  readonly nodeId: NodeId
  /** Static defaults, keyed by topic config name. */
  readonly topicDefaults: ReadonlyMap<string, string>
}

/** The default of a topic key: from the broker's configuration, else Kafka's. */
export function defaultTopicConfig(
  brokerDefaults: ReadonlyMap<string, string>,
  name: string,
): string {
  return brokerDefaults.get(name) ?? topicConfigKey(name)?.default ?? ''
}

/** The dynamic configs of one resource. The image replaces them on every change. */
type Settings = ReadonlyMap<string, string>

/**
 * The truncation of a failback stays in the metadata, for replicas and stores that have yet to
 * apply it. Clients must not see it: MirrorMaker 2 creates a copy with the overrides of the
 * original, and no cluster accepts this one for a new topic.
 */
const describedKeys = topicConfigKeys.filter(({ name }) => name !== mirrorTruncationConfig)
const noSettings: Settings = new Map()

/** Resolves effective topic configs: topic override, then broker config, then Kafka's default. */
export class TopicConfigs {
  readonly #image: MetadataImage
  readonly #broker: BrokerTopicDefaults
  /** The parsed configs by topic overrides, and the broker configs that they are based on. */
  #cache = { own: noSettings, cluster: noSettings, configs: new WeakMap<Settings, TopicConfig>() }

  constructor(image: MetadataImage, broker: BrokerTopicDefaults) {
    this.#image = image
    this.#broker = broker
  }

  /** All partitions of a topic share the result, and so do all topics without overrides. */
  of(topic: string): TopicConfig {
    const own = this.#settingsOf(resourceTypes.broker, String(this.#broker.nodeId))
    const cluster = this.#settingsOf(resourceTypes.broker, '')
    if (own !== this.#cache.own || cluster !== this.#cache.cluster)
      this.#cache = { own, cluster, configs: new WeakMap() }
    const { configs } = this.#cache
    const overrides = this.#settingsOf(resourceTypes.topic, topic)
    const config = configs.get(overrides) ?? parseTopicConfig((name) => this.#chosen(topic, name))
    configs.set(overrides, config)
    return config
  }

  setting(topic: string, name: TopicConfigName): string {
    return this.#chosen(topic, name) ?? defaultTopicConfig(this.#broker.topicDefaults, name)
  }

  /** The value that is set on the topic or on brokers, if any. */
  #chosen(topic: string, name: TopicConfigName): string | undefined {
    const { nodeId, topicDefaults } = this.#broker
    const override = this.#settingsOf(resourceTypes.topic, topic).get(name)
    const dynamic = override ?? dynamicTopicDefault(this.#image, nodeId, name)
    return dynamic ?? topicDefaults.get(name)
  }

  /** Describes every key of a topic with its config source. */
  describe(topic: string): DescribedConfig[] {
    return describedKeys.map((key) => {
      const { name, type, documentation } = key
      const defaultSynonym = {
        name: key.synonym,
        value: name === protectedConfig && isInternalTopic(topic) ? 'true' : key.default,
        source: configSources.default,
      }
      const synonyms = [...this.#dynamicSynonyms(topic, key), ...this.#staticSynonyms(key)]
      if (key.synonym !== '' && key.isSynonymUnset !== true) synonyms.push(defaultSynonym)
      const effective = synonyms[0] ?? defaultSynonym
      const description =
        key.effect === 'accepted' ? `${documentation} (accepted, no effect)` : documentation
      const { value, source } = effective
      return { name, value, source, type, documentation: description, synonyms }
    })
  }

  #settingsOf(resourceType: number, name: string): Settings {
    return this.#image.configs.get(configKey(resourceType, name)) ?? noSettings
  }

  /** Dynamic values from the metadata, in order of precedence. */
  #dynamicSynonyms(topic: string, { name, synonym }: TopicConfigKey): Synonym[] {
    const { dynamicTopic, dynamicBroker, dynamicAllBrokers } = configSources
    const { topic: topicType, broker: brokerType } = resourceTypes
    const scopes = [
      { name, source: dynamicTopic, key: configKey(topicType, topic) },
      {
        name: synonym,
        source: dynamicBroker,
        key: configKey(brokerType, String(this.#broker.nodeId)),
      },
      { name: synonym, source: dynamicAllBrokers, key: configKey(brokerType, '') },
    ]
    return scopes.flatMap(({ key, ...scope }) => {
      const value = this.#image.configs.get(key)?.get(scope.name)
      return value === undefined ? [] : [{ ...scope, value }]
    })
  }

  #staticSynonyms({ name, synonym }: TopicConfigKey): Synonym[] {
    const value = this.#broker.topicDefaults.get(name)
    return value === undefined ? [] : [{ name: synonym, value, source: configSources.staticBroker }]
  }
}
