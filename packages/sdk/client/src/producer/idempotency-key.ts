/**
 * Deduplicates writes by a key that the caller chooses, even if another process makes the retry.
 *
 * This reuses the fields of an idempotent producer. The producer id is a hash of the key, and the
 * sequence number is a checksum of the payload. A retry therefore looks to the leader like a
 * duplicate batch, and another payload under the same key like a sequence out of order.
 */
import { createHash } from 'node:crypto'
import { isError, kafkaErrors } from '@naru/model'
import {
  type CompressionType,
  identityOfKey,
  type Record,
  type SelectedRanges,
} from '@naru/records'
import { batchApi } from '../batch-api-key.ts'
import type { Client } from '../client.ts'
import type { Acks } from '../encoded-batch.ts'
import { NaruError } from '../errors.ts'
import type { TopicPartition } from '../partition-views.ts'
import { buildBatch } from './build-batch.ts'
import type { ProduceRequests } from './produce-requests.ts'

/** The separator never occurs in UTF-8, so no key can imitate one of another scope. */
const separator = Buffer.of(0xff)
const trailingByte = Buffer.of(0)

export interface KeyedBatch {
  readonly records: readonly Record[] | SelectedRanges
  /** A 31-bit checksum of the payload, which becomes the sequence number. */
  readonly fingerprint: number
  /**
   * If the topic has more partitions than this, the write fails with INVALID_PRODUCER_EPOCH unless
   * it is a duplicate. At most 32,767. Default: 0, for no such check.
   */
  readonly expectedPartitions?: number
  /**
   * Only asks whether the batch is a duplicate or has too few `expectedPartitions`. It is sent
   * malformed, so that no leader stores it, and otherwise fails with INVALID_RECORD.
   */
  readonly isProbe?: boolean
  readonly compression?: CompressionType
  readonly acks?: Acks
  /** Lets the batches of one key share a request to each leader. */
  readonly requests?: ProduceRequests | undefined
}

/** Writes one batch per partition. Use it only with Naru, which expires such ids after minutes. */
export class IdempotencyKey {
  readonly identity: ReturnType<typeof identityOfKey>

  constructor(key: string, scope?: string) {
    const hash = createHash('sha256')
    if (scope !== undefined) hash.update(scope).update(separator)
    this.identity = identityOfKey(hash.update(key).digest())
  }

  /**
   * Resolves with the base offset, which for a retry is that of the original batch, or with
   * undefined if the partition has a different batch under this key.
   */
  async write(
    client: Client,
    target: TopicPartition,
    batch: KeyedBatch,
  ): Promise<bigint | undefined> {
    const { fingerprint: baseSequence, compression = 'none', acks = 'all' } = batch
    const producer = { ...this.identity, producerEpoch: batch.expectedPartitions ?? 0 }
    const built = await buildBatch(batch.records, { compression, ...producer, baseSequence })
    const records = batch.isProbe ? Buffer.concat([built, trailingByte]) : built
    try {
      return await client[batchApi].writeBatch(target, { records, acks }, batch.requests)
    } catch (error) {
      if (NaruError.is(error) && isError(error.kafka, kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER))
        return undefined
      throw error
    }
  }
}
