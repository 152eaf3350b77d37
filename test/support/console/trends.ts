/** A day in the life of the shop, in the format of the console's trend topic. */
import type { Client } from '@naru/client'
import { eventually } from '../eventually.ts'

export const trendTopic = '_naru-console-history'

const [minuteMs, hourMs] = [60_000, 3_600_000]
const shares = { orders: 10, payments: 5, 'page-views': 30 }
const recordBytes = 110

/** Writes the 24 hours before `endMs`, with an outage of the cluster and one of the console. */
export async function recordDay(client: Client, endMs: number): Promise<void> {
  await eventually('the trend topic', () => client.admin.findTopic(trendTopic))
  await using producer = client.producer({ allowAutoTopicCreation: false, lingerMs: 50 })
  const fineMs = endMs - hourMs - (endMs % 300_000)
  const sends: Promise<unknown>[] = []
  for (let atMs = fineMs - 23 * hourMs; atMs < endMs;) {
    const stepMs = atMs < fineMs ? 300_000 : 10_000
    const frame = frameAt(atMs, stepMs, (endMs - atMs) / minuteMs)
    const record = { topic: trendTopic, key: `${atMs}`, value: JSON.stringify(frame) }
    if (frame !== undefined) sends.push(producer.send(record))
    atMs += stepMs
  }
  await Promise.all(sends)
}

function frameAt(atMs: number, stepMs: number, minutesAgo: number) {
  const during = (from: number, minutes: number) =>
    minutesAgo < from && minutesAgo >= from - minutes
  if (during(1000, 50)) return undefined
  const hasQuorum = !during(420, 20)
  const isBrokerDown = during(445, 60) || during(38, 4)
  const noise = (seed: number) =>
    1 + 0.06 * Math.sin(minutesAgo * seed * 7.3) * Math.cos(minutesAgo)
  const load =
    (1.3 + 0.9 * Math.sin((minutesAgo / 1440) * 2 * Math.PI - 0.35)) * (during(210, 25) ? 1.7 : 1)
  const row = (name: string, rate: number, seed: number) => {
    const records = hasQuorum ? rate * load * noise(seed) : null
    return [name, records, records && records * recordBytes]
  }
  const leaders = isBrokerDown ? [24, 0, 21] : [17, 15, 13]
  const backlog = during(400, 90) ? (minutesAgo - 310) * 130 : 0
  const [health, summary] = !hasQuorum
    ? ['critical', 'The quorum is unavailable (no leader), so failed leaders cannot be replaced.']
    : isBrokerDown
      ? ['degraded', 'Broker 2 is down; 21 of 21 partitions are under-replicated.']
      : ['healthy', '']
  const samples = stepMs / 10_000
  return {
    version: 1,
    stepMs,
    atMs,
    samples,
    responses: samples,
    health,
    summary,
    isPartial: false,
    brokers: leaders.map((rate, index) => row(String(index + 1), rate, index + 1)),
    topics: Object.entries(shares).map(([name, rate], index) => row(name, rate, index + 1)),
    lags: hasQuorum ? [['orders billing', Math.round(backlog + 300 * load * noise(5))]] : [],
  }
}
