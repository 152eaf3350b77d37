/**
 * Sends a group's dead letters back to their source partitions. Each transaction also writes a
 * checkpoint, the next offset of one partition of the dead-letter topic, to a compacted topic.
 * Committed group offsets would not do: they expire, possibly before the letters.
 */
import type { BatchRecord, Client, Producer, ProducerRecord, TopicView } from '@naru/client'
import { NaruError } from '@naru/client'
import { deadLetterOf, SourceRecords } from './dead-letters.ts'
import { nextRecords, type Waiting } from './next-records.ts'

/** The limits of a transaction. They bound what an interruption can repeat, and its duration. */
const maxRecords = 500
const maxBytes = 4 << 20

export interface RedriveOptions extends Waiting {
  readonly groupId: string
  readonly deadLetters: TopicView
  /** The topics that the group reads. */
  readonly topics: ReadonlySet<string>
  readonly isDryRun: boolean
  /** Whether to pass over a letter whose record cannot be recovered, instead of stopping at it. */
  readonly skipsMissing: boolean
}

export interface RedriveCounts {
  /** Committed records, by source topic. */
  readonly sent: Map<string, number>
  /** How many of them are a letter's copy, because the original is gone. */
  copies: number
  skipped: number
}

/** A letter whose record cannot be recovered. All earlier ones of its partition have been sent. */
export class MissingRecordError extends Error {}

interface Pending {
  readonly records: ProducerRecord[]
  bytes: number
  copies: number
  skipped: number
}

export class Redrive {
  readonly counts: RedriveCounts = { sent: new Map(), copies: 0, skipped: 0 }
  readonly #client: Client
  readonly #options: RedriveOptions
  readonly #sources: SourceRecords
  readonly #checkpointTopic: string
  readonly #producer: Producer
  #pending = emptyPending()

  constructor(client: Client, options: RedriveOptions) {
    this.#client = client
    this.#options = options
    this.#sources = new SourceRecords(client, options.topics, options)
    this.#checkpointTopic = `${options.deadLetters.name}.redriven`
    this.#producer = client.producer({
      transactionalId: `naru-redrive-${options.groupId}`,
      allowAutoTopicCreation: false,
      // A record may fit its topic only when compressed. Every client can read gzip.
      compression: 'gzip',
    })
  }

  /** Resolves early if `signal` aborts, but completes a transaction that has begun. */
  async run(): Promise<void> {
    try {
      await this.#redriveAll()
    } catch (error) {
      const { signal } = this.#options
      if (!signal.aborted || error !== signal.reason) throw error
    }
  }

  /** Stops at the end offsets of its start, so that records which fail again are not chased. */
  async #redriveAll(): Promise<void> {
    const { deadLetters, isDryRun } = this.#options
    const ends = await this.#client.offsets(deadLetters.name, 'latest')
    if (!isDryRun) {
      await this.#createCheckpointTopic()
      // This fences a concurrent redrive and ends its transaction, so the checkpoints are final.
      await this.#producer.initTransactions()
    }
    const checkpoints = await this.#readCheckpoints()
    const starts = await this.#client.offsets(deadLetters.name, 'earliest')
    for (const [partition, end] of ends) {
      const start = starts.get(partition) ?? 0n
      const checkpoint = checkpoints.get(this.#keyOf(partition)) ?? start
      await this.#redrivePartition(partition, checkpoint > start ? checkpoint : start, end)
    }
  }

  async #redrivePartition(partition: number, start: bigint, end: bigint): Promise<void> {
    const { deadLetters, groupId, skipsMissing, signal } = this.#options
    for await (const record of this.#read(deadLetters.name, partition, start, end)) {
      signal.throwIfAborted()
      const letter = deadLetterOf(record, groupId)
      if (letter === undefined) continue
      const recovery = await this.#sources.recover(letter)
      const pending = this.#pending
      if (recovery.from === 'nowhere' && !skipsMissing) {
        await this.#commit(partition, record.offset)
        const position = `offset ${record.offset} of ${deadLetters.name}:${partition}`
        throw new MissingRecordError(
          `the dead letter at ${position} cannot be sent: ${recovery.reason}`,
        )
      }
      if (recovery.from === 'nowhere') pending.skipped++
      else {
        pending.records.push(recovery.record)
        pending.bytes += (recovery.record.key?.length ?? 0) + (recovery.record.value?.length ?? 0)
        if (recovery.from === 'copy') pending.copies++
      }
      if (pending.records.length >= maxRecords || pending.bytes >= maxBytes)
        await this.#commit(partition, record.offset + 1n)
    }
    await this.#commit(partition, end)
  }

  async #commit(partition: number, nextOffset: bigint): Promise<void> {
    const { records, copies, skipped } = this.#pending
    this.#pending = emptyPending()
    if (records.length + skipped === 0) return
    if (!this.#options.isDryRun) {
      const key = this.#keyOf(partition)
      const checkpoint = { topic: this.#checkpointTopic, partition: 0, key, value: `${nextOffset}` }
      await this.#producer.transaction(async (transaction) => {
        // A share group reads aborted records by default, so the likelier denial comes first.
        await transaction.send(checkpoint)
        await transaction.sendAll(records)
      })
    }
    const { counts } = this
    for (const { topic } of records) counts.sent.set(topic, (counts.sent.get(topic) ?? 0) + 1)
    counts.copies += copies
    counts.skipped += skipped
  }

  /** With the topic id, a dead-letter topic that was recreated is read from its start. */
  #keyOf(partition: number): string {
    const { deadLetters, groupId } = this.#options
    return `${deadLetters.topicId} ${partition} ${groupId}`
  }

  async #createCheckpointTopic(): Promise<void> {
    const { admin } = this.#client
    const name = this.#checkpointTopic
    if ((await admin.findTopic(name)) !== undefined) return
    const replicas = this.#options.deadLetters.partitions[0]?.replicas.length ?? -1
    try {
      await admin.createTopic(name, {
        partitions: 1,
        replicas,
        configs: { 'cleanup.policy': 'compact' },
      })
    } catch (error) {
      if (!NaruError.is(error) || error.kafka?.name !== 'TOPIC_ALREADY_EXISTS') throw error
    }
  }

  async #readCheckpoints(): Promise<Map<string, bigint>> {
    const client = this.#client
    const topic = this.#checkpointTopic
    const checkpoints = new Map<string, bigint>()
    if (this.#options.isDryRun && !(await client.admin.findTopic(topic))) return checkpoints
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
  async *#read(
    topic: string,
    partition: number,
    start: bigint,
    end: bigint,
  ): AsyncGenerator<BatchRecord> {
    const options = { ...this.#options, limits: { isolationLevel: 'read_committed' } } as const
    for (let offset = start; offset < end; ) {
      const fetched = await nextRecords(this.#client, { topic, partition, offset }, options)
      yield* fetched.records.filter((record) => record.offset < end)
      offset = fetched.nextOffset
    }
  }
}

function emptyPending(): Pending {
  return { records: [], bytes: 0, copies: 0, skipped: 0 }
}
