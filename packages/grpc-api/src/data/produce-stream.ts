/** `ProduceStream`: batches as they come, each answered when it is written. */

import type { Clock, MemoryPool } from '@naru/base'
import {
  buildBatch,
  type Client,
  type NamedPartition,
  NaruError,
  type ProducerIdentity,
  partitionText,
} from '@naru/client'
import { isKeyed } from '@naru/partition'
import { refusalOf } from '../calls/client-error.ts'
import type { Conversation, DuplexHandler } from '../calls/duplex-call.ts'
import { invalidField, Refused } from '../calls/refused.ts'
import { ByteWindow } from './byte-window.ts'
import type { GivenRecord } from './record-kind.ts'
import { timed, wrongRecords } from './record-message.ts'
import { reserveWrite, writeBytesOf } from './write-memory.ts'
import { type WriteMessage, type WriteOptions, writeOptionsFrom } from './write-options.ts'

export interface StartMessage extends WriteMessage {
  readonly producerId: bigint | undefined
  readonly producerEpoch: number
}

export interface BatchMessage extends NamedPartition {
  readonly id: bigint
  readonly records: readonly GivenRecord[]
  readonly baseSequence: number
}

export interface ProduceFrame {
  readonly start: StartMessage | undefined
  readonly batch: BatchMessage | undefined
}

/** Resolves with the offset of the first record. */
type Write = (batch: BatchMessage) => Promise<bigint>

/** Of what goes to a partition together: as much as topics take as a rule. */
const batchBytes = 1_000_000
/** In a batch it has two bytes. */
const epochMax = 32_767
const starting: StartMessage = {
  ...{ acks: 0, compression: 0 },
  ...{ producerId: undefined, producerEpoch: -1 },
}

/** `windowBytes` may be without an answer. */
export function produceStream(
  client: Client,
  clock: Clock,
  memory: MemoryPool,
  windowBytes: number,
): DuplexHandler<ProduceFrame, object> {
  return (conversation) => {
    const broken = Promise.withResolvers<never>()
    const ports = { client, clock, memory, windowBytes, fail: broken.reject }
    return Promise.race([writeAll(conversation, ports), broken.promise])
  }
}

interface WriterPorts {
  readonly client: Client
  readonly clock: Clock
}

interface WritePorts extends WriterPorts {
  readonly memory: MemoryPool
  readonly windowBytes: number
  /** Ends the stream with what nobody has expected. */
  readonly fail: (bug: unknown) => void
}

async function writeAll(
  { frames, send, signal }: Conversation<ProduceFrame, object>,
  { client, clock, memory, windowBytes, fail }: WritePorts,
): Promise<Refused | undefined> {
  const window = new ByteWindow(windowBytes, signal)
  const answer = async (writing: Promise<bigint>, { id }: BatchMessage, bytes: number) => {
    await send({ produced: { id: String(id), ...(await outcomeOf(writing)) } })
    window.giveBack(bytes)
  }
  let write: Write | undefined
  await send({ started: { windowBytes: String(windowBytes) } })
  for await (const { start, batch } of frames) {
    const isLate = start !== undefined && write !== undefined
    const chosen = write ?? writerOf({ client: client.until(signal), clock }, start)
    const wrong = isLate
      ? invalidField('start', 'It comes first, or not at all')
      : wrongFrame(chosen, batch)
    if (wrong !== undefined) {
      // What came before it is answered.
      await window.whole()
      return wrong
    }
    write = chosen as Write
    if (batch === undefined) continue
    const bytes = writeBytesOf(batch.records)
    await window.take(bytes)
    const lease = await reserveWrite(memory, bytes, signal)
    const writing = Promise.try(write, batch).finally(() => lease.release())
    answer(writing, batch, bytes).catch(fail)
  }
  await window.whole()
  return undefined
}

function wrongFrame(chosen: Write | Refused, batch: BatchMessage | undefined): Refused | undefined {
  if (chosen instanceof Refused) return chosen
  return batch && wrongBatch(batch)
}

function wrongBatch({ topic, records, baseSequence }: BatchMessage): Refused | undefined {
  if (topic === '') return invalidField('batch.topic', 'The name of the topic is missing')
  if (baseSequence < 0) return invalidField('batch.base_sequence', 'A sequence is 0 or more')
  const wrong = wrongRecords(records)
  return wrong === undefined ? undefined : invalidField('batch.records', wrong)
}

function writerOf(ports: WriterPorts, start = starting): Write | Refused {
  const options = writeOptionsFrom(start)
  if (options instanceof Refused) return options
  const { producerId, producerEpoch } = start
  if (producerId === undefined) {
    // What waits is bounded by the window.
    const bufferBytes = Number.POSITIVE_INFINITY
    const producer = ports.client.producer({ ...options, batchBytes, bufferBytes })
    return (batch) => producer.sendTogether(batch, batch.records)
  }
  const identity = { producerId, producerEpoch }
  const isGiven = identity.producerId >= 0n && !isKeyed(identity.producerId)
  if (!isGiven) return invalidField('start.producer_id', 'InitProducer has not given that')
  if (producerEpoch < 0 || producerEpoch > epochMax) {
    return invalidField('start.producer_epoch', `An epoch is from 0 to ${epochMax}`)
  }
  return numberedWriter(ports, options, identity)
}

/** One batch of each partition at a time: a sequence that comes before the one that it follows would be refused. */
function numberedWriter(
  { client, clock }: WriterPorts,
  { compression, acks }: WriteOptions,
  identity: ProducerIdentity,
): Write {
  const last = new Map<string, Promise<unknown>>()
  return (batch) => {
    const { baseSequence } = batch
    const key = partitionText(batch)
    const records = timed(batch.records, clock.now())
    const written = (last.get(key) ?? Promise.resolve()).then(async () =>
      client.writeBatch(batch, {
        records: await buildBatch(records, { compression, ...identity, baseSequence }),
        acks,
      }),
    )
    const over = written.then(
      () => {},
      () => {},
    )
    last.set(key, over)
    void over.then(() => last.get(key) === over && last.delete(key))
    return written
  }
}

async function outcomeOf(writing: Promise<bigint>): Promise<object> {
  try {
    return { baseOffset: String(await writing) }
  } catch (error) {
    if (!NaruError.is(error)) throw error
    const { error: kafka, message } = refusalOf(error)
    const isOutcomeUnknown = error.outcome === 'unknown'
    const { name: reason } = kafka
    return { error: { reason, message, isRetriable: error.isRetriable, isOutcomeUnknown } }
  }
}
