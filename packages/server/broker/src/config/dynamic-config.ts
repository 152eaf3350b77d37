/** The current values of broker keys: per-broker, else cluster-wide, else static (KIP-226). */
import type { Logger } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { dynamicBrokerSetting, type MetadataImage, minIsrOf } from '@naru/metadata'
import {
  type BrokerKeyName,
  type BrokerValues,
  dynamicBrokerConfigKey,
  isError,
  typedValue,
} from '@naru/model'
import type { TopicConfigs } from '@naru/replicas'
import type { BrokerConfig, BrokerLookup } from './config.ts'

export class DynamicConfig implements BrokerLookup {
  readonly #static: BrokerConfig
  readonly #image: MetadataImage
  readonly #watchers: (() => void)[] = []

  constructor(staticConfig: BrokerConfig, image: MetadataImage) {
    this.#static = staticConfig
    this.#image = image
  }

  text(name: BrokerKeyName): string {
    return dynamicBrokerSetting(this.#image, this.#static.nodeId, name) ?? this.#static.text(name)
  }

  get<Name extends BrokerKeyName>(name: Name): BrokerValues[Name] {
    const key = dynamicBrokerConfigKey(name)
    const text = dynamicBrokerSetting(this.#image, this.#static.nodeId, name)
    if (key === undefined || text === undefined) return this.#static.get(name)
    return typedValue(key, text) as BrokerValues[Name]
  }

  /** Calls `onChange` whenever the value of one of the keys changes. */
  watch(names: readonly BrokerKeyName[], onChange: () => void): void {
    let values = names.map((name) => this.text(name))
    this.#watchers.push(() => {
      if (names.every((name, index) => this.text(name) === values[index])) return
      values = names.map((name) => this.text(name))
      onChange()
    })
  }

  /** Must be called after the image changed. */
  refresh(): void {
    for (const check of this.#watchers) check()
  }
}

/**
 * Partitions store their minimum ISR, so an edit of the static `min.insync.replicas` leaves them
 * stale. An empty cluster-wide alteration makes the controller recompute it from its own value.
 */
export async function reconcileMinIsr(
  metadata: MetadataRuntime,
  topicConfigs: TopicConfigs,
  logger: Logger,
): Promise<void> {
  const isStale = [...metadata.image.topics.values()].some(({ name, partitions }) => {
    const setting = Number(topicConfigs.setting(name, 'min.insync.replicas'))
    return partitions.some((partition) => partition.minIsr !== minIsrOf(partition, setting))
  })
  if (!isStale) return
  const result = await metadata.submit({
    type: 'alterBrokerConfig',
    broker: '',
    changes: [],
    validateOnly: false,
  })
  if (isError(result)) logger.warn('min-isr-not-updated', { reason: result.message })
}
