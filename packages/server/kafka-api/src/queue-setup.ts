/**
 * Sets up a queue when one of Naru's own workers joins its group. The share group (KIP-932) gets
 * `naru.share.defaults=queue`. Its unfinished jobs then outlast time retention, and failed ones are
 * copied to a dead-letter topic. The broker makes these changes on the worker's behalf, so each
 * step checks the worker's ACLs.
 */
import {
  deadLetterTopicConfigs,
  defaultDeadLetterTopic,
  isError,
  type KafkaError,
  kafkaErrors,
  normalizeTopicName,
  validateTopicName,
} from '@naru/model'
import type { HandlerContext } from '@naru/network'
import { onGroup, onTopic, onTopicCreation } from '@naru/pipeline'
import { authorizeDeadLetters, type DeadLetterPorts } from './dead-letter-access.ts'
import type { Ports } from './ports.ts'

export type QueuePorts = DeadLetterPorts &
  Pick<Ports, 'groups' | 'queueTopics' | 'topics' | 'topicConfigs' | 'deadLetterTopicPrefix'>

const defaultsKey = 'naru.share.defaults'
const topicKey = 'errors.deadletterqueue.topic.name'
const copyKey = 'errors.deadletterqueue.copy.record.enable'
const timeoutMs = 5_000
/** Every broker has all group configs in memory, so a user with only READ may not add more. */
const maxConfiguredGroups = 10_000

/**
 * Makes a queue of a group that has never had a member. That needs no more than the `READ` with
 * which a member creates a group, and changes nothing for the members of an existing one.
 */
export async function createQueue(
  ports: QueuePorts,
  context: HandlerContext,
  groupId: string,
): Promise<KafkaError | undefined> {
  const { groups, groupConfigs, access } = ports
  if (groupConfigs.overrideOf(groupId, defaultsKey) !== undefined) return undefined
  const isNew = await groups.execute<boolean>(groupId, (coordinator, respond) =>
    respond(coordinator.isNewShareGroup(groupId)),
  )
  if (isNew !== true) return isNew || undefined
  const mayConfigure = access?.allows(context, onGroup('ALTER_CONFIGS', groupId)) ?? true
  if (!mayConfigure && groupConfigs.names.length >= maxConfiguredGroups) {
    const message = `A new queue needs ALTER_CONFIGS on its group, because ${maxConfiguredGroups} groups have configs`
    return kafkaErrors.GROUP_MAX_SIZE_REACHED.withMessage(message)
  }
  const changes = [set(defaultsKey, 'queue')]
  // A queue copies failed jobs by default. The readers of a dead-letter topic that an operator has
  // named may not be meant to see them, so copies stay off unless the caller could enable them.
  if (groupConfigs.overrideOf(groupId, topicKey) && !groupConfigs.overrideOf(groupId, copyKey)) {
    const mayCopy =
      mayConfigure && !(await authorizeDeadLetters(ports, context, { group: groupId, changes }))
    if (!mayCopy) changes.push(set(copyKey, 'false'))
  }
  const error = await groupConfigs.alter(groupId, changes, false)
  // A member would not retry the controller's error, so it gets one that it does retry.
  return error && kafkaErrors.COORDINATOR_NOT_AVAILABLE.withMessage(error.message)
}

/**
 * Makes time retention keep the jobs of a queue's topics, even before a member has fetched them. A
 * subscription needs only DESCRIBE, which must not be enough to keep a topic's records.
 */
export function retainTopics(
  { access, groupConfigs, queueTopics }: QueuePorts,
  context: HandlerContext,
  { groupId, topicNames }: { groupId: string; topicNames: readonly string[] | null },
): Promise<void> | undefined {
  if (topicNames === null || groupConfigs.overrideOf(groupId, defaultsKey) !== 'queue')
    return undefined
  const mayRead = (topic: string) =>
    validateTopicName(topic) === undefined &&
    access?.allows(context, onTopic('READ', topic)) !== false
  return queueTopics.add(groupId, topicNames.filter(mayRead))
}

