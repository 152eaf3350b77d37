/**
 * Lets a client retry a `Produce` call without duplicates, by repeating its idempotency key.
 *
 * Each key acts as an idempotent producer (KIP-98) that writes one batch per partition. The
 * producer id is a hash of the principal and the key, and the sequence number is a checksum of the
 * request (its *fingerprint*). A leader thus recognizes a retry like that of any producer.
 * topic-write.ts explains why a batch can be conditional on the topic's partition count.
 */
import type { Clock } from '@naru/base'
import { type Client, NaruError, type TopicPartition } from '@naru/client'
import { IdempotencyKey, type KeyedBatch } from '@naru/client/internal'
import { isError, kafkaErrors } from '@naru/model'
import { keyRetentionMs } from '@naru/partition'
import { anonymous, type Principal } from '@naru/pipeline'
import type { SelectedRanges } from '@naru/records'
import type { ProduceRequest } from './codec-types.ts'
import type { WriteOptions } from './write-options.ts'

const recentKeysPerTable = 25_000
/** The expected partition count travels as the producer epoch, which is an int16. */
const maxEpoch = 32_767

export interface Partitioning {
  /** The number of partitions among which the request was divided, or 0 if it names one. */
  readonly partitionCount: number
  /** Whether a leader that knows of more partitions must accept only a duplicate. */
  readonly isConditional: boolean
}

/** The leader has not stored a conditional batch, and never will, because the topic has grown. */
export class OutdatedPartitioningError extends NaruError {
  constructor(topic: string) {
    const message = `Topic ${topic} has just gained partitions; retry with the same idempotency key`
    super('NARU_BROKER', message, { kafka: kafkaErrors.LEADER_NOT_AVAILABLE })
  }
}

/** The writes of one Produce call that has an idempotency key. */
export class KeyedWrite {
  readonly #key: string
  readonly #principal: Principal
  readonly #producer: IdempotencyKey
  readonly #fingerprint: number
  /** Undefined for a replacement, which reuses a key on purpose. Only its leader checks it. */
  readonly #recentKeys: RecentKeys | undefined
  readonly #recentId: string

  /** Throws NARU_INVALID if this broker has seen the key with a different payload. */
  constructor(request: ProduceRequest, principal: Principal, recentKeys: RecentKeys) {
    this.#key = request.idempotencyKey
    this.#principal = principal
    // An anonymous caller's producer id depends on the key alone, as in versions without
    // principals.
    this.#producer = new IdempotencyKey(this.#key, principal === anonymous ? undefined : principal)
    this.#fingerprint = request.fingerprint
    this.#recentKeys = request.isReplacement ? undefined : recentKeys
    this.#recentId = `${this.#producer.identity.producerId} ${request.topic}`
    const previous = this.#recentKeys?.get(this.#recentId)
    if (previous !== undefined && previous !== this.#fingerprint) throw this.#reuseError()
  }

  /** Resolves with the base offset, which for a retry is that of the original batch. */
  async write(
    client: Client,
    target: TopicPartition,
    records: SelectedRanges,
    options: WriteOptions & Partitioning & Pick<KeyedBatch, 'isProbe' | 'requests'>,
  ): Promise<bigint> {
    const { compression, acks, partitionCount, isConditional, isProbe = false, requests } = options
    // With another partition count, the same request sends other records to this partition. The
    // leader must not take them for a duplicate, so the count is part of the fingerprint.
    const fingerprint = this.#fingerprint ^ partitionCount
    const expectedPartitions = isConditional && partitionCount <= maxEpoch ? partitionCount : 0
    const batch = { records, fingerprint, expectedPartitions, isProbe, compression, acks, requests }
    const baseOffset = await this.#producer.write(client, target, batch).catch((error: unknown) => {
      const isOutdated =
        NaruError.is(error) && isError(error.kafka, kafkaErrors.INVALID_PRODUCER_EPOCH)
      throw isOutdated ? new OutdatedPartitioningError(target.topic) : error
    })
    if (baseOffset === undefined) throw this.#reuseError()
    this.#recentKeys?.set(this.#recentId, this.#fingerprint, this.#principal)
    return baseOffset
  }

  #reuseError(): NaruError {
    return new NaruError(
      'NARU_INVALID',
      `The idempotency key "${this.#key}" was recently used with a different payload`,
    )
  }
}

interface RecentKey {
  readonly principal: Principal
  readonly fingerprint: number
  readonly expiresAtMs: number
}

/**
 * The fingerprints of recent calls through this broker. A leader cannot detect a reused key if the
 * new payload goes to other partitions.
 */
export class RecentKeys {
  readonly #clock: Pick<Clock, 'monotonic'>
  #newer = new Map<string, RecentKey>()
  #older = new Map(this.#newer)

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  get(id: string): number | undefined {
    const entry = this.#newer.get(id) ?? this.#older.get(id)
    return entry && entry.expiresAtMs > this.#clock.monotonic() ? entry.fingerprint : undefined
  }

  set(id: string, fingerprint: number, principal: Principal): void {
    if (this.#newer.size >= recentKeysPerTable) this.#rotate()
    this.#newer.set(id, {
      principal,
      fingerprint,
      expiresAtMs: this.#clock.monotonic() + Number(keyRetentionMs),
    })
  }

  /** Retains one table of the latest keys, with max-min fairness between the principals. */
  #rotate(): void {
    const nowMs = this.#clock.monotonic()
    const older = this.#older.entries().filter(([id]) => !this.#newer.has(id))
    const live = [...older, ...this.#newer].filter(([, key]) => key.expiresAtMs > nowMs)
    const lists = [...Map.groupBy(live, ([, key]) => key.principal).values()]
    this.#older = new Map()
    this.#newer = new Map()
    for (const [index, keys] of lists.sort((a, b) => a.length - b.length).entries()) {
      const share = Math.ceil((recentKeysPerTable - this.#older.size) / (lists.length - index))
      for (const [id, key] of keys.slice(Math.max(0, keys.length - share))) this.#older.set(id, key)
    }
  }
}
