/** Topic and partition creation. */
import {
  isError,
  isReservedTopic,
  type KafkaError,
  kafkaErrors,
  type NodeId,
  normalizeTopicName,
  type Result,
  resourceTypes,
  type TopicConfigName,
  type TopicId,
  validateTopicName,
  zeroTopicId,
} from '@naru/model'
import { openDirectories, validateNewReplicas } from '../brokers/cordon.ts'
import { impairmentOf } from '../brokers/demotions.ts'
import { validateDistinctHosts } from '../brokers/hosts.ts'
import type { DecideContext } from '../controller-settings.ts'
import type { BrokerImage, MetadataImage, TopicImage } from '../image.ts'
import { isActive, topicSetting } from '../partitions/replicas.ts'
import type { MetadataRecord, RecordOf } from '../records/records.ts'
import { validateNotHeld } from '../restore/cluster-restore.ts'
import { topicDefault } from '../settings/broker-settings.ts'
import { validateGrowth } from './coordinator-topics.ts'
import { validateConfigs } from './new-topic-configs.ts'
import { decideTiering } from './remote-logs.ts'
import { assignReplicas } from './replica-assignment.ts'
import { validateRestoreSource } from './retained-logs.ts'

export const maxPartitionsPerRequest = 10_000

export interface NewTopic {
  readonly name: string
  /** -1 for the broker's default; also when `assignments` are given. */
  readonly partitions: number
  readonly replicationFactor: number
  /** Replicas by partition; empty lets the controller place them. */
  readonly assignments: readonly { partition: number; replicas: readonly NodeId[] }[]
  readonly configs: readonly { name: string; value: string | null }[]
}

export interface CreatedTopic {
  readonly topicId: TopicId
  readonly partitions: number
  readonly replicationFactor: number
  readonly records: readonly MetadataRecord[]
}

type PlacementContext = Pick<DecideContext, 'settings' | 'voterIds'>

/** Creates a topic. The caller generates the id to keep the command deterministic. */
export function decideCreateTopic(
  image: MetadataImage,
  topic: NewTopic,
  options: DecideContext & { topicId: TopicId },
): Result<CreatedTopic> {
  const { name } = topic
  const rejection =
    validateNotHeld(image, `create topic ${name}`) ??
    validateName(image, name) ??
    validateRestoreSource(image, topic.configs)
  if (rejection !== undefined) return rejection
  const configs = validateConfigs(image, topic, options)
  if (isError(configs)) return configs
  const { topicId, settings } = options
  const tiering = decideTiering(image, { topic: { topicId, name }, changes: configs }, options)
  if (isError(tiering)) return tiering
  const assignment = assign(image, topic, options)
  if (isError(assignment)) return assignment
  if (image.topicsById.has(topicId)) {
    return kafkaErrors.INVALID_REQUEST.withMessage(`The topic id ${topicId} is in use`)
  }
  const settingOf = (key: TopicConfigName) =>
    configs.find((config) => config.name === key)?.value ?? topicDefault(image, key, settings)
  const records: MetadataRecord[] = [{ type: 'topic', topicId, name }, ...tiering]
  for (const [partition, replicas] of assignment.entries()) {
    records.push(newPartition(image, { topicId, partition, replicas, settingOf }))
  }
  for (const { name: key, value } of configs) {
    records.push({
      type: 'config',
      resourceType: resourceTypes.topic,
      resourceName: name,
      name: key,
      value,
    })
  }
  const replicationFactor = assignment[0]?.length ?? 0
  return { topicId, partitions: assignment.length, replicationFactor, records }
}

function validateName(image: MetadataImage, name: string): KafkaError | undefined {
  const invalid = validateTopicName(name)
  if (invalid !== undefined) return kafkaErrors.INVALID_TOPIC_EXCEPTION.withMessage(invalid)
  if (isReservedTopic(name)) {
    return kafkaErrors.INVALID_REQUEST.withMessage(
      `Topic name ${name} is reserved for the metadata log`,
    )
  }
  if (image.topics.has(name)) {
    return kafkaErrors.TOPIC_ALREADY_EXISTS.withMessage(`Topic '${name}' already exists.`)
  }
  const other = image.normalizedTopicNames.get(normalizeTopicName(name))
  if (other === undefined) return undefined
  const message = `Topic ${name} collides with ${other}: they differ only in . and _`
  return kafkaErrors.INVALID_TOPIC_EXCEPTION.withMessage(message)
}

