import type { Clock, MemoryPool } from '@naru/base'
import type { Client } from '@naru/client'
import type { BidiStream } from '../calls/duplex-call.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'
import { type ProduceRequest, produce } from './produce.ts'
import { type ProduceFrame, produceStream } from './produce-stream.ts'
import { producerCodecs } from './record-codecs.ts'
import { SharedProducers } from './shared-producers.ts'
import { StreamQuota } from './stream-quota.ts'
import { reserveWrite, writeBytesOf } from './write-memory.ts'

/** Bounds the unacknowledged bytes of produce streams. */
const writerBytes = { totalBytes: 256 << 20, maxBytes: 8 << 20 }

export function producerService(
  client: Client,
  clock: Clock,
  memory: MemoryPool,
  maxStreams: number,
): Service {
  const writers = new StreamQuota({ maxStreams, ...writerBytes })
  const producers = new SharedProducers(client)
  return {
    name: 'naru.v1.ProducerService',
    file: 'naru/v1/producer.proto',
    unary: {
      Produce: async (request: ProduceRequest, { signal }: CallContext) => {
        using _lease = await reserveWrite(memory, writeBytesOf(request.records), signal)
        return await produce(request, { client: client.withSignal(signal), producers, clock })
      },
      InitProducer: async (_: object, { signal }: CallContext) => {
        const { producerId, producerEpoch } = await client.withSignal(signal).initProducerId()
        return { producerId: String(producerId), producerEpoch }
      },
    },
    duplex: {
      ProduceStream: (stream: BidiStream<ProduceFrame, object>) =>
        writers.run((windowBytes) => produceStream(client, clock, memory, windowBytes)(stream)),
    },
    codecs: producerCodecs,
  }
}
