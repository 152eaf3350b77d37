/** Reads the positions that a sink keeps in its target system, which override the group's. */
import type { TopicPartition } from '@naru/client'
import type { PartitionOffset } from '@naru/connect-api'
import type { SinkPlan } from '../config/planner.ts'
import type { WorkerContext } from '../config/worker-keys.ts'
import type { StoredConnector } from '../storage/config-state.ts'
import { Connections } from '../verify/connections.ts'

/** Opens the partitions in a task that gets no records. The connector must be stopped. */
export async function readStoredOffsets(
  context: WorkerContext,
  connector: { readonly stored: StoredConnector; readonly plan: SinkPlan },
  partitions: readonly TopicPartition[],
  signal: AbortSignal,
): Promise<readonly PartitionOffset[]> {
  const findTopic = (topic: string) => context.client.admin.findTopic(topic)
  const existing: TopicPartition[] = []
  for (const [topic, group] of Map.groupBy(partitions, (it) => it.topic)) {
    const count = (await findTopic(topic))?.partitions.length ?? 0
    existing.push(...group.filter(({ partition }) => partition < count))
  }
  if (existing.length === 0) return []
  await using connections = new Connections({ context, signal }, connector, async (base) => {
    const task = await connector.plan.connector.start({
      ...base,
      reportError: (_, error) => Promise.reject(error),
      reportDropped() {},
      afterBacklog() {},
      topicId: async (topic) => (await findTopic(topic))?.topicId,
      partitionCount: async (topic) => (await findTopic(topic))?.partitions.length ?? 0,
      // The operator may be altering the offsets precisely because a restore fails this check.
      checkOffset: async ({ history = 0 }) => history,
    })
    return (await task.open?.(existing)) ?? []
  })
  return await connections.tables
}
