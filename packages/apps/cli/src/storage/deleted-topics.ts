/** The deleted topics whose objects the cluster's store retains. */
import { Failure, usageError, type View } from '@naru/cli-kit'
import { Option } from '@naru/cli-kit/program'
import type { Client, DeletedTopic } from '@naru/client'
import { kafkaErrors } from '@naru/model'

export const deletedTopicView: View<DeletedTopic> = {
  kind: 'DeletedTopic',
  name: ({ topic }) => topic,
  fields: [
    { name: 'topic', type: 'string', value: ({ topic }) => topic },
    { name: 'id', type: 'string', value: ({ topicId }) => topicId },
    { name: 'partitions', type: 'int32', value: ({ partitions }) => partitions },
    { name: 'deleted', type: 'string', value: ({ deletedAtMs }) => formatTime(deletedAtMs) },
    { name: 'expires', type: 'string', value: ({ expiresAtMs }) => formatTime(expiresAtMs) },
    { name: 'state', type: 'string', value: (it) => (it.isRestoring ? 'restoring' : 'retained') },
  ],
}

export function topicIdOption() {
  return new Option('--id <id>', 'the topic id, if several topics have had the name')
}

/** Rejects unless exactly one deleted topic matches. */
export async function requireDeletedTopic(
  { admin }: Client,
  name: string,
  id: string | undefined,
): Promise<DeletedTopic> {
  const { topics } = await admin.storage.listDeleted(name)
  const [match, ...others] = topics.filter(({ topicId }) => id === undefined || topicId === id)
  if (match === undefined) {
    const message = `The store retains no deleted topic ${name}${id ? ` with id ${id}` : ''}`
    const hint =
      'Only tiered topics are retained, until they expire; `naru storage status` lists them'
    throw new Failure(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION, message, { hint })
  }
  if (others.length === 0) return match
  const choices = topics.map((it) => `--id ${it.topicId} (deleted ${formatTime(it.deletedAtMs)})`)
  throw usageError(
    `The store retains ${topics.length} deleted topics named ${name}`,
    `Choose one: ${choices.join(', ')}`,
  )
}

export function formatTime(epochMs: number): string {
  return new Date(epochMs).toISOString()
}
