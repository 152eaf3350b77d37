/**
 * The gRPC methods that write records: `Produce`, `ProduceStream` and `Transact`.
 *
 * A client may call any broker, whichever brokers lead the partitions. The handlers therefore do
 * not append to logs. They act as Kafka producers under the identity of the caller, and send each
 * batch to its leader. This file bounds the memory of the calls. The records of `Produce` and
 * `ProduceStream` then go on to topic-write.ts.
 */
import type { MemoryPool } from '@naru/base'
import type { MetadataImage } from '@naru/metadata'
import type { Caller } from '../calls/callers.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'
import { RecentKeys } from './idempotency.ts'
import { produce } from './produce.ts'
import { produceStream } from './produce-stream.ts'
import { producerCodecs } from './record-codecs.ts'
import { SharedProducers } from './shared-producers.ts'
import { type StreamLimits, StreamQuota } from './stream-quota.ts'
import type { WritePorts } from './topic-write.ts'
import { transact } from './transact.ts'
import { reserveWrite, writeBytesOf } from './write-memory.ts'

/** Bounds the unacknowledged bytes of produce streams. */
const writerBytes = { totalBytes: 256 << 20, maxBytes: 8 << 20 }
/**
 * A `Produce` call fails at once if its producer's buffer is full. If it waited, the writes to one
 * stalled partition would pile up and take the memory that other calls need.
 */
const unarySettings = { maxBlockMs: 0 }
/**
 * Batches stay below the default `max.message.bytes`. The producer needs no buffer limit, because a
 * stream already limits its unacknowledged requests to `windowBytes`.
 */
const streamSettings = { batchSize: 1_000_000, bufferMemory: Number.POSITIVE_INFINITY }

export function producerService(
  image: MetadataImage,
  ports: StreamLimits & Pick<WritePorts, 'clock' | 'clusterTime'> & { readonly memory: MemoryPool },
): Service<'naru.v1.ProducerService', typeof producerCodecs> {
  const { clock, clusterTime, memory } = ports
  const writers = new StreamQuota(ports, writerBytes)
  const recentKeys = new RecentKeys(clock)
  const producersByCaller = new WeakMap<Caller, SharedProducers>()
  const producersOf = (caller: Caller) => {
    const producers =
      producersByCaller.get(caller) ?? new SharedProducers(caller.writer, unarySettings)
    producersByCaller.set(caller, producers)
    return producers
  }
  const portsOf = ({ caller, signal }: CallContext): Omit<WritePorts, 'producers'> => {
    const client = caller.writer.withSignal(signal)
    return { client, principal: caller.context.principal, recentKeys, image, clock, clusterTime }
  }
  return {
    name: 'naru.v1.ProducerService',
    unary: {
      Produce: async (request, context) => {
        using _lease = await reserveWrite(memory, writeBytesOf(request.records), context)
        return await produce(request, {
          ...portsOf(context),
          producers: producersOf(context.caller),
        })
      },
    },
    duplex: {
      ProduceStream: (stream) =>
        writers.run(stream.caller, (windowBytes) => {
          const writePorts = portsOf(stream)
          const producers = new SharedProducers(writePorts.client, streamSettings)
          return produceStream(stream, { ...writePorts, producers, memory, windowBytes })
        }),
      Transact: async (stream) => {
        // A stream is authorized by its first message. Reading that first keeps an unauthorized
        // caller from taking one of the limited places for streams.
        const start = (await stream.frames.next()).value?.start
        return writers.run(stream.caller, () => transact(stream, start, { clock, memory }))
      },
    },
    codecs: producerCodecs,
  }
}
