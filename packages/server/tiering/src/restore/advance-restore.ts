import { isRestoring, loadingPartitions } from '@naru/metadata'
import type { Partitions } from '@naru/replicas'
import { toTieringError } from '../errors.ts'
import type { ClusterPorts } from '../ports.ts'

/** A broker's periodic part in a restore, which thus completes even if its caller has gone. */
export async function advanceRestore(
  ports: ClusterPorts,
  partitions: Pick<Partitions, 'all'>,
): Promise<void> {
  const { metadata } = ports
  const { image } = metadata
  if (!isRestoring(image)) return
  openSoleReplicas(ports, partitions)
  if (image.restore?.phase === 'loading' && loadingPartitions(image).length === 0)
    await metadata.submit({ type: 'finishRestore' })
}

/** A sole replica is otherwise loaded on first use, and only its leader can end its recovery. */
function openSoleReplicas({ metadata }: ClusterPorts, replicas: Pick<Partitions, 'all'>): void {
  for (const replica of replicas.all()) {
    const state = metadata.image.topicsById.get(replica.topicId)?.partitions[replica.partition]
    const isDue = state?.isRecovering && state.replicas.length === 1 && !replica.isLoaded
    if (isDue) void replica.open().catch(toTieringError)
  }
}
