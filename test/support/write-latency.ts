/** Measures the latency of small produce requests, sent every 10 ms during another workload. */
import { apis } from '@naru/protocol'
import { batch, produce } from './requests.ts'
import { WireClient } from './wire-client.ts'

const probeIntervalMs = 10
const recordBytes = 1_024

export async function writeTo(client: WireClient, topic: string, records: Buffer): Promise<void> {
  const response = await client.request(apis.produce, 9, produce([{ topic, records }]))
  const code =
    typeof response === 'string'
      ? response
      : response.responses[0]?.partitionResponses[0]?.errorCode
  if (code !== 0) throw new Error(`Produce to ${topic} failed: ${code}`)
}

/** Samples the latency in milliseconds of 1 KB writes with acks=all until `end` settles. */
export async function writeLatencies(
  bootstrap: string,
  topic: string,
  end: Promise<unknown>,
): Promise<number[]> {
  await using client = new WireClient(bootstrap)
  const latencies: number[] = []
  let isDone = false
  const stop = () => {
    isDone = true
  }
  void end.then(stop, stop)
  const records = batch(['x'.repeat(recordBytes)])
  while (!isDone) {
    const sentMs = performance.now()
    await writeTo(client, topic, records)
    latencies.push(performance.now() - sentMs)
    await sleep(Math.max(0, probeIntervalMs - (performance.now() - sentMs)))
  }
  await end
  return latencies
}

export function printLatencies(label: string, latencies: readonly number[]): void {
  const sorted = latencies.toSorted((a, b) => a - b)
  const percentile = (quantile: number) =>
    (sorted[Math.floor(quantile * sorted.length)] ?? Number.NaN).toFixed(2)
  const stats = `p50 ${percentile(0.5)} ms, p99 ${percentile(0.99)} ms, max ${sorted.at(-1)?.toFixed(2)} ms`
  console.log(`write of 1 KB with acks=all, ${label}: ${sorted.length} samples, ${stats}`)
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
