/** The groups that this broker coordinates: those in the partitions of `__consumer_offsets` that it leads. */
import { type Clock, type Logger, type Random, randomId } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { type Answer, Coordination, type Moment, type RecordCodec } from '@naru/coordinator-runtime'
import {
  GroupCoordinator,
  type GroupRecord,
  type GroupSettings,
  GroupTopics,
} from '@naru/group-coordinator'
import type { MetadataRecord, TimelineEvent } from '@naru/metadata'
import { type KafkaError, kafkaErrors, type NodeId, offsetsTopic, zeroTopicId } from '@naru/model'
import type { PartitionHost } from '../partitions/partition-host.ts'
import type { Partitions } from '../partitions/partitions.ts'
import { storageError } from '../storage-error.ts'
import { coordinatorLog } from './coordinator-log.ts'
import type { OffsetsTopic } from './offsets-topic.ts'

export interface GroupCoordinatorsOptions {
  readonly metadata: Pick<MetadataRuntime, 'image'>
  readonly partitions: Partitions
  readonly topic: OffsetsTopic
  readonly codec: RecordCodec<GroupRecord>
  readonly settings: GroupSettings
  /** `offsets.commit.timeout.ms` */
  readonly commitMsMax: number
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

type Command<T> = (coordinator: GroupCoordinator, answer: Answer<T>, at: Moment) => void

/** One partition of `__consumer_offsets`, in one leader epoch of this broker. */
interface Led {
  readonly coordination: Coordination<GroupCoordinator, GroupRecord>
  readonly leader: PartitionHost['leader']
  unwatch(): void
}

/** Delay before a failed coordinator is reloaded. A failed load is likely to fail again. */
const reloadDelayMs = { running: 100, loading: 5_000 }
/** Leaves room for the random suffix of a member id within a protocol string. */
const maxMemberIdPrefixLength = 1_000

export class GroupCoordinators {
  readonly #options: GroupCoordinatorsOptions
  readonly #topics: GroupTopics
  readonly #led = new Map<number, Led>()
  #isStopped = false

  constructor(options: GroupCoordinatorsOptions) {
    this.#options = options
    this.#topics = new GroupTopics(() => options.metadata.image.topics)
  }

  /** A new member id, from the client id as in Kafka. */
  newMemberId(client: string): string {
    const prefix = client.slice(0, maxMemberIdPrefixLength).toWellFormed()
    return `${prefix}-${randomId(this.#options.random)}`
  }

  /** The broker that coordinates a group. */
  async find(groupId: string): Promise<NodeId | KafkaError> {
    if (groupId === '') return kafkaErrors.INVALID_GROUP_ID
    const topic = await this.#options.topic.ensure()
    if ('code' in topic) return topic
    const leader = topic.partitions[partitionOf(groupId, topic.partitions.length)]?.leader ?? -1
    return leader < 0 ? kafkaErrors.COORDINATOR_NOT_AVAILABLE : leader
  }

  /** Asks the coordinator of a group. NOT_COORDINATOR when that is another broker. */
  async ask<T>(groupId: string, command: Command<T>): Promise<T | KafkaError> {
    if (groupId === '') return kafkaErrors.INVALID_GROUP_ID
    const count = this.#options.topic.image?.partitions.length ?? 0
    if (count === 0) return kafkaErrors.NOT_COORDINATOR
    const coordination = await this.#coordinationOf(partitionOf(groupId, count))
    return coordination?.ask(command) ?? kafkaErrors.NOT_COORDINATOR
  }

  /** Like `ask`, for offset commits: rejected once they have used their share of a full disk. */
  async commit<T>(groupId: string, command: Command<T>): Promise<T | KafkaError> {
    const { topic, partitions } = this.#options
    const partition = partitionOf(groupId, topic.image?.partitions.length ?? 1)
    const host = partitions.leadingAlone(offsetsTopic, partition)
    const isExhausted = !('code' in host) && host.directory.reserve?.isExhausted
    return isExhausted ? kafkaErrors.COORDINATOR_NOT_AVAILABLE : this.ask(groupId, command)
  }

