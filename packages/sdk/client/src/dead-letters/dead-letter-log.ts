/**
 * Reads a queue's dead-letter topic, and tracks which *letters* (failed jobs) have been redriven.
 *
 * That progress is in the compacted topic `TOPIC.redriven`, because committed group offsets could
 * expire before the letters. The *checkpoint* of a partition is the next offset to redrive. A
 * letter that is redriven on its own gets a *redrive mark*, which is deleted when the checkpoint
 * passes it.
 */
import type { StoredRecord } from '@naru/records'
import { batchApi } from '../batch-api-key.ts'
import { readPages } from '../consumer/range-reader.ts'
import { NaruError } from '../errors.ts'
import type { ProducerRecord } from '../producer/index.ts'
import type { TopicView } from '../topic-view.ts'
import type { ClientPort } from './client-port.ts'
import type { DeadLetterOptions } from './options.ts'
import { waitingOptions } from './waiting.ts'

const topicKey = 'errors.deadletterqueue.topic.name'

/** The letters of one partition. Those from `next` on have not been redriven, unless marked. */
export interface LetterRange {
  readonly partition: number
  readonly start: bigint
  readonly next: bigint
  readonly end: bigint
  readonly marked: Set<bigint>
}

export class DeadLetterLog {
  readonly groupId: string
  readonly topic: string
  readonly #client: ClientPort
  readonly #view: TopicView
  readonly #options: DeadLetterOptions
  readonly #checkpointTopic: string
  /** Keeps a broker with stale metadata from hiding the checkpoints, which would repeat letters. */
  #hasCheckpointTopic = false

  constructor(client: ClientPort, groupId: string, view: TopicView, options: DeadLetterOptions) {
    this.groupId = groupId
    this.topic = view.name
    this.#client = client
    this.#view = view
    this.#options = options
    this.#checkpointTopic = `${view.name}.redriven`
  }

  static async open(client: ClientPort, groupId: string, options: DeadLetterOptions) {
    const { admin } = client
    const name =
      options.from ??
      (await admin.configs.describe({ kind: 'group', name: groupId }, [topicKey]))[0]?.value
    if (!name) throw new NaruError('NARU_INVALID', `Group ${groupId} has no dead-letter topic`)
    return new DeadLetterLog(client, groupId, await admin.describeTopic(name), options)
  }

  /** The letters up to the current end of the topic. */
  async ranges(): Promise<LetterRange[]> {
    const ends = await this.#client.offsets(this.topic, 'latest')
    if (ends.values().every((end) => end === 0n)) return []
    const checkpoints = await this.#readCheckpoints()
    const starts = await this.#client.offsets(this.topic, 'earliest')
    return [...ends]
      .sort(([a], [b]) => a - b)
      .map(([partition, end]) => {
        const start = starts.get(partition) ?? 0n
        const checkpoint = checkpoints.get(this.#keyOf(partition)) ?? start
        const marked = new Set<bigint>()
        for (const [key, offset] of checkpoints)
          if (key === this.#markKeyOf(partition, offset)) marked.add(offset)
        return { partition, start, next: checkpoint > start ? checkpoint : start, end, marked }
      })
  }

  /** Includes the letters of other groups that share the topic. */
  read(partition: number, start: bigint, end: bigint): AsyncGenerator<StoredRecord> {
    return this.#read(this.topic, partition, start, end)
  }

  checkpoint(partition: number, nextOffset: bigint): ProducerRecord {
    const key = this.#keyOf(partition)
    return { topic: this.#checkpointTopic, partition: 0, key, value: `${nextOffset}` }
  }

  mark(partition: number, offset: bigint): ProducerRecord {
    return { ...this.checkpoint(partition, offset), key: this.#markKeyOf(partition, offset) }
  }

  async createCheckpointTopic(): Promise<void> {
    const { admin } = this.#client
    const name = this.#checkpointTopic
    this.#hasCheckpointTopic = true
    if ((await admin.findTopic(name)) !== undefined) return
    const replicas = this.#view.partitions[0]?.replicas.length ?? -1
    const configs = { 'cleanup.policy': 'compact' }
    try {
      await admin.createTopic(name, { partitions: 1, replicas, configs })
    } catch (error) {
      if (!NaruError.is(error) || error.kafka?.name !== 'TOPIC_ALREADY_EXISTS') throw error
    }
  }

  /** With the topic id, a dead-letter topic that was recreated is read from its start. */
  #keyOf(partition: number): string {
    return `${this.#view.topicId} ${partition} ${this.groupId}`
  }

  #markKeyOf(partition: number, offset: bigint): string {
    return `@${offset} ${this.#keyOf(partition)}`
  }

  async #readCheckpoints(): Promise<Map<string, bigint>> {
    const client = this.#client
    const topic = this.#checkpointTopic
    const checkpoints = new Map<string, bigint>()
    if (!this.#hasCheckpointTopic && !(await client.admin.findTopic(topic))) return checkpoints
    const start = (await client.offsets(topic, 'earliest', [0])).get(0) ?? 0n
    const end = (await client.offsets(topic, 'latest', [0])).get(0) ?? 0n
    for await (const { key, value, offset } of this.#read(topic, 0, start, end)) {
      if (value === null) checkpoints.delete(String(key))
      else if (/^\d+$/.test(String(value))) checkpoints.set(String(key), BigInt(String(value)))
      else throw new NaruError('NARU_INVALID', `offset ${offset} of ${topic} is not a checkpoint`)
    }
    return checkpoints
  }

  /**
   * Yields the committed records below `end`. Unlike `consume`, it does not stop at the last stable
   * offset, where another group's open transaction would hide this group's latest checkpoint.
   */
  async *#read(topic: string, partition: number, start: bigint, end: bigint) {
    const { logs } = this.#client[batchApi]
    const range = { topic, partition, from: start, to: end }
    for await (const page of readPages(logs, range, waitingOptions(this.#options)))
      yield* page.records
  }
}
