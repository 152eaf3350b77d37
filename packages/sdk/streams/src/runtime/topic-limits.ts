/**
 * Predicts whether a topic would reject a record for its size, its timestamp or a missing key. A
 * broker's rejection fails the whole commit. A predicted one fails only the input record that
 * caused it, which the error policy can skip. The limits come from the topic's configs or, if those
 * cannot be read, are inferred from rejections.
 */
import type { Clock } from '@naru/base'
import { type Client, NaruError, type TopicConfigEntry } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { type CompressionType, encodeBatch } from '@naru/records'
import type { ProposedRecord } from '../processor/ports.ts'
import { toBuffer } from '../state/binary.ts'
import { hasKafkaError } from './failures.ts'

/** Upper bounds of the framing of a batch with one record, and of a header. */
const recordOverheadBytes = 128
const headerOverheadBytes = 16
/** Kafka's default `message.timestamp.after.max.ms` (KIP-1030). */
const defaultAfterMaxMs = 3_600_000

interface Limits {
  readonly maxBytes: number
  readonly beforeMaxMs: number
  readonly afterMaxMs: number
  readonly requiresKey: boolean
  /** Retention may delete a record with an earlier timestamp at once. */
  readonly retainedSince: number
  /** The topic's config could not be read, so these were inferred from rejections. */
  readonly isInferred: boolean
}

const unknown: Limits = {
  maxBytes: Infinity,
  beforeMaxMs: Infinity,
  afterMaxMs: Infinity,
  requiresKey: false,
  retainedSince: -Infinity,
  isInferred: true,
}

/** A broker's rejection of a write for its content. */
export interface Rejection {
  readonly topic: string
  readonly cause: 'size' | 'timestamp' | 'key'
}

const causes = [
  [kafkaErrors.MESSAGE_TOO_LARGE, 'size'],
  [kafkaErrors.INVALID_TIMESTAMP, 'timestamp'],
  [kafkaErrors.INVALID_RECORD, 'key'],
] as const

export function asRejection(error: unknown): Rejection | undefined {
  // A missing schema id is INVALID_RECORD too, and does not mean that the topic requires keys.
  if (NaruError.is(error) && /\bschema id/.test(error.message)) return undefined
  const [, cause] = causes.find(([expected]) => hasKafkaError(error, expected)) ?? []
  const [, topic] = (NaruError.is(error) && /write to ([\w.-]+):\d+/.exec(error.message)) || []
  return cause === undefined || topic === undefined ? undefined : { topic, cause }
}

/** At least the size of a batch that holds only `record`, before compression. */
export function sizeOf({ key, value, headers }: ProposedRecord): number {
  let bytes = recordOverheadBytes + (key?.length ?? 0) + (value?.length ?? 0)
  // Most records share a frozen empty array, which V8 is slow to iterate.
  if (headers.length === 0) return bytes
  for (const header of headers) {
    bytes += headerOverheadBytes + Buffer.byteLength(header.key) + (header.value?.length ?? 0)
  }
  return bytes
}

/** Survives an instance's recoveries, so that a replay knows what the broker has rejected. */
export class TopicLimits {
  /** The default of `offset.metadata.max.bytes`, until a broker has rejected less. */
  maxOffsetMetadataBytes = 4096
  /** Called once for each topic that is written a record older than its retention. */
  onExpired: ((message: string) => void) | undefined
  readonly #expiredTopics = new Set<string>()
  readonly #topics = new Map<string, Limits>()
  readonly #clock: Pick<Clock, 'now'>
  readonly #compression: CompressionType
  /** The last reading of the clock. */
  #now = 0

  constructor(clock: Pick<Clock, 'now'>, compression: CompressionType = 'none') {
    this.#clock = clock
    this.#compression = compression
  }

  /** Reads the configs of `topics`. One that cannot be read keeps the limits that it has. */
  async load(client: Client, topics: Iterable<string>): Promise<void> {
    // The clock may have been set back.
    this.#now = this.#clock.now()
    const load = async (topic: string) => {
      const configs = await client.admin.describeTopicConfigs(topic).catch(() => undefined)
      if (configs === undefined) return
      const values = new Map(configs.map(({ name, value }) => [name, value]))
      if (hasBuiltInRetention(configs)) values.delete('retention.ms')
      this.#topics.set(topic, limitsOf(values, this.#clock.now()))
    }
    await Promise.all([...topics].map(load))
  }

  /** Reads the configs again, except those that were denied: brokers audit every denial. */
  refresh(client: Client): Promise<void> {
    const known = this.#topics.entries().filter(([, { isInferred }]) => !isInferred)
    return this.load(
      client,
      known.map(([topic]) => topic),
    )
  }

  maxBytesOf(topic: string): number {
    return this.#topics.get(topic)?.maxBytes ?? Infinity
  }

