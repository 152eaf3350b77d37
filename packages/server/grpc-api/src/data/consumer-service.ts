import { type Clock, type MemoryPool, TimeSlicer } from '@naru/base'
import type { LocalMetadata } from '../calls/local-metadata.ts'
import type { Service } from '../calls/service.ts'
import { commitOffsets } from './commit-offsets.ts'
import { consume } from './consume.ts'
import { fetch } from './fetch.ts'
import { consumerCodecs } from './record-codecs.ts'
import { RefetchPacer } from './refetch-pacer.ts'
import { type StreamLimits, StreamQuota } from './stream-quota.ts'
import { tail } from './tail.ts'

/** Bounds the fetched bytes that stalled consumers can buffer, per source broker. */
const readerBytes = { totalBytes: 64 << 20, maxBytes: 2 << 20 }

export function consumerService(
  metadata: LocalMetadata,
  clock: Clock,
  memory: MemoryPool,
  limits: StreamLimits,
): Service<'naru.v1.ConsumerService', typeof consumerCodecs> {
  const { image, isCurrent } = metadata
  // The queues behind the send windows are outside of the pool, so they must shrink with it.
  const totalBytes = Math.min(readerBytes.totalBytes, memory.capacityBytes / 2)
  const readers = new StreamQuota(limits, { ...readerBytes, totalBytes })
  const pacer = new RefetchPacer(clock)
  const slicer = new TimeSlicer(clock)
  return {
    name: 'naru.v1.ConsumerService',
    unary: {
      Fetch: (request, context) => fetch(request, context, { image, slicer }),
      CommitOffsets: (request, { caller, signal }) =>
        commitOffsets(caller.client.withSignal(signal), request),
    },
    streams: {
      Tail: (request, { caller, signal, budget }) =>
        readers.runStream(caller, (fetchMaxBytes) =>
          tail({ client: caller.client, clock, slicer }, request, {
            signal,
            fetchMaxBytes,
            budget,
            syncMetadata: isCurrent,
          }),
        ),
    },
    duplex: {
      Consume: async (stream) => {
        // The first message carries what the pipeline authorizes.
        const start = (await stream.frames.next()).value?.start
        return readers.run(stream.caller, (fetchMaxBytes) =>
          consume(stream, start, { clock, slicer, metadata, pacer, fetchMaxBytes }),
        )
      },
    },
    codecs: consumerCodecs,
    // A slow consumer is not an error.
    allowsSlowClients: true,
  }
}
