/**
 * Exercises rule T13, under which the objects of a deleted topic expire or are erased. Rule T13 is
 * in docs/internals/TIERED-STORAGE.md.
 */
import type { SeededRandom } from '@naru/fakes'
import { type Command, type MetadataImage, retainedLogs } from '@naru/metadata'
import { deleteDelayKey } from '@naru/model'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'

/** How long a run waits for an expiry. */
const maxWaitMs = 4_000

export function changeDeleteDelay(random: SeededRandom): Command {
  const value = String(random.pick([0, 300, 2_000, 86_400_000]))
  const changes = [{ name: deleteDelayKey, operation: 'set', value }] as const
  return { type: 'alterBrokerConfig', broker: '', changes, validateOnly: false }
}

/** Erases the topics that would outlast the run. The others must expire by themselves. */
export function eraseLongRetained(cluster: ReplicationCluster, random: SeededRandom): void {
  // A deadline is a wall-clock time, which the slowest broker may reach minutes late.
  const slowestNowMs = cluster.clock.now() - cluster.options.skewMs
  for (const { remoteLogId, retained } of retainedLogs(cluster.committedMetadata.image))
    if (retained.expiresAtMs > slowestNowMs + maxWaitMs)
      cluster.submit({ type: 'releaseRemoteLog', remoteLogId, isExpiry: false }, random)
}

export function retains({ deletedRemoteLogs }: MetadataImage, remoteLogId: string): boolean {
  return Boolean(deletedRemoteLogs.get(remoteLogId)?.retained)
}
