/** Takes backups of simulated machines, and restores all or part of them. */
import type { SeededRandom, SimulatedDisk } from '@naru/fakes'
import { decodeMetadataRecords } from '@naru/metadata'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import type { RaftDisk } from '../cluster/raft-disk.ts'
import type { CheckpointDisk } from './checkpoint-disk.ts'
import type { DataDisk } from './data-disk.ts'
import type { ReplicationCluster } from './replication-cluster.ts'

/** The state of one machine at one instant. */
export interface Backup {
  readonly node: ClusterNode
  /** The last committed metadata entry at the time. */
  readonly index: bigint
  /** Includes the metadata directory. */
  readonly volumes: ReadonlyMap<DataDisk, SimulatedDisk>
  readonly restoreRaftState: (target?: RaftDisk) => void
  readonly restoreCheckpoints: (target?: CheckpointDisk) => void
}

/** Backs up a machine, whether or not its broker runs. */
export function backUp(cluster: ReplicationCluster, node: ClusterNode): Backup {
  const disks = [cluster.metadataDiskOf(node), ...cluster.disksOf(node)]
  return {
    node,
    index: cluster.committedMetadata.lastIndex,
    volumes: new Map(disks.map((disk) => [disk, disk.backUp()])),
    restoreRaftState: node.disk.backUp(),
    restoreCheckpoints: cluster.checkpointsOf(node).backUp(),
  }
}

/** Kills a broker, and replaces some of its disks with their backups. */
export function restore(
  cluster: ReplicationCluster,
  { node, volumes, restoreRaftState, restoreCheckpoints }: Backup,
  { disks = [...volumes.keys()], isSnapshot }: { disks?: readonly DataDisk[]; isSnapshot: boolean },
): void {
  cluster.kill(node, { isPowerLost: false })
  for (const disk of disks) {
    disk.restore(volumes.get(disk) as SimulatedDisk, { isSnapshot })
    if (disk === cluster.metadataDiskOf(node)) {
      restoreRaftState()
      restoreCheckpoints()
    } else cluster.invariants.onDiskLost(node.id, disk)
  }
  cluster.restores++
}

/**
 * Backs up a broker, and later restores it during an outage of other brokers. One of these often
 * stops earlier, so that it and the restored broker are a majority without the latest writes.
 */
export function restoreStorage(cluster: ReplicationCluster, random: SeededRandom): void {
  const node = random.pick(cluster.nodes)
  // A broker that has never registered has nothing to back up.
  if (cluster.committedMetadata.image.storageStamps.get(node.id) === undefined) return
  const backup = backUp(cluster, node)
  const others = cluster.nodes.filter((other) => other !== node)
  const ageMs = random.pick([50, 500, 1_500, 2_500])
  const later = (delayMs: number, action: () => void) =>
    cluster.clock.setTimer(delayMs, () => {
      if (!cluster.isHealed) action()
    })
  if (random.chance(0.6))
    later(ageMs * 0.7, () => cluster.keepDown(random.pick(others), ageMs * 0.3))
  later(ageMs, () => {
    const { volumes } = backup
    const disks = random.chance(0.6) ? [...volumes.keys()] : [random.pick([...volumes.keys()])]
    if (!canRestore(cluster, node, disks)) return
    const isSnapshot = disks.every((disk) => isKnownToBeOutdated(cluster, backup, disk))
    restore(cluster, backup, { disks, isSnapshot: isSnapshot && random.chance(0.8) })
    for (const other of others)
      if (random.chance(0.7)) cluster.keepDown(other, random.pick([0, 0, 1_000, 3_000]))
  })
}

/** Whether every committed record and entry has another copy, and no other storage is faulty. */
function canRestore(
  cluster: ReplicationCluster,
  node: ClusterNode,
  disks: readonly DataDisk[],
): boolean {
  const { nodes, options, invariants, committedMetadata, dataOptions } = cluster
  if (dataOptions.hasUnflushed || invariants.hasUnreportedLoss) return false
  if (nodes.some(({ disk }) => disk.hasLostState)) return false
  const isSoleVoter = options.voters === 1 && node.id === 1
  if (isSoleVoter && disks.includes(cluster.metadataDiskOf(node))) return false
  const partitions = [...committedMetadata.image.topics.values()].flatMap((it) => it.partitions)
  return partitions.every(({ isr, elr }) => [...isr, ...elr].some((id) => id !== node.id))
}

/**
 * Whether every other node has stored a later stamp of `disk` than the backup has. Otherwise a
 * snapshot of the volume is indistinguishable from a crash.
 */
function isKnownToBeOutdated(
  cluster: ReplicationCluster,
  { node, index: from, volumes }: Backup,
  disk: DataDisk,
): boolean {
  const { committedMetadata, nodes } = cluster
  const isMetadata = disk === cluster.metadataDiskOf(node)
  const storageId = isMetadata ? node.disk.key : disk.id
  const path = `${disk.path}${isMetadata ? '/__cluster_metadata' : ''}/naru-generation`
  const stamp = BigInt(volumes.get(disk)?.file(path)?.cached.toString().split(' ')[0] ?? 0)
  for (let index = from + 1n; index <= committedMetadata.lastIndex; index++) {
    const entry = committedMetadata.at(index)?.entry
    if (entry?.kind !== 'data') continue
    const isLater = decodeMetadataRecords(entry.payload).some(
      (record) =>
        record.type === 'storageStamps' &&
        record.stamps.some((it) => it.storageId === storageId && it.stamp > stamp),
    )
    if (isLater) return nodes.every((it) => it === node || it.disk.contains(index, entry.term))
  }
  return false
}
