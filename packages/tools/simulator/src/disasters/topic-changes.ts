/** Creates, deletes and alters topics, one change at a time. */
import { randomId } from '@naru/base'
import type { SeededRandom } from '@naru/fakes'
import { type Command, configKey, type MetadataImage } from '@naru/metadata'
import { isInternalTopic, resourceTypes } from '@naru/model'
import { fixedTopic } from '../replication/fixed-topic.ts'
import { changeDeleteDelay } from '../tiering/retained-topics.ts'
import type { History } from './history.ts'

type Configs = Readonly<Record<string, string>>

export const tiered: Configs = { 'remote.storage.enable': 'true', 'local.retention.bytes': '1' }
const compacted: Configs = { 'cleanup.policy': 'compact', 'delete.retention.ms': '100' }
/** The group consumes partition 0 of the first. */
export const permanentTopics = new Map([
  [fixedTopic.name as string, tiered],
  ['balances', compacted],
  ['plain', {}],
])
const temporaryTopics = ['temporary-0', 'temporary-1']
const maxPartitions = 2
/** So long that nothing expires. Each change sets a higher value, which thus orders the changes. */
const baseRetentionMs = 10 ** 12

export function versionOf(configs: ReadonlyMap<string, string>): number {
  return Number(configs.get('retention.ms') ?? baseRetentionMs) - baseRetentionMs
}

export function hasRetentionLimit(configs: ReadonlyMap<string, string>): boolean {
  return (configs.get('retention.bytes') ?? '-1') !== '-1'
}

export function configsOf(image: MetadataImage, topic: string): ReadonlyMap<string, string> {
  return image.configs.get(configKey(resourceTypes.topic, topic)) ?? new Map()
}

export function isCompacted(image: MetadataImage, topic: string): boolean {
  return configsOf(image, topic).get('cleanup.policy') === 'compact'
}

export function userTopics({ topics }: MetadataImage) {
  return [...topics.values()].filter(({ name }) => !isInternalTopic(name))
}

export function alterTopic(topic: string, configs: Configs): Command {
  const changes = Object.entries(configs).map(([name, value]) => {
    return { name, operation: 'set', value } as const
  })
  return { type: 'alterTopicConfig', topic, changes, validateOnly: false }
}

export class TopicChanges {
  /** The ids of the topics whose deletion any history has requested. */
  readonly deletedIds = new Set<string>()
  /** While false, only missing permanent topics are created. */
  isEnabled = false
  readonly #random: SeededRandom
  /** By history, the process that has yet to respond to a change. */
  readonly #pending = new Map<History, { readonly state: string }>()
  #lastVersion = 0

  constructor(random: SeededRandom) {
    this.#random = random
  }

  isPending(history: History): boolean {
    return this.#pending.get(history)?.state === 'running'
  }

  step(history: History): void {
    const brokers = history.servingBrokers
    if (brokers.length === 0 || this.isPending(history)) return
    const command = this.#next(history.image)
    if (command === undefined) return
    const { incarnation } = this.#random.pick(brokers)
    this.#pending.set(history, incarnation.process)
    incarnation.runtime?.submit(command).then(
      () => this.#pending.delete(history),
      (error: unknown) => {
        incarnation.unexpectedError ??= error
      },
    )
  }

  #next(image: MetadataImage): Command | undefined {
    const random = this.#random
    for (const [name, configs] of permanentTopics)
      if (!image.topics.has(name)) return this.#create(name, configs)
    if (!this.isEnabled || !random.chance(0.15)) return undefined
    if (random.chance(0.15)) return changeDeleteDelay(random)
    const name = random.pick([...permanentTopics.keys(), ...temporaryTopics])
    const topic = image.topics.get(name)
    if (topic === undefined) return this.#create(name, random.pick([tiered, compacted, {}]))
    const { topicId, partitions } = topic
    if (temporaryTopics.includes(name) && random.chance(0.5)) {
      this.deletedIds.add(topicId)
      return { type: 'deleteTopic', name: null, topicId }
    }
    if (partitions.length < maxPartitions && random.chance(0.25)) {
      const count = partitions.length + 1
      return { type: 'createPartitions', name, count, assignments: null, validateOnly: false }
    }
    let configs: Configs = {}
    if (image.remoteLogIds.has(topicId))
      configs = { 'retention.bytes': random.pick(['-1', '-1', '1500']) }
    else if (!isCompacted(image, name) && random.chance(0.3)) configs = tiered
    return alterTopic(name, this.#versioned(configs))
  }

  #create(name: string, settings: Configs): Command {
    const random = this.#random
    const configs = Object.entries(this.#versioned(settings)).map(([name, value]) => {
      return { name, value }
    })
    const replicationFactor = random.pick([1, 3, 3, 3])
    const topic = { name, partitions: 1, replicationFactor, assignments: [], configs }
    const topicId = name === fixedTopic.name ? fixedTopic.topicId : randomId(random)
    return { type: 'createTopic', topic, topicId, validateOnly: false }
  }

  #versioned(configs: Configs): Configs {
    return { ...configs, 'retention.ms': String(baseRetentionMs + ++this.#lastVersion) }
  }
}
