/** The current values of broker keys: per-broker, else cluster-wide, else static (KIP-226). */
import type { Logger } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { dynamicBrokerSetting, type MetadataImage, minIsrOf } from '@naru/metadata'
import { isError } from '@naru/model'
import type { TopicConfigs } from '@naru/replicas'
import type { BrokerConfig } from './config.ts'

export class DynamicConfig {
  readonly #static: BrokerConfig
  readonly #image: MetadataImage
  readonly #watchers: (() => void)[] = []

  constructor(staticConfig: BrokerConfig, image: MetadataImage) {
    this.#static = staticConfig
    this.#image = image
  }

  text(name: string): string {
    return dynamicBrokerSetting(this.#image, this.#static.nodeId, name) ?? this.#static.text(name)
  }

  number(name: string): number {
    return Number(this.text(name))
  }

  flag(name: string): boolean {
    return this.text(name).trim().toLowerCase() === 'true'
  }

  /** Calls `onChange` whenever the value of one of the keys changes. */
  watch(names: readonly string[], onChange: () => void): void {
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