function assign(
  image: MetadataImage,
  topic: NewTopic,
  { settings: { defaults }, voterIds = [] }: PlacementContext,
): Result<readonly (readonly NodeId[])[]> {
  if (topic.assignments.length > 0) return manualAssignment(image, topic)
  const count = topic.partitions === -1 ? defaults.partitions : topic.partitions
  const { replicationFactor } = topic
  if (replicationFactor < 1 && replicationFactor !== -1) {
    const message = `Replication factor must be >= 1, got ${replicationFactor}`
    return kafkaErrors.INVALID_REPLICATION_FACTOR.withMessage(message)
  }
  if (count < 1) {
    return kafkaErrors.INVALID_PARTITIONS.withMessage(
      `Number of partitions must be >= 1, got ${count}`,
    )
  }
  if (count > maxPartitionsPerRequest) return tooManyPartitions(count)
  const request = { firstPartition: 0, count, replicationFactor, start: image.topics.size }
  return assignReplicas(image, { ...request, defaults, voterIds })
}

export function tooManyPartitions(count: number): KafkaError {
  const message = `A request may create at most ${maxPartitionsPerRequest} partitions, got ${count}`
  return kafkaErrors.POLICY_VIOLATION.withMessage(message)
}

function manualAssignment(
  image: MetadataImage,
  topic: NewTopic,
): Result<readonly (readonly NodeId[])[]> {
  const { assignments } = topic
  if (topic.partitions !== -1 || topic.replicationFactor !== -1) {
    const message = `With a manual assignment, partitions and replication factor must be -1, got ${topic.partitions} and ${topic.replicationFactor}`
    return kafkaErrors.INVALID_REQUEST.withMessage(message)
  }
  if (assignments.length > maxPartitionsPerRequest) return tooManyPartitions(assignments.length)
  const ordered = [...assignments].sort((a, b) => a.partition - b.partition)
  if (ordered.some(({ partition }, index) => partition !== index)) {
    const message = `Assignment for ${topic.name} must list partitions 0 to ${assignments.length - 1} exactly once`
    return kafkaErrors.INVALID_REPLICA_ASSIGNMENT.withMessage(message)
  }
  const replicas = ordered.map((entry) => entry.replicas)
  return validateAssignment(image, replicas, replicas[0]?.length ?? 0) ?? replicas
}

function validateAssignment(
  image: MetadataImage,
  assignment: readonly (readonly NodeId[])[],
  factor: number,
): KafkaError | undefined {
  const invalid = (message: string) => kafkaErrors.INVALID_REPLICA_ASSIGNMENT.withMessage(message)
  for (const [partition, replicas] of assignment.entries()) {
    if (replicas.length === 0) return invalid(`Partition ${partition} has no replicas`)
    if (replicas.length !== factor)
      return invalid(`Partition ${partition} must have ${factor} replicas, got ${replicas.length}`)
    if (new Set(replicas).size !== replicas.length) {
      return invalid(`Replica assignment of partition ${partition} contains duplicate brokers`)
    }
    const problem = validateNewReplicas(image, replicas) ?? validateDistinctHosts(image, replicas)
    if (problem !== undefined) return invalid(problem)
    if (!replicas.some((nodeId) => isActive(image.brokers.get(nodeId) as BrokerImage))) {
      return invalid(
        `All brokers assigned to partition ${partition} are fenced or in controlled shutdown`,
      )
    }
  }
  return undefined
}

