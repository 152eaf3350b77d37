import type { Clock } from '@naru/base'
import type { Client } from '@naru/client'
import type { MetadataImage } from '@naru/metadata'
import type { BidiStream } from '../calls/duplex-call.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'
import { type CommitOffsetsRequest, commitOffsets } from './commit-offsets.ts'
import { consume, type MemberFrame } from './consume.ts'
import { type FetchRequest, fetch } from './fetch.ts'
import { consumerCodecs } from './record-codecs.ts'
import { StreamQuota } from './stream-quota.ts'
import { type TailRequest, tail } from './tail.ts'

/** Bounds the fetched bytes that stalled consumers can buffer, per source broker. */
const readerBytes = { totalBytes: 64 << 20, maxBytes: 2 << 20 }

export function consumerService(
  client: Client,
  image: MetadataImage,
  clock: Clock,
  maxStreams: number,
): Service {
  const readers = new StreamQuota({ maxStreams, ...readerBytes })
  return {
    name: 'naru.v1.ConsumerService',
    file: 'naru/v1/consumer.proto',
    unary: {
      Fetch: (request: FetchRequest, { signal, budget }: CallContext) =>
        fetch(client.withSignal(signal), image, request, budget),
      CommitOffsets: (request: CommitOffsetsRequest, { signal }: CallContext) =>
        commitOffsets(client.withSignal(signal), request),
    },
    streams: {
      Tail: (request: TailRequest, { signal, budget }: CallContext) =>
        readers.runStream((fetchMaxBytes) =>
          tail({ client: client.withSignal(signal), image }, request, {
            signal,
            fetchMaxBytes,
            budget,
          }),
        ),
    },
    duplex: {
      Consume: (stream: BidiStream<MemberFrame, object>) =>
        readers.run((fetchBytes) => consume(client, clock, fetchBytes)(stream)),
    },
    codecs: consumerCodecs,
    // A slow consumer is not an error.
    allowsSlowClients: true,
  }
}
