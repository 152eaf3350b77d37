import type { Clock } from '@naru/base'
import type { Client } from '@naru/client'
import type { MetadataImage } from '@naru/metadata'
import type { Conversation } from '../calls/duplex-call.ts'
import type { Service } from '../calls/service.ts'
import type { CallContext } from '../calls/unary-call.ts'
import { type CommitOffsetsRequest, commitOffsets } from './commit-offsets.ts'
import { consume, type MemberFrame } from './consume.ts'
import { type FetchRequest, fetch } from './fetch.ts'
import { consumerCodecs } from './record-codecs.ts'
import { StreamShares } from './stream-shares.ts'
import { type TailRequest, tail } from './tail.ts'

/** What readers that take nothing hold of each broker. */
const readerBytes = { totalBytes: 64 << 20, bytesMax: 2 << 20 }

export function consumerService(
  client: Client,
  image: MetadataImage,
  clock: Clock,
  streamsMax: number,
): Service {
  const readers = new StreamShares({ streamsMax, ...readerBytes })
  return {
    name: 'naru.v1.ConsumerService',
    file: 'naru/v1/consumer.proto',
    unary: {
      Fetch: (request: FetchRequest, { signal, budget }: CallContext) =>
        fetch(client.until(signal), image, request, budget),
      CommitOffsets: (request: CommitOffsetsRequest, { signal }: CallContext) =>
        commitOffsets(client.until(signal), request),
    },
    streams: {
      Tail: (request: TailRequest, { signal, budget }: CallContext) =>
        readers.each((fetchBytes) =>
          tail({ client: client.until(signal), image }, request, { signal, fetchBytes, budget }),
        ),
    },
    duplex: {
      Consume: (conversation: Conversation<MemberFrame, object>) =>
        readers.during((fetchBytes) => consume(client, clock, fetchBytes)(conversation)),
    },
    codecs: consumerCodecs,
    // Who reads slowly is a reader like any other.
    takesItsTime: true,
  }
}
