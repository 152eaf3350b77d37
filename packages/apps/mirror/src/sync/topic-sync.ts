/** One pass that creates a mirror's target topics and updates their partitions and configs. */
import type { Client, TopicConfigEntry, TopicView } from '@naru/client'
import { mirrorStateConfig, zeroTopicId } from '@naru/model'
import { translate } from '../copy/offset-runs.ts'
import { selectsTopic, targetTopicOf } from '../definition.ts'
import { failbackGuide, messageOf, recreatedError } from '../errors.ts'
import { type Mirror, partitionsOf } from '../mirror.ts'
import { configTopic, type Link, linkKey, linkTable, partitionKey, readTables } from '../store.ts'
import {
  type ConfigPolicy,
  configChanges,
  configValue,
  hasPolicy,
  mirrorStateOf,
} from './topic-configs.ts'

/** The default topics of Connect and of the SQL server, whose names do not start with `_`. */
const serviceTopics = /^connect-(configs|offsets|status)$|ksql_processing_log$/

export class TopicSync {
  /** The topics that this pass has skipped, and why. */
  readonly warnings: string[] = []
  readonly #mirror: Mirror
  readonly #source: Client
  readonly #target: Client
  readonly #policy: ConfigPolicy
  readonly #sourceTopics: ReadonlyMap<string, TopicView>
  #sourceLinks: Promise<Link[]> | undefined

  private constructor(mirror: Mirror, source: Client, topics: TopicView[], isNaruTarget: boolean) {
    this.#mirror = mirror
    this.#source = source
    this.#target = mirror.context.target
    this.#policy = { mode: mirror.definition.mode, isNaruTarget }
    this.#sourceTopics = new Map(topics.map((topic) => [topic.name, topic]))
  }

  static async begin(mirror: Mirror): Promise<TopicSync> {
    const source = await mirror.source()
    const topics = await source.admin.listTopics()
    return new TopicSync(mirror, source, topics, await isNaru(mirror.context.target))
  }

