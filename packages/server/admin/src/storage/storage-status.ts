/** The state of tiered storage in the whole cluster, which any node gathers from the brokers. */
import { pluralize } from '@naru/base'
import { isHeld, type MetadataImage } from '@naru/metadata'
import type { NodeId, TopicId, TopicPartition } from '@naru/model'
import { array, int32, int64, nullableString, string, struct, uuid } from '@naru/protocol'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'
import type { RemoteLogStatus } from '@naru/tiering'

/** The most partitions or brokers that a problem names. */
const maxListed = 3

const heldProblem =
  'the cluster serves no records until it has taken its store over. If this persists, run naru cluster restore --dry-run'

const condition = { state: string, reason: string }

export const storageStatusOperation = defineOperation({
  name: 'storageStatus',
  /** An empty name selects all topics, and null none. */
  request: struct({ topic: nullableString }),
  response: struct({
    store: struct(condition),
    backups: struct(condition),
    deletions: struct(condition),
    partitions: array(
      struct({
        topicId: uuid,
        partition: int32,
        ...condition,
        localBytes: int64,
        remoteBytes: int64,
        logStartOffset: int64,
        localStartOffset: int64,
        uploadedEndOffset: int64,
        logEndOffset: int64,
        lagBytes: int64,
        lagMs: int64,
      }),
    ),
  }),
  timeoutMs: 4_000,
})

/** A `RemoteLogState`, or `unknown`. A later version may report further states. */
interface Condition {
  readonly state: string
  readonly reason: string
}

export interface PartitionStorage
  extends TopicPartition,
    Condition,
    Partial<Omit<RemoteLogStatus, keyof Condition>> {
  /** -1 if there is none. */
  readonly leader: NodeId
}

export interface StorageStatus {
  /** Every selected tiered partition, sorted. It has no numbers if its leader has not responded. */
  readonly partitions: readonly PartitionStorage[]
  /** One sentence for each kind of failure. Empty if tiered storage is healthy. */
  readonly problems: readonly string[]
}

export interface StorageSources {
  readonly metadata: { readonly image: MetadataImage }
  readonly operations: Pick<BrokerOperations, 'call'>
}

/** Whether the cluster has used an object store, or needs one. */
export function usesRemoteStorage({ remoteStoreId, remoteLogIds }: MetadataImage): boolean {
  return remoteStoreId !== undefined || remoteLogIds.size > 0
}

export function tieredTopics(image: MetadataImage, topic: string) {
  return [...image.remoteLogIds]
    .flatMap(([topicId, remoteLogId]) => {
      const found = image.topicsById.get(topicId)
      return found && (topic === '' || found.name === topic) ? [{ ...found, remoteLogId }] : []
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Ascending. */
export function unfencedBrokerIds({ brokers }: MetadataImage): NodeId[] {
  return [...brokers].flatMap(([id, { isFenced }]) => (isFenced ? [] : [id])).sort((a, b) => a - b)
}

/** Asks every unfenced broker. An empty `topic` selects all topics. */
export async function fetchStorageStatus(
  { metadata, operations }: StorageSources,
  topic = '',
): Promise<StorageStatus> {
  const { image } = metadata
  // The image changes in place, and a broker reports the partitions that it leads when asked.
  const assigned = tieredTopics(image, topic).flatMap(({ name, topicId, partitions }) =>
    partitions.map(({ partition, leader }) => ({ topic: name, topicId, partition, leader })),
  )
  const reports = await Promise.all(
    unfencedBrokerIds(image).map(async (nodeId) => ({
      nodeId,
      report: await operations.call(nodeId, storageStatusOperation, { topic }),
    })),
  )
  const reported = new Map(
    reports.flatMap(({ nodeId, report }) =>
      (report?.partitions ?? []).map(({ topicId, ...status }) => {
        return [keyOf(nodeId, topicId, status.partition), status] as const
      }),
    ),
  )
  const partitions = assigned.map(({ topicId, ...entry }): PartitionStorage => {
    const { leader, partition } = entry
    return { ...entry, ...(reported.get(keyOf(leader, topicId, partition)) ?? unreported(leader)) }
  })
  const stores = reports.map(({ nodeId, report }) => {
    return { name: String(nodeId), ...(report?.store ?? unreported(nodeId)) }
  })
  // A failing store is reported once, although it also stops the backups.
  const tasks = (['backups', 'deletions'] as const).flatMap((task) =>
    summarize(
      reports.flatMap(({ nodeId, report }) =>
        report?.store.state === 'ok' ? [{ name: String(nodeId), ...report[task] }] : [],
      ),
      (state, count) => `${task} ${state} on ${pluralize(count, 'broker')}`,
    ),
  )
  const logs = partitions.map((entry) => ({ ...entry, name: `${entry.topic}:${entry.partition}` }))
  const problems = [
    ...summarize(
      stores,
      (state, count) => `object store ${state} on ${pluralize(count, 'broker')}`,
    ),
    ...tasks,
  ]
  // No remote log of a held cluster is open.
  if (isHeld(image)) return { partitions, problems: [heldProblem, ...problems] }
  problems.push(
    ...summarize(logs, (state, count) => `${pluralize(count, 'remote log')} in state ${state}`),
  )
  return { partitions, problems }
}

function keyOf(leader: NodeId, topicId: TopicId, partition: number): string {
  return `${leader}/${topicId}/${partition}`
}

function unreported(nodeId: NodeId): Condition {
  const reason = nodeId < 0 ? 'The partition has no leader' : `Broker ${nodeId} has not reported it`
  return { state: 'unknown', reason }
}

/** One sentence for each unhealthy state, with the reason of its first subject. */
function summarize(
  subjects: readonly (Condition & { readonly name: string })[],
  describe: (state: string, count: number) => string,
): string[] {
  const failing = subjects.filter(({ state }) => state !== 'ok' && state !== 'paused')
  return [...Map.groupBy(failing, ({ state }) => state)].map(([state, group]) => {
    const names = group.slice(0, maxListed).map(({ name }) => name)
    const more = group.length > maxListed ? ` and ${group.length - maxListed} more` : ''
    return `${describe(state, group.length)} (${names.join(', ')}${more}): ${group[0]?.reason}`
  })
}
