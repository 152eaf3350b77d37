import type { BenchContext } from './bench-context.ts'
import { FetchWorker } from './fetch-worker.ts'
import type { Load } from './load.ts'

/** Adds workers that repeatedly fetch the topic from start to end. */
export async function addConsumers(
  load: Load,
  { topic, leaders }: BenchContext,
  starts: ReadonlyMap<number, bigint>,
  timeoutMs: number,
): Promise<void> {
  for (const { broker, partitions } of leaders) {
    load.add(
      new FetchWorker({
        connection: await load.connect(broker, timeoutMs),
        topic: topic.name,
        offsets: new Map(partitions.map((partition) => [partition, starts.get(partition) ?? 0n])),
        onRead({ partition, records, bytes, highWatermark }, nextOffset) {
          load.count(records, bytes)
          return nextOffset < highWatermark ? nextOffset : (starts.get(partition) ?? 0n)
        },
        onResponse: (latencyMs) => load.recordLatency(latencyMs),
        onFailure: load.fail,
      }),
    )
  }
}
