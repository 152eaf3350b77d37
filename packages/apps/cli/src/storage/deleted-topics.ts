/**
 * The objects of a deleted tiered topic are retained in the object store for
 * `naru.remote.storage.delete.delay.ms`, so that `naru topic restore` can bring the topic back.
 * *Erasing* deletes them before that time.
 */
import { Failure, usageError, type View, warn } from '@naru/cli-kit'
import { Option } from '@naru/cli-kit/program'
import {
  type Client,
  type DeletedTopic,
  type DeletedTopics,
  NaruError,
  type TopicView,
} from '@naru/client'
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
): Promise<DeletedTopic & Pick<DeletedTopics, 'erasureWarning'>> {
  const { topics, erasureWarning } = await admin.storage.listDeleted(name)
  const [match, ...others] = topics.filter(({ topicId }) => id === undefined || topicId === id)
  if (match === undefined) {
    const message = `The store retains no deleted topic ${name}${id ? ` with id ${id}` : ''}`
    const hint =
      'Only tiered topics are retained, until they expire; `naru storage status` lists them'
    throw new Failure(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION, message, { hint })
  }
  if (others.length === 0) return { ...match, ...(erasureWarning && { erasureWarning }) }
  const choices = topics.map((it) => `--id ${it.topicId} (deleted ${formatTime(it.deletedAtMs)})`)
  throw usageError(
    `The store retains ${topics.length} deleted topics named ${name}`,
    `Choose one: ${choices.join(', ')}`,
  )
}

/**
 * Whether the topic's objects would be retained after its deletion. Finding out needs Naru's gRPC
 * API, which may be unreachable. That fails the command only if the user has asked for an erasure.
 * Warns if the objects are to be erased at once, and would not be gone.
 */
export async function wouldBeRetained(
  { admin }: Client,
  name: string,
  isErased: boolean,
): Promise<boolean> {
  // A user who may delete the topic may still lack the permission to read its configs.
  const configs = await admin.describeTopicConfigs(name).catch(() => undefined)
  const isTiered = configs?.some((it) => it.name === 'remote.storage.enable' && it.value === 'true')
  if (isTiered === false) return false
  try {
    const { deleteDelayMs, erasureWarning } = await admin.storage.listDeleted(name)
    if (erasureWarning && (isErased || deleteDelayMs === 0)) warn(erasureWarning)
    return deleteDelayMs > 0
  } catch (error) {
    if (isErased || !(error instanceof NaruError)) throw error
    if (isTiered)
      warn(`cannot tell whether the objects of ${name} stay in the store: ${error.message}`)
    return false
  }
}

/** Erases the objects of a topic that has just been deleted, or describes what can be done. */
export async function settleObjects(
  { admin: { storage } }: Client,
  { name, topicId }: TopicView,
  isErased: boolean,
): Promise<{ retainedUntil?: string; note?: string }> {
  try {
    if (isErased) {
      await storage.erase(name, topicId)
      return { note: '  Its objects are being erased\n' }
    }
    const { topics } = await storage.listDeleted(name)
    const deleted = topics.find((it) => it.topicId === topicId)
    if (deleted === undefined) return {}
    const retainedUntil = formatTime(deleted.expiresAtMs)
    const selector = topics.length > 1 ? `${name} --id ${topicId}` : name
    const lines = [
      `Its uploaded records stay in the store until ${retainedUntil}`,
      `To bring it back:  naru topic restore ${selector}`,
      `To erase them now: naru storage erase ${selector}`,
    ]
    return { retainedUntil, note: lines.map((line) => `  ${line}\n`).join('') }
  } catch (error) {
    warn(`${name} is deleted, but its objects may stay in the store; see naru storage status`)
    if (isErased || !(error instanceof NaruError)) throw error
    return {}
  }
}

export function formatTime(epochMs: number): string {
  return new Date(epochMs).toISOString()
}
