import { unlessAborted } from '@naru/async'
import { sleep } from '@naru/base'
import type {
  AssignedGeneration,
  GroupMembership,
  GroupProtocol,
  JoinedGroup,
  PartitionConsumer,
} from '@naru/client'
import { type GroupStart, TopicWatch } from '@naru/client/internal'
import { systemClock } from '@naru/platform'
import { type Connection, partitionMetadataOf, type Session } from '../session.ts'
import { isRebalanceError } from '../translate-error.ts'
import type { Assigner, Assignment, PartitionMetadata } from '../types/index.ts'
import { AssignerProtocol, topicsOf } from './assigners.ts'
import type { Controls } from './controls.ts'
import { Dispatcher } from './dispatcher.ts'
import { Progress } from './progress.ts'
import type { ConsumerSettings, RunSettings } from './settings.ts'

export interface MemberOptions {
  readonly session: Session
  readonly consumer: ConsumerSettings
  readonly settings: RunSettings
  readonly controls: Controls
  /** The subscribed topics. The member adds those that match one of `patterns` later. */
  readonly topics: Set<string>
  readonly patterns: readonly RegExp[]
  readonly start: GroupStart
  /** Called after each join. */
  onJoined(): void
}

const stallCheckIntervalMs = 250

/** A member of a group, from its first join until it stops or fails. Rebalances are eager. */
export class GroupMember implements GroupProtocol {
  readonly protocolType = 'consumer'
  readonly #options: MemberOptions
  readonly #connection: Connection
  readonly #reader: PartitionConsumer
  readonly #membership: GroupMembership
  readonly #assigners: readonly Assigner[]
  readonly #stopping = new AbortController()
  /** By protocol name, which need not be the assigner's. */
  readonly #offered = new Map<string, Assigner>()
  #metadata = new Map<string, PartitionMetadata[]>()
  /** The topics of all members. Undefined unless this member is the leader. */
  #groupTopics: TopicWatch | undefined
  /** The dispatcher of the latest generation, even if it has ended. */
  #dispatcher: Dispatcher | undefined
  #joinStartMs = 0
  #failure: { readonly error: unknown } | undefined