  rejectionOf(record: ProposedRecord): string | undefined {
    const { topic, key, timestamp } = record
    const limits = this.#topics.get(topic)
    if (limits === undefined) return undefined
    const { maxBytes, beforeMaxMs, afterMaxMs, requiresKey } = limits
    if (key === null && requiresKey) return `A record for ${topic} must have a key: it is compacted`
    // An earlier reading of the clock can only overstate how far a timestamp is ahead.
    if (timestamp - this.#now > afterMaxMs || beforeMaxMs < Number.MAX_SAFE_INTEGER)
      this.#now = this.#clock.now()
    const aheadMs = timestamp - this.#now
    if (aheadMs > afterMaxMs) {
      return `A timestamp for ${topic} must be at most ${afterMaxMs} ms ahead (message.timestamp.after.max.ms), got ${timestamp}`
    }
    if (-aheadMs > beforeMaxMs) {
      return `A timestamp for ${topic} must be at most ${beforeMaxMs} ms old (message.timestamp.before.max.ms), got ${timestamp}`
    }
    if (sizeOf(record) <= maxBytes) return undefined
    const bytes = this.#batchSizeOf(record)
    if (bytes <= maxBytes) return undefined
    return `A record for ${topic} must have at most ${maxBytes} bytes (max.message.bytes), got ${bytes}`
  }

  /** A broker accepts a record that is older than the retention, and then deletes it silently. */
  checkRetention({ topic, timestamp }: ProposedRecord): void {
    const retainedSince = this.#topics.get(topic)?.retainedSince ?? -Infinity
    if (timestamp >= retainedSince || this.#expiredTopics.has(topic)) return
    this.#expiredTopics.add(topic)
    this.onExpired?.(
      `A result has the event time ${timestamp}, which is beyond the retention.ms of ${topic}, so brokers may delete it within minutes. To keep such results, raise retention.ms and process the input again`,
    )
  }

  /**
   * Updates the limits of a topic that rejected one of `sent`.
   * @returns Whether a replay would now fail that record before it is sent.
   */
  async learn(
    client: Client,
    { topic, cause }: Rejection,
    sent: readonly ProposedRecord[],
  ): Promise<boolean> {
    const records = sent.filter((record) => record.topic === topic)
    const snapshot = () => JSON.stringify({ ...this.#topics.get(topic), retainedSince: 0 })
    const before = snapshot()
    await this.load(client, [topic])
    const limits = this.#topics.get(topic) ?? unknown
    if (limits.isInferred) this.#topics.set(topic, { ...limits, ...this.#infer(cause, records) })
    // A replay helps only if the limits have changed, or for a timestamp, which can become too old
    // between its check and its write.
    const isNews = cause === 'timestamp' || snapshot() !== before
    return isNews && records.some((record) => this.rejectionOf(record) !== undefined)
  }

  #infer(cause: Rejection['cause'], records: readonly ProposedRecord[]): Partial<Limits> {
    if (cause === 'key') return { requiresKey: true }
    if (cause === 'timestamp') return { afterMaxMs: defaultAfterMaxMs }
    // The producer splits a batch that is too large, so the largest record is too large by itself.
    const largest = records.reduce((max, record) => Math.max(max, this.#batchSizeOf(record)), 0)
    return largest === 0 ? {} : { maxBytes: largest - 1 }
  }

  #batchSizeOf({ key, value, headers, timestamp }: ProposedRecord): number {
    const bytesOf = (data: typeof key) => (typeof data === 'string' ? toBuffer(data) : data)
    const record = {
      key: bytesOf(key),
      value: bytesOf(value),
      headers,
      timestamp: BigInt(timestamp),
    }
    return encodeBatch([record], { compression: this.#compression }).length
  }
}

/** Naru keeps old records for as long as new ones, unless someone has set the retention. */
function hasBuiltInRetention(configs: readonly TopicConfigEntry[]): boolean {
  const isNaru = configs.some(({ name }) => name === 'naru.flush')
  return isNaru && configs.some((it) => it.name === 'retention.ms' && it.source === 'default')
}

function limitsOf(configs: ReadonlyMap<string, string | null>, now: number): Limits {
  const limit = (name: string) => Number(configs.get(name) ?? Infinity)
  const keepsTimestamps = configs.get('message.timestamp.type') !== 'LogAppendTime'
  const expires = keepsTimestamps && configs.get('cleanup.policy')?.includes('delete') === true
  const retentionMs = limit('retention.ms')
  return {
    maxBytes: limit('max.message.bytes'),
    beforeMaxMs: keepsTimestamps ? limit('message.timestamp.before.max.ms') : Infinity,
    afterMaxMs: keepsTimestamps ? limit('message.timestamp.after.max.ms') : Infinity,
    requiresKey: configs.get('cleanup.policy')?.includes('compact') === true,
    retainedSince: expires && retentionMs >= 0 ? now - retentionMs : -Infinity,
    isInferred: false,
  }
}
