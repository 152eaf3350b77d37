/**
 * Lists and erases deleted tiered topics. The object store *retains* their records for a while, so
 * that `naru topic restore` can undo a deletion. Erasing ends that time early. A name may have
 * several entries, if it was created and deleted repeatedly.
 */
import { deleteDelayOf, retainedLogs, unfinishedRestores } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result, type TopicId } from '@naru/model'
import type { ClusterPorts } from '@naru/tiering'

export type DeletionMetadata = Pick<ClusterPorts['metadata'], 'image' | 'isCurrent' | 'submit'>

export interface DeletedTopicKey {
  readonly topic: string
  readonly topicId: TopicId
}

interface DeletedTopic extends DeletedTopicKey {
  readonly partitions: number
  readonly deletedAtMs: bigint
  readonly expiresAtMs: bigint
  readonly isRestoring: boolean
}

export interface DeletedTopics {
  readonly topics: readonly DeletedTopic[]
  /** For how long the existing topic of the selected name would be retained. */
  readonly deleteDelayMs: number
  /** Why the objects of the selected name may outlast their erasure. Empty if they do not. */
  readonly erasureWarning: string
}

const noController = kafkaErrors.REQUEST_TIMED_OUT.withMessage('No controller responded')

/**
 * An empty `name` selects all topics, and works without a controller. For one name, this first
 * waits for the latest metadata: if the list has a single entry, the caller restores or erases it,
 * and a stale list could make that an earlier topic of the same name.
 */
export async function listDeletedTopics(
  metadata: DeletionMetadata,
  name: string,
): Promise<Result<Omit<DeletedTopics, 'erasureWarning'>>> {
  if (name !== '' && !(await metadata.isCurrent())) return noController
  const { image } = metadata
  const restores = unfinishedRestores(image)
  const topics = retainedLogs(image)
    .filter(({ topic }) => name === '' || topic === name)
    .map(({ topic, topicId, remoteLogId, retained: { partitions, deletedAtMs, expiresAtMs } }) => {
      const isRestoring = restores.has(remoteLogId)
      return { topic, topicId, partitions, deletedAtMs, expiresAtMs, isRestoring }
    })
  const existing = image.topics.get(name)
  return { topics, deleteDelayMs: existing ? deleteDelayOf(image, existing) : 0 }
}

/** The caller is authorized for the name, so the id alone must not select a topic. */
export async function eraseDeletedTopic(
  metadata: DeletionMetadata,
  { topic, topicId }: DeletedTopicKey,
): Promise<KafkaError | undefined> {
  if (!(await metadata.isCurrent())) return noController
  const log = retainedLogs(metadata.image).find(
    (it) => it.topic === topic && it.topicId === topicId,
  )
  if (log === undefined)
    return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withMessage(
      `The store retains no deleted topic ${topic} with id ${topicId}`,
    )
  const { remoteLogId } = log
  const result = await metadata.submit({ type: 'releaseRemoteLog', remoteLogId, isExpiry: false })
  return isError(result) ? result : undefined
}