  constructor(connection: Connection, options: MemberOptions) {
    const { session, consumer } = options
    const { groupId } = consumer
    this.#options = options
    this.#connection = connection
    const cluster = {
      findTopicPartitionMetadata: (topic: string) => this.#metadata.get(topic) ?? [],
    }
    this.#assigners = consumer.assigners.map((create) =>
      create({ cluster, groupId, logger: session.logger }),
    )
    // The deliveries have `process` spans, which take the place of the reader's.
    this.#reader = connection.client.partitionConsumer({
      ...consumer.fetch,
      groupId,
      onGap: ({ message, topic, partition, kind, offset, nextOffset }) => {
        const offsets = { offset: String(offset), nextOffset: String(nextOffset) }
        session.logger.error(message, { groupId, topic, partition, kind, ...offsets })
      },
      onOpenTransaction: ({ topic, partition, lastStableOffset }) => {
        const fields = { groupId, topic, partition, offset: String(lastStableOffset) }
        session.logger.info('The consumer is waiting for an open transaction', fields)
      },
      tracing: false,
    })
    this.#membership = connection.client.groupMembership(consumer.membership, this)
  }

  /** Undefined before the first assignment. */
  get progress(): Progress | undefined {
    return this.#dispatcher?.progress
  }

  /** Consumes until `stop`. Rejects, after leaving the group, with the error that ends the run. */
  async run(): Promise<void> {
    const { session } = this.#options
    session.onHeartbeat = () =>
      session.emitter.emit('HEARTBEAT', () => {
        const { groupId, memberId, generationId } = this.#membership.groupMetadata
        return { groupId, memberId, groupGenerationId: generationId }
      })
    void this.#watchTopics()
    try {
      await this.#membership.run()
    } finally {
      this.stop()
      await this.#awaitHandlers()
      await this.#reader.close()
    }
    if (this.#failure !== undefined) throw this.#failure.error
  }

  stop(): void {
    this.#stopping.abort()
    this.#dispatcher?.stop('leave')
    this.#membership.stop()
  }

  async protocols() {
    // The handlers of a lost generation must not overlap with those of the next.
    await this.#dispatcher?.idle()
    await this.#options.start.prepare(this.#connection.cluster)
    this.#groupTopics = undefined
    this.#joinStartMs ||= systemClock.monotonic()
    return this.#assigners.map((assigner) => {
      const { name, metadata } = assigner.protocol({ topics: [...this.#options.topics] })
      this.#offered.set(name, assigner)
      return { name, metadata }
    })
  }

  async assign(group: JoinedGroup): Promise<Map<string, Buffer>> {
    const { cluster } = this.#connection
    const members = group.members.map(({ metadata, ...member }) => ({
      ...member,
      memberMetadata: metadata,
    }))
    const topics = [...this.#options.topics]
    const names = new Set([...topics, ...members.flatMap((member) => topicsOf(member) ?? [])])
    // Read first, so that a change during the assignment causes another one.
    const watch = new TopicWatch(cluster, {
      groupId: this.#options.consumer.groupId,
      topics: [...names],
      topicRefreshIntervalMs: 0,
      ignoresErrors: true,
    })
    await watch.refresh()
    const views = await Promise.all(watch.partitionCounts.keys().map((name) => cluster.find(name)))
    this.#metadata = new Map(
      views.flatMap((view) => (view ? [[view.name, partitionMetadataOf(view)]] : [])),
    )
    this.#groupTopics = watch
    const assigner = this.#offered.get(group.protocolName) as Assigner
    const assignments = await assigner.assign({ members, topics })
    return new Map(
      assignments.map(({ memberId, memberAssignment }) => [memberId, memberAssignment]),
    )
  }

  async onAssigned(generation: AssignedGeneration): Promise<void> {
    const { session, consumer } = this.#options
    const memberAssignment = this.#subscribedOf(generation)
    const progress = await unlessAborted(
      this.#assignReader(memberAssignment),
      this.#stopping.signal,
    )
    if (progress === undefined || this.#stopping.signal.aborted) return
    const dispatcher = new Dispatcher({
      ...this.#options,
      progress,
      reader: this.#reader,
      tracing: this.#connection.cluster.tracing?.forConsumer(consumer),
      onFenced: () => this.#membership.requestRejoin(),
      onFailed: (error) => {
        this.#failure ??= { error }
        this.stop()
      },
    })
    this.#dispatcher = dispatcher
    const { memberId, leaderId, protocolName: groupProtocol } = generation
    const duration = Math.round(systemClock.monotonic() - this.#joinStartMs)
    this.#joinStartMs = 0
    const joined = {
      groupId: consumer.groupId,
      memberId,
      leaderId,
      isLeader: memberId === leaderId,
    }
    const payload = { ...joined, memberAssignment, groupProtocol, duration }
    session.logger.info('Consumer has joined the group', payload)
    session.emitter.emit('GROUP_JOIN', () => payload)
    dispatcher.start()
    this.#options.onJoined()
  }

  async onRevoked(reason: 'rebalance' | 'leave'): Promise<void> {
    if (reason === 'rebalance') this.#emitRebalancing()
    this.#dispatcher?.stop(reason)
    await this.#awaitHandlers()
    await this.#dispatcher?.autoCommit({ isFinal: true })
    this.#release()
  }

  onLost(): void {
    if (this.#dispatcher?.halt === undefined) this.#emitRebalancing()
    this.#release()
  }

  stalledUntil(): Promise<void> | undefined {
    const dispatcher = this.#dispatcher
    if (!dispatcher?.isStalled) return undefined
    const { session, consumer } = this.#options
    session.logger.warn(`A handler has made no progress in ${consumer.stallTimeoutMs} ms`)
    dispatcher.stop('lost')
    return dispatcher.idle()
  }

  #release(): void {
    this.#dispatcher?.stop('lost')
    this.#reader.unassign()
  }

  /** Does not wait for a stalled handler, such as one that awaits `stop` itself. */
  async #awaitHandlers(): Promise<void> {
    const dispatcher = this.#dispatcher
    const ended = new AbortController()
    void dispatcher?.idle().then(() => ended.abort())
    while (dispatcher?.isStalled === false && !ended.signal.aborted)
      await sleep(systemClock, stallCheckIntervalMs, ended.signal)
  }

  /** A kafkajs leader assigns its own topics to every member, whatever their subscriptions. */
  #subscribedOf({ assignment, generationId, memberId }: AssignedGeneration): Assignment {
    const { session, consumer, topics } = this.#options
    const entries = Object.entries(
      AssignerProtocol.MemberAssignment.decode(assignment)?.assignment ?? {},
    )
    const assignedTopics = entries.map(([topic]) => topic)
    const topicsNotSubscribed = assignedTopics.filter((topic) => !topics.has(topic))
    if (topicsNotSubscribed.length > 0) {
      const member = { groupId: consumer.groupId, generationId, memberId }
      const payload = {
        ...member,
        assignedTopics,
        topicsSubscribed: [...topics],
        topicsNotSubscribed,
      }
      session.logger.warn('The consumer was assigned topics to which it is not subscribed', payload)
      session.emitter.emit('RECEIVED_UNSUBSCRIBED_TOPICS', () => payload)
    }
    return Object.fromEntries(entries.filter(([topic]) => topics.has(topic)))
  }

  /** Undefined if the generation has ended meanwhile. */
  async #assignReader(assignment: Assignment): Promise<Progress | undefined> {
    const { session, start } = this.#options
    const member = this.#membership.groupMetadata
    const partitions = Object.entries(assignment).flatMap(([topic, ids]) =>
      ids.map((partition) => ({ topic, partition })),
    )
    try {
      await this.#reader.assignAsMember(partitions, member, start)
      return new Progress(session, this.#reader, member)
    } catch (error) {
      if (!isRebalanceError(session.retry.errorOf(error))) throw error
      this.#membership.requestRejoin()
      return undefined
    }
  }

  /** Returns whether the subscription or the group's partitions have changed. */
  async #refreshTopics(): Promise<boolean> {
    const { topics, patterns } = this.#options
    const { size } = topics
    for (const name of await matchingTopics(this.#connection, patterns)) topics.add(name)
    return topics.size > size || ((await this.#groupTopics?.refresh()) ?? false)
  }

  /** Rebalances the group when topics or partitions are added. */
  async #watchTopics(): Promise<void> {
    const { session, consumer } = this.#options
    const { signal } = this.#stopping
    for (;;) {
      await sleep(systemClock, consumer.topicRefreshIntervalMs, signal)
      if (signal.aborted) return
      const hasChanged = await this.#refreshTopics().catch(({ message }: Error) => {
        if (!signal.aborted) session.logger.warn(`Cannot check for new partitions: ${message}`)
      })
      if (hasChanged) this.#membership.requestRejoin()
    }
  }

  #emitRebalancing(): void {
    const { groupId, memberId } = this.#membership.groupMetadata
    this.#options.session.emitter.emit('REBALANCING', () => ({ groupId, memberId }))
  }
}

/** The names of the topics that match any of the patterns. */
export async function matchingTopics(
  { cluster }: Connection,
  patterns: readonly RegExp[],
): Promise<string[]> {
  if (patterns.length === 0) return []
  const names = (await cluster.retry(() => cluster.topics())).map(({ name }) => name)
  // Unlike `test`, `search` ignores the `lastIndex` of a global pattern.
  return names.filter((name) => patterns.some((pattern) => name.search(pattern) >= 0))
}