/** Resolves with a warning if the failed records of the group will have no dead letters. */
export async function ensureDeadLetters(
  ports: QueuePorts,
  context: HandlerContext,
  groupId: string,
): Promise<string | undefined> {
  const { groupConfigs, deadLetterTopicPrefix, metadata } = ports
  const assigned = groupConfigs.overrideOf(groupId, topicKey)
  // Recreating the topic would race with an operator who is replacing it. The name is omitted,
  // because the worker may lack DESCRIBE_CONFIGS.
  if (assigned && !ports.autoCreateDeadLetterTopics && !metadata.image.topics.has(assigned))
    return 'Failed jobs wait, because their dead-letter topic does not exist; see `naru queue describe GROUP`'
  if (assigned !== undefined) return undefined
  const chooseTopic = () =>
    defaultDeadLetterTopic(groupId, deadLetterTopicPrefix, (name) => isTaken(ports, name))
  const topic = chooseTopic()
  const remedy = (name: string) => `run \`naru queue set GROUP --dead-letters ${name}\``
  if (groupConfigs.overrideOf(groupId, defaultsKey) !== 'queue')
    return `The share group has no dead-letter topic, so it discards failed jobs; ${remedy(topic)}`
  const problem = await assignTopic(ports, context, { groupId, topic })
  // If `a.b` and `a_b` start together, both find their names free, but only one can create its own.
  if (problem !== undefined && chooseTopic() !== topic)
    return ensureDeadLetters(ports, context, groupId)
  // The default name may itself be the problem: a topic of that name may serve another purpose.
  const placeholder = defaultDeadLetterTopic('NAME', deadLetterTopicPrefix)
  return problem && `Failed jobs wait for a dead-letter topic (${problem}); ${remedy(placeholder)}`
}

/**
 * Whether the name collides with a topic, as `dlq.a.b` does with `dlq.a_b`, or belongs to another
 * group. Earlier versions gave `dlq.a_b` to the queue `a:b`, and operators can choose any name.
 */
function isTaken({ metadata, groupConfigs }: QueuePorts, topic: string): boolean {
  const existing = metadata.image.normalizedTopicNames.get(normalizeTopicName(topic)) ?? topic
  return (
    existing !== topic ||
    groupConfigs.names.some((group) => groupConfigs.overrideOf(group, topicKey) === topic)
  )
}

/** Does only what the caller could do itself. Resolves with what has prevented it. */
async function assignTopic(
  ports: QueuePorts,
  context: HandlerContext,
  { groupId, topic }: { groupId: string; topic: string },
): Promise<string | undefined> {
  const { access, metadata, topics, topicConfigs, groupConfigs } = ports
  const exists = () => metadata.image.topics.has(topic)
  // `allows` keeps the denials of every heartbeat out of the audit log.
  if (access?.allows(context, onTopic('WRITE', topic)) === false)
    return `the worker lacks WRITE on ${topic}`
  if (!exists() && access?.allows(context, onTopicCreation(topic)) === false)
    return `the worker lacks CREATE on ${topic}`
  const changes = [set(topicKey, topic)]
  const denial = await authorizeDeadLetters(ports, context, { group: groupId, changes })
  if (denial !== undefined) return denial.message
  if (!exists()) {
    const configs = Object.entries(deadLetterTopicConfigs).map(([name, value]) => ({ name, value }))
    const request = { name: topic, partitions: 1, replicationFactor: -1, assignments: [], configs }
    const created = await topics.create(request, false, timeoutMs)
    if (isError(created) && !((await metadata.isCurrent()) && exists())) return created.message
  }
  if (!topicConfigs.of(topic).acceptsDeadLetters) return `${topic} accepts no dead letters`
  // An operator may have chosen another topic meanwhile.
  if (groupConfigs.overrideOf(groupId, topicKey) !== undefined) return undefined
  return (await groupConfigs.alter(groupId, changes, false))?.message
}

function set(name: string, value: string) {
  return { name, operation: 'set', value } as const
}
