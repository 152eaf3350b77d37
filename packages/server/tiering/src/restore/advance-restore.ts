import { isRestoring, loadingPartitions } from '@naru/metadata'
import type { Partitions } from '@naru/replicas'
import { toTieringError } from '../errors.ts'
import type { ClusterPorts } from '../ports.ts'

const maxPartitionsPerRequest = 1_000

/** A broker's periodic part in a restore, which thus completes even if its caller has gone. */
export async function advanceRestore(
  ports: ClusterPorts,
  partitions: Pick<Partitions, 'all'>,
): Promise<void> {
  const { metadata } = ports
  const { image } = metadata
  if (!isRestoring(image)) return
  await confirmSoleReplicas(ports, partitions)
  if (image.restore?.phase === 'loading' && loadingPartitions(image).length === 0)
    await metadata.submit({ type: 'finishRestore' })
}

/** A leader ends its recovery when followers join, which never happens to a sole replica. */
async function confirmSoleReplicas(
  { metadata, nodeId }: ClusterPorts,
  replicas: Pick<Partitions, 'all'>,
): Promise<void> {
  const { brokerEpoch } = metadata.membership
  const partitions = []
  for (const replica of replicas.all()) {
    const state = metadata.image.topicsById.get(replica.topicId)?.partitions[replica.partition]
    if (!state?.isRecovering || state.replicas.length > 1) continue
    if (!replica.isLoaded) void replica.open().catch(toTieringError)
    if (replica.leader?.leaderEpoch !== state.leaderEpoch) continue
    const { topicId, partition, leaderEpoch, partitionEpoch } = state
    const isr = [{ nodeId, brokerEpoch: -1n }]
    const flags = { isRecovering: false, hasFlushed: false, bump: false }
    partitions.push({ topicId, partition, leaderEpoch, partitionEpoch, isr, ...flags })
    if (partitions.length === maxPartitionsPerRequest) break
  }
  if (partitions.length > 0 && brokerEpoch !== undefined)
    await metadata.submit({ type: 'alterPartition', nodeId, brokerEpoch, partitions })
}