  /** The topics that the mirror names, and those of the source that match its wildcards. */
  get selectedTopics(): string[] {
    const { definition } = this.#mirror
    const named = definition.topics.filter((pattern) => !pattern.includes('*'))
    const candidates = new Set([...named, ...this.#sourceTopics.keys()])
    return [...candidates].filter((topic) => selectsTopic(definition, topic))
  }

  /** Returns the errors by topic. */
  async syncAll(): Promise<Record<string, string>> {
    const { activeLinks, signal } = this.#mirror
    const linked = new Set(activeLinks.map(({ topic }) => topic))
    const unlinked = new Set(this.selectedTopics).difference(linked)
    const errors: [string, string][] = []
    for (const topic of [...unlinked, ...linked]) {
      if (signal.aborted || !selectsTopic(this.#mirror.definition, topic)) continue
      await this.sync(topic).catch((error: unknown) => errors.push([topic, messageOf(error)]))
    }
    return Object.fromEntries(errors)
  }

  async sync(topic: string): Promise<void> {
    const { definition, context } = this.#mirror
    const targetTopic = targetTopicOf(definition, topic)
    const stored = context.store.links.get(linkKey({ mirror: definition.name, topic }))
    const link = stored?.targetTopic === targetTopic ? stored : undefined
    if (link?.isPromoted) return
    const original = this.#sourceTopics.get(topic)
    if (original === undefined)
      throw new Error(`Source topic ${topic} does not exist, or may not be described`)
    const copy = await this.#target.admin.findTopic(targetTopic)
    if (link !== undefined && link.targetTopicId === copy?.topicId)
      return this.#update(link, original, copy)
    const isWildcard = link === undefined && !definition.topics.includes(topic)
    if (isWildcard && copy?.name === topic && serviceTopics.test(topic)) {
      this.warnings.push(
        `Topic ${topic} is not copied, because the target's services have their own`,
      )
      return
    }
    const origins = await this.#originsOf(topic)
    if (origins === undefined) {
      if (!definition.topics.includes(topic)) return
      throw new Error(`Source topic ${topic} is a copy of a topic of the target`)
    }
    const { topicId } = original
    const names = { mirror: definition.name, topic, topicId, targetTopic }
    const pending = { ...names, targetTopicId: '', partitions: 0, origins, isPromoted: false }
    // A mirror in the opposite direction must find the origins as soon as the topic exists.
    if (link === undefined && copy === undefined) await this.#save(pending)
    const created = copy === undefined ? await this.#create(pending, original) : copy
    if (created.topicId === zeroTopicId)
      throw new Error('The target must support topic ids (KIP-516)')
    // A new topic may already hold aborted records that were meant for its deleted predecessor.
    if (copy !== undefined) await this.#requireUnused(copy)
    await this.#update({ ...pending, targetTopicId: created.topicId }, original, created)
  }

  /** Returns undefined if copying the topic would return records to a cluster that has them. */
  async #originsOf(topic: string): Promise<string[] | undefined> {
    const { name, mode, topics } = this.#mirror.definition
    const { clusterId } = await this.#source.admin.cluster.describe()
    // Checking the prefix ends a loop even if it passes through another tool, such as MirrorMaker.
    const hasPrefix = mode === 'prefixed' && topic.split('.').slice(0, -1).includes(name)
    if (hasPrefix && !topics.includes(topic)) return undefined
    this.#sourceLinks ??= this.#readSourceLinks()
    const upstream = (await this.#sourceLinks).find(
      ({ targetTopic, isPromoted }) => targetTopic === topic && !isPromoted,
    )
    const origins = upstream?.origins ?? []
    const target = await this.#target.admin.cluster.describe()
    return origins.includes(target.clusterId) ? undefined : [...origins, clusterId]
  }

  async #readSourceLinks(): Promise<Link[]> {
    if (!this.#sourceTopics.has(configTopic)) return []
    const links = linkTable()
    await readTables(this.#source, configTopic, [links])
    return [...links.values()]
  }

  async #create({ topic, targetTopic }: Link, { partitions }: TopicView): Promise<TopicView> {
    const sourceConfigs = await this.#source.admin.describeTopicConfigs(topic)
    const configs = configChanges(sourceConfigs, [], this.#policy) as Record<string, string>
    if (this.#policy.mode === 'preserve') configs[mirrorStateConfig] = 'mirroring'
    await this.#target.admin.createTopic(targetTopic, { partitions: partitions.length, configs })
    return this.#target.admin.describeTopic(targetTopic)
  }

  /** An existing topic is adopted only if it is empty, as after a crash during its creation. */
  async #requireUnused({ name }: TopicView): Promise<void> {
    const state = await mirrorStateOf(this.#target, name)
    const ends = await this.#target.offsets(name, 'latest')
    const isSuitable = (state === 'mirroring') === (this.#policy.mode === 'preserve')
    if (isSuitable && ends.values().every((end) => end === 0n)) return
    throw new Error(
      `Topic ${name} already exists on the target; delete it to mirror it, or fail back to it as described in ${failbackGuide}`,
    )
  }

  async #update(link: Link, original: TopicView, copy: TopicView): Promise<void> {
    if (original.topicId !== link.topicId) throw recreatedError(link.topic)
    const { admin } = this.#target
    const targetConfigs = await admin.describeTopicConfigs(copy.name)
    const isPreserving = this.#policy.mode === 'preserve'
    if (isPreserving && configValue(targetConfigs, mirrorStateConfig) !== 'mirroring') return
    const partitions = Math.max(link.partitions, original.partitions.length)
    if (copy.partitions.length < partitions) await admin.createPartitions(copy.name, partitions)
    if (partitions !== link.partitions) await this.#save({ ...link, partitions })
    const sourceConfigs = await this.#source.admin.describeTopicConfigs(link.topic)
    const changes = configChanges(sourceConfigs, targetConfigs, this.#policy)
    if (Object.keys(changes).length > 0) await admin.alterTopicConfigs(copy.name, changes)
    if (isPreserving) await this.#followLogStart({ ...link, partitions }, targetConfigs)
    else await this.#followSizeLimit({ ...link, partitions }, sourceConfigs)
  }

  /** Deletes the prefixed copies of the records that the source's `retention.bytes` has deleted. */
  async #followSizeLimit(link: Link, sourceConfigs: readonly TopicConfigEntry[]): Promise<void> {
    const isLimited = Number(configValue(sourceConfigs, 'retention.bytes')) >= 0
    if (!isLimited || !hasPolicy(sourceConfigs, 'delete')) return
    const { checkpoints, failures } = this.#mirror.context.store
    const running = partitionsOf(link).filter((p) => !failures.has(partitionKey(link, p)))
    const sourceStarts = await this.#source.offsets(link.topic, 'earliest', running)
    const starts = await this.#target.offsets(link.targetTopic, 'earliest', running)
    const advanced = [...sourceStarts].flatMap(([partition, sourceStart]) => {
      const runs = checkpoints.get(partitionKey(link, partition))?.runs ?? []
      const start = BigInt(translate(runs, Number(sourceStart)))
      return start > (starts.get(partition) ?? start) ? [[partition, start] as const] : []
    })
    if (advanced.length > 0)
      await this.#target.admin.deleteRecords(link.targetTopic, new Map(advanced))
  }

  /** Deletes the records that the source has deleted, in partitions that have copied them all. */
  async #followLogStart(link: Link, configs: readonly TopicConfigEntry[]): Promise<void> {
    if (configValue(configs, 'cleanup.policy') === 'compact') return
    const { topic } = link
    const { failures } = this.#mirror.context.store
    // After a truncation, the copy has records that the source has lost.
    const running = partitionsOf(link).filter((p) => !failures.has(partitionKey(link, p)))
    const sourceStarts = await this.#source.offsets(topic, 'earliest', running)
    const starts = await this.#target.offsets(topic, 'earliest', running)
    const advanced = [...sourceStarts].filter(([key, start]) => start > (starts.get(key) ?? start))
    if (advanced.length === 0) return
    const ends = await this.#target.offsets(topic, 'latest', running)
    const copied = advanced.filter(([key, start]) => start <= (ends.get(key) ?? 0n))
    await this.#target.admin.deleteRecords(topic, new Map(copied))
  }

  #save(link: Link): Promise<void> {
    const { links, writer } = this.#mirror.context.store
    return writer.write(() => {
      const key = linkKey(link)
      const owner = links
        .values()
        .find((other) => other.targetTopicId === link.targetTopicId && linkKey(other) !== key)
      if (owner !== undefined && link.targetTopicId !== '')
        throw new Error(`Topic ${link.targetTopic} belongs to mirror ${owner.mirror}`)
      const isStale =
        links.get(key)?.isPromoted || !selectsTopic(this.#mirror.definition, link.topic)
      return { records: isStale ? [] : [links.record(key, link)], result: undefined }
    })
  }
}

export async function isNaru({ admin }: Client): Promise<boolean> {
  return (await admin.cluster.features()).some(({ feature }) => feature === 'naru.version')
}
