/**
 * Finds out which partitioner has written each input topic, before the tasks start. Tasks check
 * that every key is in the right partition (processor/key-placement.ts). But each sees only its own
 * partition, where a misplaced key can fit another partitioner by chance. A new application
 * therefore samples the first keys of all partitions. The result is a bit set of partitioners.
 */
import { copyBytes } from '@naru/base'
import type { Client, CommittedOffset, TopicView } from '@naru/client'
import {
  checkedTopicsOf,
  committedPartitioners,
  fittingPartitioners,
  sampleSize,
} from '../processor/key-placement.ts'
import type { TopologyPlan } from '../topology/plan.ts'
import type { StreamsConfig } from './config.ts'

const fetchLimits = { fetchMaxBytes: 1 << 20, fetchMaxWaitMs: 50 }
/** After about 10 s, a partition that is unavailable no longer keeps the others from starting. */
const maxEmptyPolls = 100

/** For each checked topic, the partitioners that explain its keys in all partitions. */
export async function findPartitioners(
  client: Client,
  inputClient: Client,
  plan: TopologyPlan,
  topics: ReadonlyMap<string, TopicView>,
  { applicationId, autoOffsetReset }: StreamsConfig,
): Promise<Map<string, number>> {
  const views = plan.subtopologies
    .flatMap(checkedTopicsOf)
    .flatMap((name) => topics.get(name) ?? [])
    .filter(({ partitions }) => partitions.length > 1)
  if (views.length === 0) return new Map()
  const offsets = await client.admin.groups.offsets(applicationId, { requireStable: false })
  const find = async (view: TopicView) => {
    const own = offsets.filter(({ topic }) => topic === view.name)
    const found =
      committedPartitioners(own) ??
      fittingPartitioners(
        await sample(inputClient, view, own, autoOffsetReset),
        view.partitions.length,
      )
    return [view.name, found] as const
  }
  return new Map(await Promise.all(views.map(find)))
}

/** The first records that the tasks are going to read. */
async function sample(
  client: Client,
  { name: topic }: TopicView,
  offsets: readonly CommittedOffset[],
  autoOffsetReset: StreamsConfig['autoOffsetReset'],
) {
  const [firsts, ends] = await Promise.all([
    client.offsets(topic, autoOffsetReset),
    client.offsets(topic, 'latest', undefined, 'read_committed'),
  ])
  const starts = [...ends].flatMap(([partition, end]) => {
    const offset = offsets.find((it) => it.partition === partition)?.offset ?? firsts.get(partition)
    return offset !== undefined && offset < end ? { topic, partition, offset } : []
  })
  const keys: { partition: number; key: Buffer | null }[] = []
  if (starts.length === 0) return keys
  await using consumer = client.partitionConsumer({
    ...fetchLimits,
    // The task that reads the partition reports the gap.
    onGap() {},
    tracing: false,
  })
  await consumer.assign(starts)
  const counts = new Map<number, number>()
  const isDone = (source: (typeof consumer.assignment)[number]) =>
    (counts.get(source.partition) ?? 0) >= sampleSize ||
    consumer.position(source) >= (ends.get(source.partition) ?? 0n)
  for (let emptyPolls = 0; consumer.assignment.length > 0 && emptyPolls < maxEmptyPolls; ) {
    const batches = await consumer.poll({ timeoutMs: 100 })
    emptyPolls = batches.length > 0 ? 0 : emptyPolls + 1
    for (const { partition, records } of batches) {
      const count = counts.get(partition) ?? 0
      // A copy, so that the sample does not keep whole fetches in memory.
      for (const { key } of records.slice(0, Math.max(0, sampleSize - count)))
        keys.push({ partition, key: key && copyBytes(key) })
      counts.set(partition, count + records.length)
    }
    consumer.unassign(consumer.assignment.filter(isDone))
  }
  return keys
}
