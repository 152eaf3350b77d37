/** An operator's routine work on topics, chosen at random. */
import { type Admin, NaruError } from '@naru/client'
import type { SeededRandom } from '@naru/fakes'
import { isExtended } from '../support/run-length.ts'

/** Has three replicas and is never deleted, so its clients must lose nothing. */
export const lastingTopic = 'routine-lasting'

/** Frequent rolls keep compaction, retention and uploads busy. */
const segmentMs = isExtended ? '200' : '1000'

const configs: Readonly<Record<string, Record<string, string>>> = {
  'routine-plain': {},
  'routine-compacted': { 'cleanup.policy': 'compact,delete', 'segment.ms': segmentMs },
  'routine-tiered': {
    'remote.storage.enable': 'true',
    'segment.ms': segmentMs,
    'local.retention.ms': '1',
  },
}

/** The names are reused, so that clients meet new topics under the names of deleted ones. */
export const passingTopics = Object.keys(configs)

const brokerIds = [1, 2, 3]
const maxPartitions = 5

export class TopicOperations {
  /** What has been done, for the report of a failure. */
  readonly history: string[] = []
  /** The names of the errors with which brokers have rejected operations. */
  readonly errors = new Set<string>()
  readonly #admin: Admin
  readonly #random: SeededRandom
  readonly #partitionCounts = new Map<string, number | undefined>()

  constructor(admin: Admin, random: SeededRandom) {
    this.#admin = admin
    this.#random = random
  }

  async createLastingTopic(): Promise<void> {
    await this.#admin.createTopic(lastingTopic, { partitions: 2, replicas: 3 })
    this.#partitionCounts.set(lastingTopic, 2)
  }

  /** Changes one topic, and does not wait for the brokers to follow. */
  async runOne(stoppedId?: number): Promise<void> {
    const topic = this.#random.chance(0.15) ? lastingTopic : this.#random.pick(passingTopics)
    try {
      await this.#change(topic, stoppedId)
    } catch (error) {
      if (!NaruError.is(error)) throw error
      this.history.push(`failed: ${error.message}`)
      if (error.kafka !== undefined) this.errors.add(error.kafka.name)
      this.#partitionCounts.set(topic, (await this.#admin.findTopic(topic))?.partitions.length)
    }
  }

  #change(topic: string, stoppedId: number | undefined): Promise<void> {
    const random = this.#random
    const count = this.#partitionCounts.get(topic)
    if (count === undefined) return this.#create(topic, stoppedId)
    if (topic !== lastingTopic && random.chance(0.3)) return this.#delete(topic)
    if (count < maxPartitions && random.chance(0.3)) return this.#grow(topic, count + 1)
    if (random.chance(0.3)) return this.#move(topic, random.below(count), stoppedId)
    return this.#reassign(topic, random.below(count), stoppedId)
  }

  async #create(topic: string, stoppedId: number | undefined): Promise<void> {
    const size = 1 + this.#random.below(3)
    const assignments = Array.from({ length: 1 + this.#random.below(3) }, (_, partition) => {
      return { partition, replicas: this.#pickReplicas(size, stoppedId) }
    })
    this.history.push(`create ${topic} on ${assignments.map((it) => it.replicas).join(' ')}`)
    await this.#admin.createTopic(topic, { assignments, configs: configs[topic] ?? {} })
    this.#partitionCounts.set(topic, assignments.length)
  }

  async #delete(topic: string): Promise<void> {
    this.history.push(`delete ${topic}`)
    await this.#admin.deleteTopic(topic)
    this.#partitionCounts.delete(topic)
  }

  async #grow(topic: string, count: number): Promise<void> {
    this.history.push(`grow ${topic} to ${count}`)
    await this.#admin.createPartitions(topic, count)
    this.#partitionCounts.set(topic, count)
  }

  async #reassign(topic: string, partition: number, stoppedId: number | undefined): Promise<void> {
    const size = topic === lastingTopic ? 3 : 1 + this.#random.below(3)
    const replicas = this.#pickReplicas(size, stoppedId)
    this.history.push(`reassign ${topic}-${partition} to ${replicas}`)
    await this.#admin.partitions.reassign({ topic, partition }, replicas)
  }

  /** Moves a replica between log directories, now or when the broker gets that replica. */
  async #move(topic: string, partition: number, stoppedId: number | undefined): Promise<void> {
    const nodeId = this.#random.pick(brokerIds.filter((id) => id !== stoppedId))
    const { path } = this.#random.pick(await this.#admin.cluster.logDirectories(nodeId))
    this.history.push(`move ${topic}-${partition} to ${path}`)
    const rejected = await this.#admin.logDirectories.move(nodeId, [{ topic, partition, path }])
    for (const { error } of rejected) this.errors.add(error.name)
  }

  /** A stopped broker may be among the replicas, but is never the only one. */
  #pickReplicas(size: number, stoppedId: number | undefined): number[] {
    const candidates = brokerIds.filter((id) => size > 1 || id !== stoppedId)
    return Array.from({ length: size }).flatMap(() =>
      candidates.splice(this.#random.below(candidates.length), 1),
    )
  }
}
