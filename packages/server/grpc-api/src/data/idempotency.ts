/** Idempotency keys: the key selects a producer id, and the payload its sequence number. */
import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { Clock } from '@naru/base'
import { buildBatch, type Client, NaruError, type TopicPartition } from '@naru/client'
import { isError, kafkaErrors } from '@naru/model'
import { identityOfKey, keyRetentionMs } from '@naru/partition'
import { anonymous, type Principal } from '@naru/pipeline'
import type { Record } from '@naru/records'
import type { ProduceRequest } from './codec-types.ts'
import type { WriteOptions } from './write-options.ts'

/** Never occurs in UTF-8, so no key can imitate another principal's. */
const separator = Buffer.of(0xff)
const recentKeysPerGeneration = 25_000

/** The writes of one Produce call that has an idempotency key. */
export class KeyedWrite {
  readonly #key: string
  readonly #identity: ReturnType<typeof identityOfKey>
  readonly #fingerprint: number
  readonly #recentKeys: RecentKeys
  readonly #recentId: string

  /** Throws NARU_INVALID if this broker has seen the key with a different payload. */
  constructor(request: ProduceRequest, principal: Principal, recentKeys: RecentKeys) {
    const hash = createHash('sha256')
    // Anonymous keys keep the ids that brokers without principals derive.
    if (principal !== anonymous) hash.update(principal).update(separator)
    this.#key = request.idempotencyKey
    this.#identity = identityOfKey(hash.update(this.#key).digest())
    this.#fingerprint = fingerprintOf(request)
    this.#recentKeys = recentKeys
    this.#recentId = `${this.#identity.producerId} ${request.topic}`
    const previous = recentKeys.get(this.#recentId)
    if (previous !== undefined && previous !== this.#fingerprint) throw this.#reuseError()
  }

  /** Resolves with the base offset, which for a retry is that of the original batch. */
  async write(
    client: Client,
    target: TopicPartition,
    batch: readonly Record[],
    { compression, acks }: WriteOptions,
  ): Promise<bigint> {
    // Older brokers derive the sequence from the key alone, and may have written the original.
    for (const baseSequence of [this.#fingerprint, this.#identity.baseSequence]) {
      const records = await buildBatch(batch, { compression, ...this.#identity, baseSequence })
      try {
        const baseOffset = await client.writeBatch(target, { records, acks })
        this.#recentKeys.set(this.#recentId, this.#fingerprint)
        return baseOffset
      } catch (error) {
        if (!NaruError.is(error) || !isError(error.kafka, kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER))
          throw error
      }
    }
    throw this.#reuseError()
  }

  #reuseError(): NaruError {
    return new NaruError(
      'NARU_INVALID',
      `The idempotency key "${this.#key}" was recently used with a different payload`,
    )
  }
}

/** 31 bits. Detects mistakes; a caller that forges a collision only loses its own records. */
function fingerprintOf({ partition, records }: ProduceRequest): number {
  let checksum = 0
  let layout = `${partition}`
  const add = (field: Buffer | string | null) => {
    layout += `,${field?.length}`
    if (field?.length) checksum = crc32(field, checksum)
  }
  for (const record of records) {
    layout += `;${record.timestamp}`
    for (const { key, value } of [record, ...record.headers]) {
      add(key)
      add(value)
    }
  }
  return crc32(layout, checksum) >>> 1
}

/**
 * The fingerprints of recent calls through this broker. A leader cannot detect a reused key if the
 * new payload goes to other partitions.
 */
export class RecentKeys {
  readonly #clock: Pick<Clock, 'monotonic'>
  #newer = new Map<string, { readonly fingerprint: number; readonly expiresAtMs: number }>()
  #older = new Map(this.#newer)

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock
  }

  get(id: string): number | undefined {
    const entry = this.#newer.get(id) ?? this.#older.get(id)
    return entry && entry.expiresAtMs > this.#clock.monotonic() ? entry.fingerprint : undefined
  }

  set(id: string, fingerprint: number): void {
    if (this.#newer.size >= recentKeysPerGeneration) {
      this.#older = this.#newer
      this.#newer = new Map()
    }
    this.#newer.set(id, {
      fingerprint,
      expiresAtMs: this.#clock.monotonic() + Number(keyRetentionMs),
    })
  }
}