export function newPartition(
  image: MetadataImage,
  entry: {
    topicId: TopicId
    partition: number
    replicas: readonly NodeId[]
    /** Returns the effective value of a topic config. */
    settingOf: (key: TopicConfigName) => string
  },
): RecordOf<'partition'> {
  const { topicId, partition, replicas, settingOf } = entry
  const isr = replicas.filter((nodeId) => isActive(image.brokers.get(nodeId) as BrokerImage))
  const directories = replicas.map((nodeId) => directoryFor(image, nodeId, partition))
  const impairment = (id: NodeId) => impairmentOf(image, id, directories[replicas.indexOf(id)])
  return {
    type: 'partition',
    topicId,
    partition,
    replicas,
    directories,
    isr,
    leader: isr.toSorted((a, b) => impairment(a) - impairment(b))[0] as NodeId,
    leaderEpoch: image.history?.firstLeaderEpoch ?? 0,
    partitionEpoch: 0,
    elr: [],
    lastKnownElr: [],
    minIsr: Math.min(Number(settingOf('min.insync.replicas')), replicas.length),
    isFlushed: settingOf('naru.flush') === 'ack',
    isRecovering: false,
    electionCause: 'clean',
    addingReplicas: [],
    removingReplicas: [],
    removedReplicas: [],
  }
}

/** Distributes partitions round-robin over the least impaired open directories of a broker. */
export function directoryFor(image: MetadataImage, nodeId: NodeId, partition: number): string {
  const open = openDirectories(image, nodeId)
  const least = Math.min(...open.map((id) => impairmentOf(image, nodeId, id)))
  const directories = open.filter((id) => impairmentOf(image, nodeId, id) === least)
  const index = image.topics.size + partition
  return directories[index % Math.max(1, directories.length)] ?? zeroTopicId
}

/** Finds a topic by name, or by id if the name is null. */
export function findTopic(
  image: MetadataImage,
  request: { name: string | null; topicId: TopicId },
): Result<TopicImage> {
  if (request.name !== null) {
    const topic = image.topics.get(request.name)
    const message = `Topic ${request.name} does not exist`
    return topic ?? kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withMessage(message)
  }
  const message = `Unknown topic id ${request.topicId}`
  return image.topicsById.get(request.topicId) ?? kafkaErrors.UNKNOWN_TOPIC_ID.withMessage(message)
}

/** Adds partitions to a topic. `count`: the new total. */
export function decideCreatePartitions(
  image: MetadataImage,
  request: { name: string; count: number; assignments: readonly (readonly NodeId[])[] | null },
  { settings, voterIds = [] }: PlacementContext,
): Result<readonly MetadataRecord[]> {
  const topic = image.topics.get(request.name)
  if (topic === undefined) {
    return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withMessage(
      `Topic ${request.name} does not exist`,
    )
  }
  const rejected =
    validateNotHeld(image, `add partitions to ${topic.name}`) ?? validateGrowth(topic.name)
  if (rejected !== undefined) return rejected
  const currentCount = topic.partitions.length
  const added = request.count - currentCount
  if (added <= 0) {
    const message = `Topic ${request.name} has ${currentCount} partitions: the new count must be greater, got ${request.count}`
    return kafkaErrors.INVALID_PARTITIONS.withMessage(message)
  }
  if (added > maxPartitionsPerRequest) return tooManyPartitions(added)
  // During a reassignment, the replicas include both the old and the new ones.
  const [first] = topic.partitions
  const replicationFactor = first ? first.replicas.length - first.removingReplicas.length : 1
  if (request.assignments !== null && request.assignments.length !== added) {
    const message = `Expected ${added} assignments for the new partitions of ${request.name}, got ${request.assignments.length}`
    return kafkaErrors.INVALID_REPLICA_ASSIGNMENT.withMessage(message)
  }
  const rejection =
    request.assignments && validateAssignment(image, request.assignments, replicationFactor)
  if (rejection) return rejection
  const options = { firstPartition: currentCount, count: added, replicationFactor, start: 0 }
  const assignments =
    request.assignments ??
    assignReplicas(image, { ...options, defaults: settings.defaults, voterIds })
  if (isError(assignments)) return assignments
  const { topicId, name } = topic
  const settingOf = (key: TopicConfigName) => topicSetting(image, name, { name: key, settings })
  return assignments.map((replicas, index) =>
    newPartition(image, { topicId, partition: currentCount + index, replicas, settingOf }),
  )
}
