/** Measures how long a killed broker stalls the writes to a sample of many partitions. */
import { setTimeout as sleep } from 'node:timers/promises'
import { mapConcurrently } from '@naru/async'
import { Failure } from '@naru/cli-kit'
import type { Client } from '@naru/client'
import type { LocalCluster } from '@naru/launcher'

export interface Sample {
  readonly topic: string
  readonly partition: number
}

export interface Kill {
  readonly sample: readonly Sample[]
  /** Whether the victim is the active controller. */
  readonly isController: boolean
  /** Called as soon as the signal has been sent. */
  readonly onKill?: () => void
}

/** Creating or recovering 10,000 partitions takes minutes on a slow disk. */
export const recoveryTimeoutMs = 300_000
const concurrentCreations = 16
/** Lets the work that the last restart caused come to an end. */
const settleMs = 2_000
const pollIntervalMs = 500
const maxSampledTopics = 10
/** Writes before a kill, which open the connections and the logs. */
const warmUpWrites = 20

export function topicNames(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `topic-${index}`)
}

/** By default, each of three brokers has a replica of every partition, so a kill stalls all. */
export async function createTopics(
  { admin }: Client,
  topics: readonly string[],
  partitions: number,
  replicas = 3,
): Promise<void> {
  await mapConcurrently(topics, concurrentCreations, (topic) =>
    admin.createTopic(topic, { partitions, replicas }),
  )
}

/** Picks about `count` partitions, spread evenly over up to ten topics that are spread evenly. */
export function sampleOf(topics: readonly string[], partitions: number, count: number): Sample[] {
  const indexes = spread(topics.length, Math.min(maxSampledTopics, count))
  return indexes.flatMap((index) =>
    spread(partitions, Math.ceil(count / indexes.length)).map((partition) => ({
      topic: topics[index] as string,
      partition,
    })),
  )
}

/** Up to `count` indexes below `total` at even distances, including the last, which fares worst. */
function spread(total: number, count: number): number[] {
  const length = Math.min(count, total)
  const step = (total - 1) / Math.max(1, length - 1)
  return Array.from({ length }, (_, index) => total - 1 - Math.round(index * step))
}

/** Restarts the killed brokers, and waits until the cluster is as it was before. */
export async function recover(client: Client, control: LocalCluster): Promise<void> {
  await Promise.all(control.exited.map((nodeId) => control.restart(nodeId)))
  await restoreLeaders(client)
  await sleep(settleMs)
}

/** Waits for full ISRs, and moves the leaders back to where they were before any kill. */
export async function restoreLeaders({ admin }: Client): Promise<void> {
  const deadlineMs = performance.now() + recoveryTimeoutMs
  while (performance.now() < deadlineMs) {
    const partitions = (await admin.listTopics()).flatMap((topic) => topic.partitions)
    if (partitions.every(({ isr, replicas }) => isr.length === replicas.length)) {
      if (partitions.every(({ leader, replicas }) => leader === replicas[0])) return
      await admin.partitions.elect('preferred', null)
    }
    await sleep(pollIntervalMs)
  }
  throw new Failure('NO_RECOVERY', `The partitions have not recovered in ${recoveryTimeoutMs} ms`)
}

/**
 * Kills a broker, and writes one record to each sampled partition. Returns the milliseconds from
 * the kill to each acknowledgement.
 */
export async function killBroker(
  client: Client,
  control: LocalCluster,
  { sample, isController, onKill }: Kill,
): Promise<number[]> {
  const { leader } = await client.admin.cluster.quorum()
  const victim = isController ? leader : (leader % control.nodeIds.length) + 1
  await using producer = client.producer()
  const writeAll = () =>
    Promise.all(
      sample.map(async (target) => {
        await producer.send({ ...target, value: 'x' })
        return Date.now()
      }),
    )
  for (let count = 0; count < warmUpWrites; count++) await writeAll()
  const [killedAtMs, acknowledgedAtMs] = await Promise.all([
    control.kill(victim),
    writeAll(),
    onKill?.(),
  ])
  return acknowledgedAtMs.map((atMs) => atMs - killedAtMs)
}
