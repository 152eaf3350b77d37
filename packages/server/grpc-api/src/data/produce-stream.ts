/** `ProduceStream`: pipelined batches, each acknowledged once it is written. */

import type { Clock, MemoryPool } from '@naru/base'
import {
  buildBatch,
  type Client,
  formatPartition,
  NaruError,
  type ProducerIdentity,
} from '@naru/client'
import { isError, type KafkaError, type Result } from '@naru/model'
import { isKeyed } from '@naru/partition'
import type { ProducedBatch, ProduceStreamResponse } from '@naru/proto/v1'
import { toKafkaError } from '../calls/client-error.ts'
import type { BidiStream, DuplexHandler } from '../calls/duplex-call.ts'
import { invalidField } from '../calls/rejection.ts'
import { ByteWindow } from './byte-window.ts'
import type { ProduceBatch, ProduceStart, ProduceStreamRequest } from './codec-types.ts'
import { validateRecords, withTimestamps } from './record-message.ts'
import { reserveWrite, writeBytesOf } from './write-memory.ts'
import { parseWriteOptions, type WriteOptions } from './write-options.ts'

/** Resolves with the offset of the first record. */
type Write = (batch: ProduceBatch) => Promise<bigint>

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

/** `windowBytes` limits the unacknowledged bytes. */
export function produceStream(
  client: Client,
  clock: Clock,
  memory: MemoryPool,
  windowBytes: number,
): DuplexHandler<ProduceStreamRequest, ProduceStreamResponse> {
  return (stream) => {
    const failure = Promise.withResolvers<never>()
    const ports = { client, clock, memory, windowBytes, fail: failure.reject }
    return Promise.race([writeAll(stream, ports), failure.promise])
  }
}

interface WriterPorts {
  readonly client: Client
  readonly clock: Clock
}

interface WritePorts extends WriterPorts {
  readonly memory: MemoryPool
  readonly windowBytes: number
  /** Fails the stream with an unexpected error. */
  readonly fail: (error: unknown) => void
}

async function writeAll(
  { frames, send, signal }: BidiStream<ProduceStreamRequest, ProduceStreamResponse>,
  { client, clock, memory, windowBytes, fail }: WritePorts,
): Promise<KafkaError | undefined> {
  const window = new ByteWindow(windowBytes, signal)
  const acknowledge = async (writing: Promise<bigint>, { id }: ProduceBatch, bytes: number) => {
    await send({ produced: { id: String(id), ...(await outcomeOf(writing)) } })
    window.release(bytes)
  }
  let write: Write | undefined
  await send({ started: { windowBytes: String(windowBytes) } })
  for await (const { start, batch } of frames) {
    const isLate = start !== undefined && write !== undefined
    const writer = write ?? createWriter({ client: client.withSignal(signal), clock }, start)
    const invalid = isLate
      ? invalidField('start', 'start is allowed only as the first message of the stream')
      : validateFrame(writer, batch)
    if (invalid !== undefined) {
      // Acknowledge the preceding batches first.
      await window.whenDrained()
      return invalid
    }
    write = writer as Write
    if (batch === undefined) continue
    const bytes = writeBytesOf(batch.records)
    await window.acquire(bytes)
    const lease = await reserveWrite(memory, bytes, signal)
    const writing = Promise.try(write, batch).finally(() => lease.release())
    acknowledge(writing, batch, bytes).catch(fail)
  }
  await window.whenDrained()
  return undefined
}

function validateFrame(
  writer: Result<Write>,
  batch: ProduceBatch | undefined,
): KafkaError | undefined {
  if (isError(writer)) return writer
  return batch && validateBatch(batch)
}

function validateBatch({ topic, records, baseSequence }: ProduceBatch): KafkaError | undefined {
  if (topic === '') return invalidField('batch.topic', 'batch.topic is required')
  if (baseSequence < 0)
    return invalidField(
      'batch.base_sequence',
      `batch.base_sequence must be >= 0, got ${baseSequence}`,
    )
  const invalid = validateRecords(records)
  return invalid === undefined ? undefined : invalidField('batch.records', invalid)
}

function createWriter(ports: WriterPorts, start = defaultStart): Result<Write> {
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
  const lastWrites = new Map<string, Promise<unknown>>()
  return (batch) => {
    const { baseSequence } = batch
    const key = formatPartition(batch)
    const records = withTimestamps(batch.records, clock.now())
    const written = (lastWrites.get(key) ?? Promise.resolve()).then(async () =>
      client.writeBatch(batch, {
        records: await buildBatch(records, { compression, ...identity, baseSequence }),
        acks,
      }),
    )
    const completion = written.then(
      () => {},
      () => {},
    )
    lastWrites.set(key, completion)
    void completion.then(() => lastWrites.get(key) === completion && lastWrites.delete(key))
    return written
  }
}

async function outcomeOf(writing: Promise<bigint>): Promise<Omit<ProducedBatch, 'id'>> {
  try {
    return { baseOffset: String(await writing) }
  } catch (error) {
    if (!NaruError.is(error)) throw error
    const { name: reason, message } = toKafkaError(error)
    const isOutcomeUnknown = error.outcome === 'unknown'
    return {
      baseOffset: '0',
      error: { reason, message, isRetriable: error.isRetriable, isOutcomeUnknown },
    }
  }
}
