/**
 * Runs topic-takeover.ts for every topic of a cluster restore, and builds the restore's report. The
 * topics that store the positions of groups come last, because those positions are moved back to
 * the restored ends of the others.
 */

import { mapConcurrently, Semaphore } from '@naru/async'
import type { ObjectStore } from '@naru/base'
import { topicsOfQueues } from '@naru/metadata'
import { backupsRoot, isLeftover, logsRoot, type Root } from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import { listDirectories, listPartitions } from '../listing.ts'
import { PartitionObjects } from '../partition-objects.ts'
import type { RestorePorts } from '../ports.ts'
import {
  foldSharedRecords,
  previewSharedRecords,
  type SharedRecords,
} from '../shared/shared-records.ts'
import { holdsPositions, indexEnds } from './clamp-positions.ts'
import { conflictOver } from './conflicts.ts'
import { type Conflict, compareSettings, type RestoreReport } from './restore-report.ts'
import { type TakeoverPlan, TopicTakeover } from './topic-takeover.ts'

const maxConcurrentTopics = 4
const maxConcurrentSegments = 4

/** Resolves with the report, and with the highest leader epoch that the store has seen. */
export async function takeOver(
  ports: RestorePorts,
  plan: TakeoverPlan,
): Promise<{ report: RestoreReport; leaderEpoch: number }> {
  const { backup, timestampMs, isFromDisks } = plan.stored
  const shared = await (plan.writer ? foldSharedRecords(ports) : previewSharedRecords(ports))
  const segmentSlots = new Semaphore(maxConcurrentSegments)
  const queueTopics = topicsOfQueues(backup)
  const common = { ...plan, shared, segmentSlots, queueTopics, ends: undefined }
  const takeovers = backup.topics
    .filter(({ name }) => !holdsPositions(name))
    .map((topic) => new TopicTakeover(ports, common, topic))
  const topics = await mapConcurrently(takeovers, maxConcurrentTopics, (it) => it.run())
  const ends = indexEnds(topics)
  for (const topic of backup.topics.filter(({ name }) => holdsPositions(name))) {
    const takeover = new TopicTakeover(ports, { ...common, ends }, topic)
    takeovers.push(takeover)
    topics.push(await takeover.run())
  }
  const logIds = [...backup.topics, ...backup.deletedRemoteLogs].map((it) => it.remoteLogId)
  const topicIds = [...topics.map(({ topicId }) => topicId), ...backup.deletedTopicIds]
  const unknownLogs = await findUnknown(ports.store, common, { root: logsRoot, known: logIds })
  const unknownBackups = await findUnknown(ports.store, common, {
    root: backupsRoot,
    known: topicIds,
  })
  const report = {
    previousClusterId: backup.clusterId,
    metadataTimestampMs: timestampMs,
    topics,
    unknownRemoteLogIds: unknownLogs.ids,
    unknownBackupIds: unknownBackups.ids,
    conflicts: [...takeovers, unknownLogs, unknownBackups].flatMap(({ conflicts }) => conflicts),
    keepsMetadata: isFromDisks,
    ...compareSettings(backup, ports),
  }
  const leaderEpoch = [...takeovers, shared, backup].reduce((a, b) => Math.max(a, b.leaderEpoch), 0)
  return { report, leaderEpoch }
}

/**
 * Finds the logs in the store that the metadata does not know. They are neither restored nor
 * deleted. One that is newer than the metadata is reported as lost by either choice. The others are
 * leftovers, which an earlier restore has already given up.
 */
async function findUnknown(
  store: ObjectStore,
  { stored, choice, shared }: TakeoverPlan & { shared: SharedRecords },
  { root, known }: { root: Root; known: readonly (string | null)[] },
): Promise<{ ids: string[]; conflicts: Conflict[] }> {
  const ids = [...new Set(await listDirectories(store, root)).difference(new Set(known))]
  const owner = { ownerEpoch: stored.authorEpoch, hadManifest: false }
  const conflicts: Conflict[] = []
  for (const id of choice === 'disks' ? [] : ids) {
    for (const partition of await listPartitions(store, id, root)) {
      const objects = new PartitionObjects(store, id, partition, root)
      const found = await objects.readManifest().catch(ignoreCorrupt)
      const manifest = found && shared.complete(objects, found.manifest)
      if (!manifest?.extents.length || manifest.isDeleted || isLeftover(manifest, owner)) continue
      const description = `the records in ${root}${id}, whose topic no metadata has`
      conflicts.push(conflictOver('disks', '', description), conflictOver('store', '', description))
      break
    }
  }
  return { ids, conflicts }
}

function ignoreCorrupt(error: unknown): undefined {
  if (error instanceof RemoteLogError && error.code === 'CORRUPT') return undefined
  throw error
}
