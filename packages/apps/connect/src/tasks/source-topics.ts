/**
 * Creates a source's topics. That of a table or a collection is compacted, because its unchanged
 * rows would otherwise expire. It keeps every change for as long as retention would have.
 */
import { isDeepStrictEqual } from 'node:util'
import { NaruError, type Producer, type ProducerRecord } from '@naru/client'
import { ConnectError, type ConnectRecord, type SourceOffset } from '@naru/connect-api'
import { isLatestPerKey } from '@naru/connect-api/internal'
import { isStruct, type Value } from '@naru/data'
import type { SourcePlan } from '../config/planner.ts'
import {
  type TopicSettings,
  tombstoneRetentionMs,
  withCompaction,
} from '../config/topic-creation.ts'
import { buildTransforms, type TransformStep } from '../transforms/index.ts'
import { topicRouter } from '../verify/routing.ts'
import type { TaskRun } from './task.ts'
import { createTopicIfAbsent } from './topics.ts'
import { truncationKeyOf } from './truncations.ts'

const brokerKeys = [
  'auto.create.topics.enable',
  'log.cleanup.policy',
  'log.retention.hours',
  'log.retention.minutes',
  'log.retention.ms',
]

export class SourceTopics {
  readonly #run: TaskRun<SourcePlan>
  readonly #producer: Pick<Producer, 'flush'>
  readonly #offsets: () => Promise<readonly SourceOffset[]>
  readonly #steps: readonly TransformStep[]
  /** Whether a topic has whole documents of one collection. A router could merge collections. */
  readonly #hasDocuments: boolean
  /** The topics, before any transform, of which a record has been examined. */
  readonly #observed = new Set<string>()
  /** By topic, whether each key stands for one row of one table. */
  readonly #isRowKeyed = new Map<string, boolean>()
  /** By the topic that they are routed to, whether the source's tables are keyed by their rows. */
  #tables = new Map<string, readonly boolean[]>()
  #broker: Promise<ReadonlyMap<string, string | null>> | undefined
  /** The topics that have had a record without a key, and whether they may be compacted again. */
  readonly #keyless = new Map<string, 'suspended' | 'resumed' | 'settled'>()

  constructor(
    run: TaskRun<SourcePlan>,
    producer: Pick<Producer, 'flush'>,
    offsets: () => Promise<readonly SourceOffset[]>,
  ) {
    this.#run = run
    this.#producer = producer
    this.#offsets = offsets
    const { host, plan } = run
    this.#steps = buildTransforms(plan.resolved, 'source', { classes: host.planner.plugins }).steps
    this.#hasDocuments =
      isLatestPerKey(plan.connector, plan.config) &&
      !this.#steps.some(({ className }) => className.includes('Router'))
  }

