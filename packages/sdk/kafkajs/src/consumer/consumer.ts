import { isRegExp } from 'node:util/types'
import { byTopic, GroupStart } from '@naru/client/internal'
import { describeGroup } from '../admin/groups.ts'
import { requireTopics } from '../admin/topics.ts'
import { verifyCodecs } from '../compression.ts'
import { consumerEvents } from '../emitter.ts'
import { KafkaJSNonRetriableError } from '../errors.ts'
import type { Session } from '../session.ts'
import type {
  Consumer,
  ConsumerConfig,
  ConsumerRunConfig,
  ConsumerSubscribeTopic,
  ConsumerSubscribeTopics,
  TopicPartitionOffset,
  TopicPartitionOffsetAndMetadata,
  TopicPartitions,
} from '../types/index.ts'
import {
  int64Of,
  invalid,
  partitionOf,
  positionOf,
  requireArray,
  requireName,
  warnOfIgnored,
} from '../validation.ts'
import { ConsumerRun } from './consumer-run.ts'
import { matchingTopics } from './group-member.ts'
import { type ConsumerSettings, consumerSettingsOf, runSettingsOf } from './settings.ts'

/** As in kafkajs, the methods are own properties that need no receiver. */
export function createConsumer(session: Session, config: ConsumerConfig): Consumer {
  const settings = consumerSettingsOf(config, session.logger)
  const consumer = new SubscribedConsumer(session, settings)
  return {
    async connect() {
      await Promise.all([verifyCodecs(), session.open()])
      session.emitter.emit('CONNECT')
    },
    async disconnect() {
      await consumer.stop()
      await session.disconnect()
    },
    subscribe: (subscription) => consumer.subscribe(subscription),
    stop: () => consumer.stop(),
    run: (runConfig = {}) => consumer.run(runConfig),
    commitOffsets: (offsets = []) => consumer.commitOffsets(offsets),
    seek: (target) => consumer.seek(target),
    describeGroup: () => describeGroup(session, settings.groupId),
    pause: (topics = []) => consumer.setPaused(topics, true),
    paused: () => consumer.paused(),
    resume: (topics = []) => consumer.setPaused(topics, false),
    on: session.emitter.on,
    events: consumerEvents,
    logger: () => session.logger,
  }
}

class SubscribedConsumer {
  readonly #session: Session
  readonly #settings: ConsumerSettings
  readonly #topics = new Map<string, 'earliest' | 'latest'>()
  readonly #patterns: RegExp[] = []
  #lastRun: ConsumerRun | undefined

  constructor(session: Session, settings: ConsumerSettings) {
    this.#session = session
    this.#settings = settings
  }

  async subscribe(
    subscription: Partial<ConsumerSubscribeTopics & ConsumerSubscribeTopic>,
  ): Promise<void> {
    if (this.#run !== undefined)
      throw new KafkaJSNonRetriableError('Cannot subscribe while the consumer is running')
    const { topic, topics: listed, fromBeginning, ...rest } = subscription
    const topics = listed || (topic ? [topic] : undefined)
    warnOfIgnored(this.#session.logger, 'subscribe', rest)
    const patterns = requireArray('topics', topics).filter((entry) => isRegExp(entry))
    const names = requireArray('topics', topics).flatMap((entry) =>
      isRegExp(entry) ? [] : requireName('topic', entry),
    )
    const add = (name: string) => this.#topics.set(name, fromBeginning ? 'earliest' : 'latest')
    const added = names.filter((name) => !this.#topics.has(name))
    // At once, for a `run` that does not await this call.
    for (const name of names) add(name)
    try {
      await requireTopics(this.#session, names, this.#settings.allowAutoTopicCreation)
    } catch (error) {
      for (const name of added) this.#topics.delete(name)
      throw error
    }
    if (patterns.length === 0) return
    for (const name of await this.#session.use((opened) => matchingTopics(opened, patterns)))
      add(name)
    this.#patterns.push(...patterns)
  }

  async run(config: ConsumerRunConfig): Promise<void> {
    const session = this.#session
    const settings = runSettingsOf(config, session.logger)
    if (this.#run !== undefined) return session.logger.warn('The consumer is already running')
    session.logger.info('Starting', { groupId: this.#settings.groupId })
    this.#lastRun = new ConsumerRun({
      session,
      settings,
      consumer: this.#settings,
      topics: new Set(this.#topics.keys()),
      patterns: this.#patterns,
      start: new GroupStart({
        groupId: this.#settings.groupId,
        topics: [...this.#topics.keys()],
        positionOf: (topic) => this.#topics.get(topic) ?? 'earliest',
      }),
    })
    await this.#lastRun.started
  }

  async stop(): Promise<void> {
    await this.#run?.stop()
  }

  async commitOffsets(entries: TopicPartitionOffsetAndMetadata[]): Promise<void> {
    const offsets = requireArray('offsets', entries).map(
      ({ topic, partition, offset, metadata }) => {
        if (typeof (metadata ?? '') !== 'string')
          throw invalid('metadata', 'a string or null', metadata)
        const target = { topic: requireName('topic', topic), partition: partitionOf(partition) }
        return { ...target, offset: int64Of('offset', offset), metadata: metadata ?? '' }
      },
    )
    const run = this.#requireRun('commitOffsets')
    if (run.progress === undefined) await run.started
    if (run.progress === undefined)
      throw new KafkaJSNonRetriableError(
        'commitOffsets requires a consumer that has joined its group',
      )
    await run.progress.commit(offsets)
  }

  seek({ topic, partition, offset }: TopicPartitionOffset): void {
    const target = { topic: requireName('topic', topic), partition: partitionOf(partition) }
    this.#requireRun('seek').controls.seek(target, positionOf(offset))
  }

  setPaused(topics: { topic: string; partitions?: number[] }[], isPaused: boolean): void {
    const selections = requireArray('topics', topics).map(({ topic, partitions }) => ({
      topic: requireName('topic', topic),
      partitions:
        partitions === undefined
          ? undefined
          : requireArray('partitions', partitions).map(partitionOf),
    }))
    this.#requireRun(isPaused ? 'pause' : 'resume').controls.setPaused(selections, isPaused)
  }

  paused(): TopicPartitions[] {
    const run = this.#run
    const paused = run?.progress?.partitions.filter((state) => run.controls.isPaused(state)) ?? []
    return byTopic(paused).map(([topic, states]) => ({
      topic,
      partitions: states.map(({ partition }) => partition).sort((a, b) => a - b),
    }))
  }

  get #run(): ConsumerRun | undefined {
    return this.#lastRun?.hasEnded ? undefined : this.#lastRun
  }

  #requireRun(method: string): ConsumerRun {
    if (this.#run !== undefined) return this.#run
    throw new KafkaJSNonRetriableError(`${method} requires a running consumer: call run first`)
  }
}
