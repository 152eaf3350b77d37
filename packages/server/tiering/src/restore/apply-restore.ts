/**
 * Changes the cluster's metadata as the report of a restore says (see cluster-restorer.ts). Deletes
 * the topics that the store replaces or has deleted, restores the settings and the topics, and lets
 * replicas lead again. A replaced topic keeps its id, so it is created only after every broker has
 * deleted its old logs.
 */
import { mapConcurrently } from '@naru/async'
import { sleep } from '@naru/base'
import {
  addSettings,
  backUpMetadata,
  type Command,
  type MetadataBackup,
  replaceSettings,
  wasEmpty,
} from '@naru/metadata'
import { isError, type KafkaError, transactionStateTopic } from '@naru/model'
import type { RestorePorts } from '../ports.ts'
import type { RestoreReport } from './restore-report.ts'

const maxConcurrentCommands = 16
/** Each deleted log may carry its topic's configs, and a metadata log entry has a size limit. */
const deletedLogsPerCommand = 100
const pollIntervalMs = 100
/** After this long, the controller's rejection names the broker that has not deleted its logs. */
const deletionTimeoutMs = 30_000

interface Restore {
  readonly historyId: bigint
  readonly report: RestoreReport
  readonly backup: MetadataBackup
}

export async function applyRestore(
  ports: RestorePorts,
  restore: Restore,
): Promise<KafkaError | undefined> {
  const { metadata, clock, signal } = ports
  const { historyId, report } = restore
  const { image } = metadata
  const restored = new Map(report.topics.map((topic) => [topic.topicId, topic]))
  const topicIds = [...image.topics.values()].flatMap(({ topicId, name }) => {
    const topic = restored.get(topicId)
    const isDeleted = topic === undefined && name !== transactionStateTopic && !report.keepsMetadata
    return isDeleted || topic?.isReplaced ? topicId : []
  })
  const error = await submitAll(ports, [{ type: 'clearTopics', historyId, topicIds }])
  if (error !== undefined) return error
  const deadlineMs = clock.monotonic() + deletionTimeoutMs
  const isDeleting = () => image.deletedTopics.keys().some((topicId) => restored.has(topicId))
  while (isDeleting() && clock.monotonic() < deadlineMs && !signal.aborted)
    await sleep(clock, pollIntervalMs, signal)
  return (
    (await submitAll(ports, settingCommands(ports, restore))) ??
    (await submitAll(ports, topicCommands(restore), maxConcurrentCommands)) ??
    (await submitAll(ports, [{ type: 'finishRestore', historyId }]))
  )
}

function settingCommands(ports: RestorePorts, { historyId, report, backup }: Restore): Command[] {
  const { image } = ports.metadata
  const { deletedRemoteLogs: logs, deletedTopicIds } = backup
  const none = { settings: [], deletedRemoteLogs: [], deletedTopicIds: [] }
  const command = { type: 'restoreSettings', historyId, ...none } as const
  const deletions: Command[] = [{ ...command, deletedTopicIds }]
  for (let from = 0; from < logs.length; from += deletedLogsPerCommand)
    deletions.push({
      ...command,
      deletedRemoteLogs: logs.slice(from, from + deletedLogsPerCommand),
    })
  if (report.keepsMetadata) return deletions
  const current = backUpMetadata(image, ports.topicDefault)
  const batches = (wasEmpty(image) ? addSettings : replaceSettings)(current, backup)
  return [...batches.map((batch) => ({ ...command, settings: [batch] })), ...deletions]
}

function topicCommands({ historyId, report, backup }: Restore): Command[] {
  const { topicDefaults } = backup
  const byId = new Map(backup.topics.map((topic) => [topic.topicId, topic]))
  return report.topics.flatMap(({ topicId, source, replicationFactor, partitions }) => {
    const backedUp = byId.get(topicId)
    // Another run has completed the restore, and the topic has been deleted since.
    if (backedUp === undefined) return []
    const loading = partitions.flatMap(({ isKept }, i) => (isKept || source === 'none' ? [] : i))
    if (report.keepsMetadata && loading.length === 0) return []
    const topic = { ...backedUp, replicationFactor, partitions: partitions.length }
    return { type: 'restoreTopic', historyId, topic, topicDefaults, loading }
  })
}

/** Stops at the first rejection. */
async function submitAll(
  { metadata }: RestorePorts,
  commands: readonly Command[],
  concurrency = 1,
) {
  let error: KafkaError | undefined
  await mapConcurrently(commands, concurrency, async (command) => {
    const response = error ?? (await metadata.submit(command))
    if (isError(response)) error ??= response
  })
  return error
}
