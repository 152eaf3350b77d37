import type { Clock, MemoryPool } from '@naru/base'
import type { Client } from '@naru/client'
import type { Service } from '../calls/service.ts'
import { produce } from './produce.ts'
import { produceStream } from './produce-stream.ts'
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
): Service<'naru.v1.ProducerService', typeof producerCodecs> {
  const writers = new StreamQuota({ maxStreams, ...writerBytes })
  const producers = new SharedProducers(client)
  return {
    name: 'naru.v1.ProducerService',
    unary: {
      Produce: async (request, { signal }) => {
        using _lease = await reserveWrite(memory, writeBytesOf(request.records), signal)
        return await produce(request, { client: client.withSignal(signal), producers, clock })
      },
      InitProducer: async (_, { signal }) => {
        const { producerId, producerEpoch } = await client.withSignal(signal).initProducerId()
        return { producerId: String(producerId), producerEpoch }
      },
    },
    duplex: {
      ProduceStream: (stream) =>
        writers.run((windowBytes) => produceStream(client, clock, memory, windowBytes)(stream)),
    },
    codecs: producerCodecs,
  }
}
