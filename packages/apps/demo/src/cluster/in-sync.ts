/** Waits for the state in which a cluster can lose a broker. */

import type { Client } from '@naru/client'
import { NotYet, type ReportProgress, waitFor } from '../wait.ts'

/** Waits until the brokers serve requests, and every replica in the cluster is in sync. */
export async function waitUntilInSync(client: Client, nodeIds: readonly number[]): Promise<void> {
  await waitFor('all brokers to be in sync', async (reportProgress) => {
    await checkInSync(client, nodeIds, reportProgress)
    return true
  })
}

/** @throws NotYet unless the condition of `waitUntilInSync` holds. */
export async function checkInSync(
  { admin }: Client,
  nodeIds: readonly number[],
  reportProgress: ReportProgress,
): Promise<void> {
  const cluster = await admin.cluster.describe()
  // A broker that has just been killed is not fenced yet.
  const unreachable = await admin.cluster.unreachableBrokers(cluster)
  const isUnfenced = (id: number) => cluster.brokers.some((it) => it.nodeId === id && !it.isFenced)
  const down = nodeIds.filter((nodeId) => unreachable.includes(nodeId) || !isUnfenced(nodeId))
  if (down.length > 0) throw new NotYet(`broker ${down.join(', ')} is down`)
  const lagging = (await admin.partitions.list()).filter((it) => it.isr.length < it.replicas.length)
  reportProgress(-lagging.length)
  const [first] = lagging
  if (first !== undefined) throw new NotYet(`${first.topic}-${first.partition} is under-replicated`)
}

/** Resolves with the leader of partition 0. */
export function waitForLeader({ admin }: Client, topic: string): Promise<number> {
  return waitFor(`a leader of ${topic}`, async () => {
    const leader = (await admin.describeTopic(topic)).partitions[0]?.leader ?? -1
    return leader >= 0 && leader
  })
}
