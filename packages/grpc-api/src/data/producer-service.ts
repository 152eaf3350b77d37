import type { Clock, MemoryPool } from '@naru/base'
import type { Client } from '@naru/client'
import type { Conversation } from '../calls/duplex-call.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'
import { type ProduceRequest, produce } from './produce.ts'
import { type ProduceFrame, produceStream } from './produce-stream.ts'
import { producerCodecs } from './record-codecs.ts'
import { SharedProducers } from './shared-producers.ts'
import { StreamShares } from './stream-shares.ts'
import { reserveWrite, writeBytesOf } from './write-memory.ts'

/** What streams of batches may have sent without an answer. */
const writerBytes = { totalBytes: 256 << 20, bytesMax: 8 << 20 }

export function producerService(
  client: Client,
  clock: Clock,
  memory: MemoryPool,
  streamsMax: number,
): Service {
  const writers = new StreamShares({ streamsMax, ...writerBytes })
  const producers = new SharedProducers(client)
  return {
    name: 'naru.v1.ProducerService',
    file: 'naru/v1/producer.proto',
    unary: {
      Produce: async (request: ProduceRequest, { signal }: CallContext) => {
        using _lease = await reserveWrite(memory, writeBytesOf(request.records), signal)
        return await produce(request, { client: client.until(signal), producers, clock })
      },
      InitProducer: async (_: object, { signal }: CallContext) => {
        const { producerId, producerEpoch } = await client.until(signal).newProducer()
        return { producerId: String(producerId), producerEpoch }
      },
    },
    duplex: {
      ProduceStream: (conversation: Conversation<ProduceFrame, object>) =>
        writers.during((windowBytes) =>
          produceStream(client, clock, memory, windowBytes)(conversation),
        ),
    },
    codecs: producerCodecs,
  }
}
