/** State outlives the offsets of its group, which can expire or be deleted. */
import { type Client, formatPartition, type TopicPartition } from '@naru/client'
import { TopologyError } from '../errors.ts'
import type { StreamsConfig } from './config.ts'
import type { Deployment } from './deployment.ts'
import type { TaskConsumer } from './task-consumer.ts'

/**
 * Keeps an application from applying its input to its state a second time. Only a transaction ties
 * state to offsets: without one, a crash before the first commit leaves state without offsets too.
 *
 * @throws TopologyError if an exactly-once application has committed state, but no offsets.
 */
export async function checkOffsetsNotLost(
  client: Client,
  group: Pick<TaskConsumer, 'committed'>,
  { plan, tasks, recreatedInputs }: Deployment,
  { applicationId, processingGuarantee }: StreamsConfig,
): Promise<void> {
  if (processingGuarantee !== 'exactly_once') return
  const changelogs = plan.subtopologies
    .flatMap(({ stores }) => stores)
    .flatMap(({ topic, changelogConfig }) => (changelogConfig === undefined ? [] : topic))
  // The offsets of a deleted topic go with its records.
  if (changelogs.length === 0 || plan.inputTopics.every((it) => recreatedInputs.has(it))) return
  const offsets = await client.admin.groups.offsets(applicationId, { requireStable: false })
  if (offsets.length > 0) return
  const written = await findCommittedRecord(client, changelogs)
  if (written === undefined) return
  // Another instance may have made the first commit meanwhile.
  for (const input of tasks.flatMap(({ inputs }) => inputs))
    if ((await group.committed([input])).length > 0) return
  throw new TopologyError(
    `The offsets of group ${applicationId} have expired or were deleted, but ${formatPartition(written)} holds its state. To reprocess, run \`naru streams reset ${applicationId}\`. To keep the state, set the offsets of its input and repartition topics with \`naru group seek\``,
  )
}

async function findCommittedRecord(
  client: Client,
  topics: readonly string[],
): Promise<TopicPartition | undefined> {
  for (const topic of topics) {
    const ends = await client.offsets(topic, 'latest', undefined, 'read_committed')
    for (const [partition, end] of ends) {
      if (end === 0n) continue
      const source = { topic, partition }
      await using consumer = client.partitionConsumer({
        // Any remaining record will do.
        onGap() {},
        tracing: false,
      })
      await consumer.assign([{ ...source, offset: 'earliest' }])
      while (consumer.position(source) < end)
        if ((await consumer.poll()).some(({ records }) => records.length > 0)) return source
    }
  }
  return undefined
}
