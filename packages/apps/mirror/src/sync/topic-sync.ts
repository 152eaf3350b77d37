/**
 * Creates a mirror's target topics, and updates their partitions, configs and log starts.
 * definition.ts explains the modes.
 */
import { asError, batchApi } from '@naru/client/internal'
import { mirrorStateConfig, zeroTopicId } from '@naru/model'
import { isNaru } from '@naru/service-kit'
import { type Comparison, readLineage } from '../comparison/comparison.ts'
import { known, type Result, required, settle, zip } from '../comparison/result.ts'
import type { TopicSnapshot } from '../comparison/snapshot.ts'
import { originsOf, type TopicComparison } from '../comparison/topic-comparison.ts'
import { translate } from '../copy/offset-runs.ts'
import { selectsTopic } from '../definition.ts'
import { failbackGuide } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import { type Link, linkKey, partitionKey } from '../store.ts'
import { type ConfigPolicy, configChanges, configValue, hasPolicy } from './topic-configs.ts'

/** A source topic, and the link that it should have. */
interface Plan {
  readonly topic: string
  readonly compared: TopicComparison
  readonly original: TopicSnapshot
  readonly link: Link
}

/** Applies a comparison to the new and active ones of `topics`. Returns the errors by topic. */
export async function syncTopics(
  mirror: Mirror,
  comparison: Comparison,
  topics = comparison.topics,
): Promise<Record<string, string>> {
  required(comparison.source.topics)
  required(comparison.target.topics)
  const policy = { mode: mirror.definition.mode, isNaruTarget: await isNaru(mirror.context.target) }
  const sync = new TopicSync(mirror, comparison, policy)
  await sync.run(topics.filter(({ phase }) => phase === 'new' || phase === 'active'))
  return Object.fromEntries(sync.errors)
}

/** Each step handles all topics together, and passes on those that have not failed. */
class TopicSync {
  readonly errors = new Map<string, string>()
  readonly #mirror: Mirror
  readonly #comparison: Comparison
  readonly #policy: ConfigPolicy
  readonly #target

  constructor(mirror: Mirror, comparison: Comparison, policy: ConfigPolicy) {
    this.#mirror = mirror
    this.#comparison = comparison
    this.#policy = policy
    this.#target = mirror.context.target.withSignal(mirror.signal)[batchApi].topics()
  }

  async run(topics: readonly TopicComparison[]): Promise<void> {
    const hasCopy = ({ link, target }: TopicComparison) =>
      link !== undefined && link.targetTopicId === known(target)?.topicId
    const unlinked = await this.#planLinks(topics.filter((topic) => !hasCopy(topic)))
    const linked = this.#map(topics.filter(hasCopy), (topic) => this.#planUpdate(topic))
    const existing = [...linked, ...unlinked.filter(({ link }) => link.targetTopicId !== '')]
    await this.#save(await this.#addPartitions(existing))
    await this.#updateConfigs(existing.filter(({ topic }) => !this.errors.has(topic)))
    const deletions = this.#map(linked, (plan) => this.#deletionsOf(plan))
    const starts = deletions.map(({ start }) => start)
    this.#succeeded(deletions, await this.#target.deleteRecords(starts))
    await this.#create(unlinked.filter(({ link }) => link.targetTopicId === ''))
  }

  #planUpdate(compared: TopicComparison): Plan[] {
    const { topic, link, error, mirrorState, partitions } = compared
    const original = known(compared.source)
    if (error !== undefined || link === undefined || original === undefined) throw error
    required(known(compared.target)?.configs)
    if (this.#policy.mode === 'preserve' && mirrorState !== 'mirroring') return []
    return [{ topic, compared, original, link: { ...link, partitions: partitions.length } }]
  }

