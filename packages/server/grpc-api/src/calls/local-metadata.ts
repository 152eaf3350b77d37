/**
 * The broker's local view of the cluster. Requests for unknown resources are rejected against this
 * view, because the Kafka client would keep waiting for their metadata to appear.
 */

import type { ClusterAdmin, MetadataWatcher } from '@naru/admin'
import type { BrokerImage, MetadataImage, TopicImage } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type NodeId, type Result } from '@naru/model'
import type { AccessControl, RequestContext } from '@naru/pipeline'
import { invalidField } from './rejection.ts'

export interface LocalMetadata {
  /** The local broker. */
  readonly nodeId: NodeId
  readonly image: MetadataImage
  /** Waits until `image` has all committed changes. False if no controller confirms it in time. */
  readonly isCurrent: () => Promise<boolean>
  readonly admin: Pick<ClusterAdmin, 'controllerId'>
  readonly watches: MetadataWatcher
  /** Undefined without an authorizer. */
  readonly access?: AccessControl | undefined
}

/** Whether the caller may learn that a topic exists. */
export type TopicVisibility = (topic: string) => boolean

export function visibilityFor(
  { access }: Pick<LocalMetadata, 'access'>,
  context: RequestContext,
): TopicVisibility {
  return (topic) => access?.mayDescribe(context, topic) ?? true
}

/** `field` is the request field that holds the topic name. */
export function lookupTopic(
  { topics }: MetadataImage,
  name: string,
  field: string,
): Result<TopicImage> {
  if (name === '') return invalidField(field, `A topic name is required in field "${field}"`)
  const error = kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION
  const message = `Topic ${name} does not exist`
  return topics.get(name) ?? error.withMessage(message).withDetails({ metadata: { topic: name } })
}

/** Returns all topics, or the rejection for the first unknown one. */
export function lookupTopics(
  image: MetadataImage,
  names: readonly string[],
  field: string,
): Result<readonly TopicImage[]> {
  const topics: TopicImage[] = []
  for (const name of names) {
    const topic = lookupTopic(image, name, field)
    if (isError(topic)) return topic
    topics.push(topic)
  }
  return topics
}

/** Rejects unknown and duplicate partitions. */
export function validatePartitions(
  { name, partitions }: TopicImage,
  requested: readonly number[],
): KafkaError | undefined {
  const unknown = requested.find((partition) => partitions[partition] === undefined)
  if (unknown !== undefined) {
    const message = `Topic ${name} has no partition ${unknown} (partition count: ${partitions.length})`
    const metadata = { topic: name, partition: String(unknown) }
    return kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withMessage(message).withDetails({ metadata })
  }
  if (new Set(requested).size === requested.length) return undefined
  return invalidField(
    'partitions',
    `partitions must not contain duplicates, got ${requested.join(', ')}`,
  )
}

/** `field` is the request field that holds the node id. */
export function lookupBroker(
  { brokers, controllers }: MetadataImage,
  nodeId: NodeId,
  field: string,
): Result<BrokerImage> {
  if (nodeId < 0) return invalidField(field, `${field} must be >= 0, got ${nodeId}`)
  const error = kafkaErrors.BROKER_ID_NOT_REGISTERED
  const message = controllers.has(nodeId)
    ? `Node ${nodeId} is a dedicated controller, not a broker`
    : `Broker ${nodeId} is not registered`
  return brokers.get(nodeId) ?? error.withMessage(message)
}
