import { type OutgoingLeaderFrame, replicationCodecs } from '@naru/rpc/replication'
import { newBatch } from './batches.ts'
import type { Microbenchmark } from './microbenchmark.ts'

/** Encoding a batch on the leader and decoding it on the follower. */
export function replicationBenchmarks(): Microbenchmark[] {
  const { response: codec } = replicationCodecs
  const header = { id: 1, logStartOffset: 0n, highWatermark: 5_000_000_000n }
  const frame: OutgoingLeaderFrame = { batches: [{ ...header, records: [newBatch()] }] }
  const received = codec.encode(frame)
  return [
    {
      name: 'replication: encode a frame',
      run(batches) {
        for (let count = 0; count < batches; count++) codec.encode(frame)
      },
    },
    {
      name: 'replication: decode a frame',
      run(batches) {
        for (let count = 0; count < batches; count++) codec.decode(received)
      },
    },
  ]
}
