/** The configuration of this broker: its file, and settings that were changed while it ran. */
import type { MetadataRuntime } from '@naru/consensus'
import { type ConfigChange, configKey, type Refusal, refusalIn } from '@naru/metadata'
import {
  brokerKeyFallbacks,
  brokerSettingKey,
  brokerSettingKeys,
  configSources,
  type NodeId,
  resourceTypes,
} from '@naru/model'
import type { DescribedConfig } from './topic-configs.ts'

export interface DescribedBrokerConfig extends DescribedConfig {
  readonly isSensitive: boolean
  readonly isReadOnly: boolean
}

export interface BrokerConfigsOptions {
  readonly nodeId: NodeId
  readonly metadata: MetadataRuntime
  /** From its file and its environment. */
  readonly ofFile: () => readonly (DescribedConfig & { readonly isSensitive: boolean })[]
}

export class BrokerConfigs {
  readonly #options: BrokerConfigsOptions

  constructor(options: BrokerConfigsOptions) {
    this.#options = options
  }

  /** All keys, with the settings of the file and those that were changed. */
  describe(): DescribedBrokerConfig[] {
    const { nodeId, ofFile } = this.#options
    const made = this.#made([
      [String(nodeId), configSources.dynamicBroker],
      ['', configSources.dynamicAllBrokers],
    ])
    const madeOf = new Map(made.map((config) => [config.name, config]))
    const staticConfigs = ofFile()
    const synonymsOf = new Map(staticConfigs.map(({ name, synonyms }) => [name, synonyms]))
    const filed = staticConfigs.map((config) => {
      const { name } = config
      const dynamic = madeOf.get(name)
      madeOf.delete(name)
      const own = [...(dynamic?.synonyms ?? []), ...config.synonyms]
      // Kafka lists fallbacks, such as hours for milliseconds, only after a value of the key itself.
      const fallbacks = own.length === 0 ? [] : Object.keys(brokerKeyFallbacks[name] ?? {})
      const synonyms = [...own, ...fallbacks.flatMap((each) => synonymsOf.get(each) ?? [])]
      return { ...(dynamic ?? config), synonyms, isReadOnly: brokerSettingKey(name) === undefined }
    })
    return [...filed, ...madeOf.values()]
  }

  /** The settings that were made for all brokers. */
  describeOfAll(): DescribedBrokerConfig[] {
    return this.#made([['', configSources.dynamicAllBrokers]])
  }

  /** Changes settings of this broker, or of all brokers (empty name). */
  async alter(
    broker: string,
    changes: readonly ConfigChange[],
    validateOnly: boolean,
  ): Promise<Refusal | undefined> {
    const command = { type: 'alterBrokerConfig', broker, changes, validateOnly } as const
    return refusalIn(await this.#options.metadata.submit(command))
  }

  /** Like Kafka, leaves out keys that are not set. The winning source comes first. */
  #made(places: readonly (readonly [broker: string, source: number])[]): DescribedBrokerConfig[] {
    const { configs } = this.#options.metadata.image
    return brokerSettingKeys.flatMap(({ name, type, documentation }) => {
      const synonyms = places.flatMap(([broker, source]) => {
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
