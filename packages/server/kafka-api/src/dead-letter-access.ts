/**
 * Authorizes the dead-letter configs of a share group. Brokers write its failed records to the
 * dead-letter topic without checking ACLs (KIP-1191). Whoever sets those configs must therefore
 * have the ACLs, or could have records copied from a forbidden topic into a readable one.
 */
import type { ConfigChange } from '@naru/metadata'
import { isError, type KafkaError, validateGroupConfig } from '@naru/model'
import { type Action, onTopic, onTopicCreation, type RequestContext } from '@naru/pipeline'
import type { Ports } from './ports.ts'

export type DeadLetterPorts = Pick<
  Ports,
  'access' | 'autoCreateDeadLetterTopics' | 'groupConfigs' | 'metadata' | 'shareState'
>

const topicKey = 'errors.deadletterqueue.topic.name'
const defaultsKey = 'naru.share.defaults'
const copyKey = 'errors.deadletterqueue.copy.record.enable'

/**
 * Denies changes that name a dead-letter topic or turn on copies, unless the caller could move the
 * group's records to that topic itself. An unchanged value counts too, because this broker's
 * metadata may be behind.
 */
export async function authorizeDeadLetters(
  ports: DeadLetterPorts,
  context: RequestContext,
  { group, changes }: { readonly group: string; readonly changes: readonly ConfigChange[] },
): Promise<KafkaError | undefined> {
  const { access, groupConfigs, metadata, shareState } = ports
  const named = newValueOf(topicKey, changes)
  // A queue has copies by default.
  const defaults = newValueOf(defaultsKey, changes)
  const isQueue = (defaults ?? groupConfigs.overrideOf(group, defaultsKey)) === 'queue'
  const copies = newValueOf(copyKey, changes)
  const enablesCopies = copies === 'true' || defaults === 'queue' || (copies === '' && isQueue)
  if (access === undefined || (!named && !enablesCopies)) return undefined
  const check = (action: Action, subject: string) =>
    access
      .check(context, action)
      ?.withMessage(`Setting ${named ? topicKey : copyKey} needs ${action.operation} on ${subject}`)

  const topic = named ?? groupConfigs.describe(group).find(({ name }) => name === topicKey)?.value
  if (topic) {
    const isCreated = ports.autoCreateDeadLetterTopics && !metadata.image.topics.has(topic)
    const denial =
      check(onTopic('WRITE', topic), 'the dead-letter topic') ??
      (isCreated ? check(onTopicCreation(topic), 'the missing dead-letter topic') : undefined)
    if (denial !== undefined) return denial
  }

  const progress = await shareState.describe(group)
  if (isError(progress)) return progress
  for (const topicId of new Set(progress.map(({ topicId }) => topicId))) {
    const source = metadata.image.topicsById.get(topicId)?.name
    // The error does not name the topic, which the caller may not be allowed to know.
    const denial = source ? check(onTopic('READ', source), 'every topic of the group') : undefined
    if (denial !== undefined) return denial
  }
  return undefined
}

/** As the controller would store it. Empty if the key is deleted, and undefined if it is kept. */
function newValueOf(key: string, changes: readonly ConfigChange[]): string | undefined {
  // The controller rejects a request that has a key twice.
  const change = changes.find(({ name }) => name === key)
  if (change === undefined) return undefined
  if (change.operation === 'delete' || change.value === null) return ''
  const validated = validateGroupConfig(key, change.value)
  return validated.problem === undefined ? validated.value : change.value
}
