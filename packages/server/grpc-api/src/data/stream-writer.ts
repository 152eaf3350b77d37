/** Writes the batches of a `ProduceStream` as its start message specifies. */

import { KeyedQueue } from '@naru/async'
import type { Clock } from '@naru/base'
import { type Client, formatPartition } from '@naru/client'
import { batchApi, buildBatch, type ProducerIdentity } from '@naru/client/internal'
import { isError, type Result } from '@naru/model'
import { isKeyed } from '@naru/records'
import { invalidField } from '../calls/rejection.ts'
import type { ProduceBatch, ProduceStart } from './codec-types.ts'
import { withTimestamps } from './record-message.ts'
import { parseWriteOptions, type WriteOptions } from './write-options.ts'

/** Resolves with the offset of the first record. */
export type Write = (batch: ProduceBatch) => Promise<bigint>

/** Maximum batch size, just below the default `max.message.bytes`. */
const batchSize = 1_000_000
/** The producer epoch is an int16 in the batch header. */
const maxProducerEpoch = 32_767
const defaultStart: ProduceStart = {
  acks: 0,
  compression: 0,
  producerId: undefined,
  producerEpoch: -1,
}

export interface WriterPorts {
  readonly client: Client
  readonly clock: Clock
}

export function createWriter(ports: WriterPorts, start = defaultStart): Result<Write> {
  const options = parseWriteOptions(start)
  if (isError(options)) return options
  const { producerId, producerEpoch } = start
  if (producerId === undefined) {
    // The window already bounds the buffered bytes.
    const bufferMemory = Number.POSITIVE_INFINITY
    const producer = ports.client.producer({ ...options, batchSize, bufferMemory })
    return (batch) => producer.sendBatch(batch, batch.records)
  }
  const identity = { producerId, producerEpoch }
  const isAllocated = identity.producerId >= 0n && !isKeyed(identity.producerId)
  if (!isAllocated)
    return invalidField(
      'start.producer_id',
      `start.producer_id must be an id returned by InitProducer, got ${producerId}`,
    )
  if (producerEpoch < 0 || producerEpoch > maxProducerEpoch) {
    return invalidField(
      'start.producer_epoch',
      `start.producer_epoch must be between 0 and ${maxProducerEpoch}, got ${producerEpoch}`,
    )
  }
  return idempotentWriter(ports, options, identity)
}

/** Keeps one batch in flight per partition, because out-of-order sequences are rejected. */
function idempotentWriter(
  { client, clock }: WriterPorts,
  { compression, acks }: WriteOptions,
  identity: ProducerIdentity,
): Write {
  const writes = new KeyedQueue<string>()
  return (batch) => {
    const { baseSequence } = batch
    const records = withTimestamps(batch.records, clock.now())
    return writes.run(formatPartition(batch), async () =>
      client[batchApi].writeBatch(batch, {
        records: await buildBatch(records, { compression, ...identity, baseSequence }),
        acks,
      }),
    )
  }
}