  /** Asks the coordinators of all partitions that this broker leads. */
  async askAll<T>(command: Command<T>): Promise<(T | KafkaError)[]> {
    const { partitions } = this.#options.topic.image ?? { partitions: [] }
    const answers: (T | KafkaError)[] = []
    for (const { partition } of partitions) {
      const coordination = await this.#coordinationOf(partition)
      if (coordination !== undefined) answers.push(await coordination.ask(command))
    }
    return answers
  }

  /** At the start: loads the coordinators, so that members that have died meanwhile time out. */
  async begin(): Promise<void> {
    for (const { partition } of this.#options.topic.image?.partitions ?? []) {
      await this.#coordinationOf(partition)
    }
  }

  /** A partition has begun to lead here, or its replicas have changed. */
  lead(host: PartitionHost): void {
    const { leader, topic, partition } = host
    if (topic !== offsetsTopic || leader === undefined || this.#isStopped) return
    if (this.#led.get(partition)?.leader === leader) return
    this.#end(partition)
    const unwatch = host.watch(() => {
      if (host.leader !== leader) this.#end(partition)
    })
    const coordination = this.#coordinate(host)
    this.#led.set(partition, { leader, unwatch, coordination })
    // Perhaps nobody led it when they were.
    this.#forgetDeleted(coordination)
  }

  /** Deletes the committed offsets of deleted topics. */
  note(events: readonly TimelineEvent[]): void {
    if (!events.some(({ type }) => type === 'topicDeleted')) return
    for (const { coordination } of this.#led.values()) this.#forgetDeleted(coordination)
  }

  /** After a change of the metadata: groups that read new, larger or deleted topics reassign partitions. */
  follow(records: readonly MetadataRecord[]): void {
    const { topicsById } = this.#options.metadata.image
    const changed = records.flatMap((record) => {
      if (record.type === 'topic') return [record.name]
      if (record.type === 'partition') return [topicsById.get(record.topicId)?.name ?? '']
      return record.type === 'removeTopic' ? [''] : []
    })
    if (changed.length > 0) this.#topics.changed(new Set(changed))
  }

  stop(): void {
    this.#isStopped = true
    for (const partition of [...this.#led.keys()]) this.#end(partition)
  }

  /** Loads the coordinator on first use. */
  async #coordinationOf(partition: number): Promise<Led['coordination'] | undefined> {
    // Many answers need no other replica, so a leader that may have been replaced must not give them.
    const host = this.#options.partitions.leadingAlone(offsetsTopic, partition)
    if ('code' in host) return undefined
    try {
      if (host.leader === undefined) await host.open()
    } catch (error) {
      storageError(error)
    }
    return this.#led.get(partition)?.coordination
  }

  #forgetDeleted(coordination: Led['coordination']): void {
    const { topicsById } = this.#options.metadata.image
    void coordination.ask<undefined>((coordinator, answer) => {
      coordinator.forgetTopics((id) => id !== zeroTopicId && !topicsById.has(id))
      answer(undefined)
    })
  }

  #coordinate(host: PartitionHost): Led['coordination'] {
    const { settings, codec, clock, logger, commitMsMax } = this.#options
    const coordination = new Coordination({
      core: new GroupCoordinator(settings, this.#topics),
      codec,
      log: coordinatorLog(host, commitMsMax),
      clock,
      logger: logger.child(`groups-${host.partition}`),
      onFailed: (err, phase) => {
        logger.error('coordinator-failed', { partition: host.partition, phase, err })
        clock.setTimer(reloadDelayMs[phase], () => this.#reload(host, coordination))
      },
    })
    return coordination
  }

  #reload(host: PartitionHost, failed: Led['coordination']): void {
    if (this.#led.get(host.partition)?.coordination !== failed) return
    this.#end(host.partition)
    this.lead(host)
  }

  #end(partition: number): void {
    const led = this.#led.get(partition)
    if (led === undefined) return
    this.#led.delete(partition)
    led.unwatch()
    led.coordination.end()
  }
}

/** The partition of a group, as in Kafka: by Java's `hashCode` of its name. */
function partitionOf(groupId: string, count: number): number {
  let hash = 0
  for (let i = 0; i < groupId.length; i++) hash = (Math.imul(31, hash) + groupId.charCodeAt(i)) | 0
  // The smallest int has no absolute value: it counts as 0, as in Kafka.
  return hash === -(2 ** 31) ? 0 : Math.abs(hash) % count
}
