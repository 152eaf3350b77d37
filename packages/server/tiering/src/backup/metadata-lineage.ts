/** Rule B2: finds changes that the backup of the metadata has, and that the cluster has lost. */
import { backUpMetadata, type MetadataBackup, recordSourceOf } from '@naru/metadata'
import { RemoteLogError } from '../errors.ts'
import type { ClusterPorts } from '../ports.ts'
import { contentCodec, metadataKey, type StoredMetadata } from './stored-metadata.ts'

const maxNamedTopics = 10

export interface LineagePorts extends Pick<ClusterPorts, 'bucket' | 'topicDefault'> {
  readonly metadata: Pick<ClusterPorts['metadata'], 'image' | 'lastIndex' | 'isCurrent'>
}

/**
 * Whether the metadata log has the state in `stored`. A restored log soon reaches any index again,
 * but lacks the generations that were announced for the later backups.
 */
export function isInMetadataLog({ metadata }: LineagePorts, stored: StoredMetadata): boolean {
  const { backupGeneration } = metadata.image
  const isTracked = stored.generation >= 0n && backupGeneration >= 0n
  return isTracked ? stored.generation <= backupGeneration : stored.index <= metadata.lastIndex
}

/** Rejects with DIVERGED if changes are lost, and with FENCED if no controller can confirm that. */
export async function validateNothingLost(
  ports: LineagePorts,
  stored: StoredMetadata,
): Promise<void> {
  // This broker may merely lag behind the writer.
  if (!isInMetadataLog(ports, stored) && !(await ports.metadata.isCurrent()))
    throw fenced(`it has index ${stored.index}, and no controller responds`)
  const loss = findLostChanges(ports, stored) ?? findLostTopic(ports, stored.backup)
  if (loss === undefined) return
  throw new RemoteLogError(
    'DIVERGED',
    `The backup of the metadata has ${loss}, so it is kept for naru cluster restore, and no remote records expire. ${remedyOf(ports)}`,
  )
}

export function remedyOf({ bucket }: LineagePorts): string {
  return `To replace the backup with the current metadata, delete ${bucket.store.location}/${metadataKey}`
}

export function fenced(reason: string): RemoteLogError {
  return new RemoteLogError('FENCED', `Cannot replace the backup of the metadata: ${reason}`)
}

/** Needs no announcement, which a writer may have had to skip. */
function findLostTopic({ metadata }: LineagePorts, backup: MetadataBackup): string | undefined {
  const { topicsById, deletedIds } = metadata.image
  const lost = backup.topics
    .filter(({ topicId }) => !topicsById.has(topicId) && !deletedIds.has(topicId))
    .find((topic) => recordSourceOf(backup, topic) !== 'none')
  return lost && `topic ${lost.name}, which this cluster has lost`
}

function findLostChanges(ports: LineagePorts, stored: StoredMetadata): string | undefined {
  if (isInMetadataLog(ports, stored)) return undefined
  const { backup } = stored
  const current = backUpMetadata(ports.metadata.image, ports.topicDefault)
  // A restore of the disks raises these bounds, which loses nothing.
  const { nextProducerId, leaderEpoch } = current
  const hasHigherBounds =
    nextProducerId >= backup.nextProducerId && leaderEpoch >= backup.leaderEpoch
  const raised = contentCodec.encode({ ...backup, nextProducerId, leaderEpoch })
  if (hasHigherBounds && raised.equals(contentCodec.encode(current))) return undefined
  const names = differingTopics(backup, current).slice(0, maxNamedTopics).join(', ')
  return `changes that this cluster has lost${names && ` (topics that differ include ${names})`}`
}

function differingTopics(a: MetadataBackup, b: MetadataBackup): string[] {
  return [...Map.groupBy([...a.topics, ...b.topics], ({ name }) => name)]
    .filter(([, [first, second]]) => JSON.stringify(first) !== JSON.stringify(second))
    .map(([name]) => name)
}