  async #planLinks(topics: readonly TopicComparison[]): Promise<Plan[]> {
    if (topics.length === 0) return []
    const { definition, source } = this.#comparison
    const lineage = await settle(readLineage(this.#mirror, source))
    return this.#map(topics, (compared) => {
      const { topic, targetTopic } = compared
      const [original, copy] = [known(compared.source), known(compared.target)]
      if (original === undefined) throw compared.error
      const origins = originsOf(definition, required(lineage), topic)
      if (origins === undefined) {
        if (!definition.topics.includes(topic)) return []
        throw new Error(`Source topic ${topic} is a copy of a topic of the target`)
      }
      if (copy !== undefined) this.#requireUnused(copy)
      const link = {
        mirror: definition.name,
        topic,
        topicId: original.topicId,
        targetTopic,
        targetTopicId: copy?.topicId ?? '',
        partitions: original.partitions.length,
        startOffsets: original.partitions.map((log) => Number(known(log)?.start ?? 0)),
        origins,
        isPromoted: false,
        ...(definition.mode === 'rollback' && { forks: [] }),
      }
      return [{ topic, compared, original, link }]
    })
  }

  /** An existing topic is adopted only if it is empty, as after a crash during its creation. */
  #requireUnused({ name, configs, partitions }: TopicSnapshot): void {
    const state = configValue(required(configs), mirrorStateConfig)
    const isSuitable = (state === 'mirroring') === (this.#policy.mode === 'preserve')
    if (isSuitable && partitions.every((log) => required(log).end === 0n)) return
    if (this.#policy.mode === 'rollback') {
      throw new Error(
        `Topic ${name} already exists on Kafka; run naru mirror reverse again if it has been promoted since, or else remove it from the mirror`,
      )
    }
    throw new Error(
      `Topic ${name} already exists on the target; delete it to mirror it, or fail back to it as described in ${failbackGuide}`,
    )
  }

  async #create(plans: readonly Plan[]): Promise<void> {
    const requests = this.#map(plans, (plan) => {
      if (!selectsTopic(this.#mirror.definition, plan.topic)) return []
      const changes = configChanges(required(plan.original.configs), [], this.#policy)
      const configs = changes as Record<string, string>
      if (this.#policy.mode === 'preserve') configs[mirrorStateConfig] = 'mirroring'
      // With LogAppendTime, Kafka would give the copied records new timestamps.
      if (this.#policy.mode === 'rollback') configs['message.timestamp.type'] = 'CreateTime'
      return [{ ...plan, name: plan.link.targetTopic, partitions: plan.link.partitions, configs }]
    })
    // Store the link before creating the topic. Its `origins` keep a mirror in the opposite
    // direction from copying the new topic back.
    await this.#save(requests.filter(({ link }) => this.#stored(link) === undefined))
    const created = this.#succeeded(requests, await this.#target.create(requests))
    const views = await this.#target.describe(created.map(({ name }) => name))
    const described = zip(created, views).map(([plan, view]) => ({ ...plan, view }))
    await this.#correctConfigs(created)
    const ready = described.filter(({ topic }) => !this.errors.has(topic))
    await this.#save(
      this.#map(ready, ({ view, ...plan }) => [
        { ...plan, link: { ...plan.link, targetTopicId: required(view).topicId } },
      ]),
    )
  }

  /** A new topic reveals the target's defaults, which must not delete the first records copied. */
  async #correctConfigs(created: readonly Plan[]): Promise<void> {
    if (created.length === 0 || this.#policy.mode === 'rollback') return
    const configs = await this.#target.configs(created.map(({ link }) => link.targetTopic))
    const described = zip(created, configs).map(([plan, current]) => ({ ...plan, current }))
    const requests = this.#map(described, ({ topic, link, original, current }) => {
      const changes = configChanges(required(original.configs), required(current), this.#policy)
      return Object.keys(changes).length > 0 ? [{ topic, name: link.targetTopic, changes }] : []
    })
    this.#succeeded(requests, await this.#target.alterConfigs(requests))
  }

  /** Returns the plans whose links have to be saved. */
  async #addPartitions(plans: readonly Plan[]): Promise<Plan[]> {
    const requests = plans.flatMap(({ topic, compared, link: { targetTopic, partitions } }) => {
      const count = known(compared.target)?.partitions.length ?? partitions
      return count < partitions ? { topic, name: targetTopic, partitions } : []
    })
    this.#succeeded(requests, await this.#target.createPartitions(requests))
    const isChanged = ({ link, compared: { link: before } }: Plan) =>
      link.partitions !== before?.partitions || link.targetTopicId !== before.targetTopicId
    return plans.filter((plan) => isChanged(plan) && !this.errors.has(plan.topic))
  }

  async #updateConfigs(plans: readonly Plan[]): Promise<void> {
    // A rollback copies no configs: a shorter retention, say, would delete Kafka's original
    // records.
    if (this.#policy.mode === 'rollback') return
    const requests = this.#map(plans, ({ topic, compared, original, link }) => {
      if (this.#stored(link)?.isPromoted) return []
      const current = required(known(compared.target)?.configs ?? [])
      const changes = configChanges(required(original.configs), current, this.#policy)
      return Object.keys(changes).length > 0 ? [{ topic, name: link.targetTopic, changes }] : []
    })
    this.#succeeded(requests, await this.#target.alterConfigs(requests))
  }

  /**
   * A preserving mirror deletes what the source has deleted, in partitions that have copied it all.
   * A prefixed mirror does so only in place of the source's `retention.bytes`.
   */
  #deletionsOf({ topic, compared, original, link }: Plan) {
    const { mode } = this.#policy
    const { checkpoints, failures } = this.#mirror.context.store
    const configs = required(original.configs)
    const isLimited = mode === 'prefixed' && Number(configValue(configs, 'retention.bytes')) >= 0
    if (!hasPolicy(configs, 'delete') || !(mode === 'preserve' || isLimited)) return []
    if (this.errors.has(topic) || this.#stored(link)?.isPromoted) return []
    return compared.partitions.flatMap(({ partition, source, target }) => {
      const key = partitionKey(link, partition)
      // Skip a failed partition. If its source was truncated, only the copy has the lost records.
      if (source instanceof Error || target instanceof Error || failures.has(key)) return []
      const runs = checkpoints.get(key)?.runs ?? []
      const offset = isLimited ? BigInt(translate(runs, Number(source.start))) : source.start
      if (offset <= target.start || offset > target.end) return []
      return { topic, start: { topic: link.targetTopic, partition, offset } }
    })
  }

  /** Skips a link that a promotion, a reversal or another worker has changed in the meantime. */
  async #save(plans: readonly Plan[]): Promise<void> {
    if (plans.length === 0) return
    const { store } = this.#mirror.context
    await store.update(() => {
      const owners = new Map(store.links.values().map((link) => [link.targetTopicId, link]))
      return this.#map(plans, ({ topic, link, compared: { link: before } }) => {
        if (link.targetTopicId === zeroTopicId)
          throw new Error('The target must support topic ids (KIP-516)')
        const owner = link.targetTopicId === '' ? undefined : owners.get(link.targetTopicId)
        if (owner !== undefined && linkKey(owner) !== linkKey(link))
          throw new Error(`Topic ${link.targetTopic} belongs to mirror ${owner.mirror}`)
        const { targetTopicId = '', isPromoted, epoch } = this.#stored(link) ?? {}
        const isSame = targetTopicId === (before?.targetTopicId ?? '') && epoch === before?.epoch
        if (!isSame || isPromoted || !selectsTopic(this.#mirror.definition, topic)) return []
        return [store.links.record(linkKey(link), link)]
      })
    })
  }

  /** Ignores the link of a deleted mirror of the same name, but of another mode. */
  #stored(link: Link): Link | undefined {
    const stored = this.#mirror.context.store.links.get(linkKey(link))
    return stored?.targetTopic === link.targetTopic ? stored : undefined
  }

  /** Like `flatMap`, but what `step` throws becomes the error of the item's topic. */
  #map<Item extends Pick<Plan, 'topic'>, T>(
    items: readonly Item[],
    step: (item: Item, at: number) => T[],
  ): T[] {
    return items.flatMap((item, at) => {
      try {
        return step(item, at)
      } catch (error) {
        if (!this.errors.has(item.topic)) this.errors.set(item.topic, asError(error).message)
        return []
      }
    })
  }

  #succeeded<Item extends Pick<Plan, 'topic'>>(
    items: readonly Item[],
    results: Result<unknown>[],
  ): Item[] {
    return this.#map(items, (item, at) => {
      required(results[at])
      return [item]
    })
  }
}