  /** Call this with the source's records, before they are encoded. */
  async observe(records: readonly ConnectRecord[]): Promise<void> {
    const { host, plan } = this.#run
    if (!host.config['topic.creation.enable']) return
    if (!plan.connector.tablesIn && !this.#hasDocuments) return
    for (const original of records) {
      if (this.#observed.has(original.topic)) continue
      const record = { ...original, key: truncationKeyOf(original) ?? original.key }
      const routed = this.#transform(record)
      if (routed === null) continue
      this.#observed.add(record.topic)
      // The messages of an outbox have no table version.
      const isRow = routed.headers?.some(({ key }) => key === '__naru.table') === true
      const key = leavesOf(record.key.value)
      const keepsKey =
        record.key.value !== null && isDeepStrictEqual(leavesOf(routed.key.value), key)
      const isRowKeyed = this.#hasDocuments
        ? keepsKey && routed.topic === record.topic
        : isRow && keepsKey && (await this.#hasOneKeyedTable(routed.topic))
      this.#isRowKeyed.set(routed.topic, isRowKeyed)
    }
  }

  /** Undefined if the topic is left to the brokers' `auto.create.topics.enable`. */
  async settingsOf(topic: string): Promise<TopicSettings | undefined> {
    const configured = this.#run.plan.topicCreation.settingsOf?.(topic)
    if (!this.#isRowKeyed.get(topic)) return configured
    this.#broker ??= this.#describeBroker()
    return withCompaction(configured, await this.#broker)
  }

  /** Leaves an existing topic as it is. */
  async create(topic: string): Promise<void> {
    const settings = await this.settingsOf(topic)
    if (settings !== undefined) await createTopicIfAbsent(this.#run.client, topic, settings)
  }

  /**
   * A compacted topic rejects the events of a table that has lost its key, and no reload could make
   * up for them. So a topic that a source has compacted expires records instead. It is compacted
   * again, once, if the key returns, as it does at the end of a migration.
   */
  async admit(records: readonly ProducerRecord[]): Promise<void> {
    if (this.#isRowKeyed.size === 0) return
    const keyless = new Set<string>()
    for (const { topic, key = null } of records) if (key === null) keyless.add(topic)
    for (const topic of keyless) {
      const state = this.#keyless.get(topic)
      if (state === 'suspended' || state === 'settled') continue
      const isOurs = state === 'resumed' || (await this.#isCompactedByDefault(topic))
      if (isOurs) await this.#setPolicy(topic, 'delete')
      this.#keyless.set(topic, isOurs && state === undefined ? 'suspended' : 'settled')
    }
    for (const [topic, state] of this.#keyless) {
      if (state !== 'suspended' || keyless.has(topic)) continue
      if (!records.some((record) => record.topic === topic)) continue
      await this.#producer.flush()
      await this.#setPolicy(topic, 'compact')
      this.#keyless.set(topic, 'resumed')
    }
  }

  /** The pipeline reports a record that a transform rejects. */
  #transform(original: ConnectRecord): ConnectRecord | null {
    try {
      return this.#steps.reduce<ConnectRecord | null>((it, step) => it && step.apply(it), original)
    } catch {
      return null
    }
  }

  async #hasOneKeyedTable(topic: string): Promise<boolean> {
    const { host, plan } = this.#run
    if (!this.#tables.has(topic)) {
      const tables = plan.connector.tablesIn?.(await this.#offsets(), plan.config) ?? []
      const route = topicRouter(plan, host.planner.plugins)
      const live = tables.filter(({ isDropped }) => !isDropped)
      const groups = Map.groupBy(live, (table) => route(table.topic))
      this.#tables = new Map(
        groups.entries().map(([name, all]) => [name, all.map((it) => it.isKeyedByRow === true)]),
      )
    }
    return isDeepStrictEqual(this.#tables.get(topic), [true])
  }

  /** Empty if the task may not read the settings. */
  async #describeBroker(): Promise<ReadonlyMap<string, string | null>> {
    const { cluster, configs } = this.#run.client.admin
    const described = await cluster
      .describe()
      .then(({ brokers }) =>
        configs.describe({ kind: 'broker', name: String(brokers[0]?.nodeId) }, brokerKeys),
      )
      .catch(noneIfDenied)
    return new Map(described.map(({ name, value }) => [name, value]))
  }

  async #isCompactedByDefault(name: string): Promise<boolean> {
    const { admin } = this.#run.client
    if ((await admin.findTopic(name)) === undefined) return false
    const described = await admin.configs
      .describe({ kind: 'topic', name }, ['cleanup.policy', 'delete.retention.ms'])
      .catch(noneIfDenied)
    const values = described.map(({ value }) => value)
    return values.includes('compact') && values.includes(String(tombstoneRetentionMs))
  }

  async #setPolicy(name: string, policy: 'compact' | 'delete'): Promise<void> {
    const { client, logger } = this.#run
    await client.admin.configs
      .alter({ kind: 'topic', name }, { 'cleanup.policy': policy })
      .catch((cause) => {
        if (!NaruError.is(cause) || !/AUTHORIZATION|POLICY/.test(cause.kafka?.name ?? ''))
          throw cause
        const message = `The key of the table in topic ${name} has changed, which needs cleanup.policy=${policy}`
        const hint = `Run naru topic set ${name} cleanup.policy=${policy}, and restart the task.`
        throw new ConnectError(message, { cause, hint })
      })
    logger.warn('topic-policy-changed', { topic: name, policy })
  }
}

function noneIfDenied(error: unknown): [] {
  if (NaruError.is(error) && error.kafka?.name.endsWith('AUTHORIZATION_FAILED')) return []
  throw error
}

/** A key's values without their names, which a transform such as `ExtractField` keeps. */
function leavesOf(value: Value): unknown[] {
  return isStruct(value) ? Object.values(value).flatMap(leavesOf) : [value]
}
