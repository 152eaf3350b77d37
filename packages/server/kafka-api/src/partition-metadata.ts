/** Describes and encodes the partitions of Metadata responses. */
import type { BrokerImage, PartitionImage, TopicImage } from '@naru/metadata'
import type { NodeId } from '@naru/model'
import { type apis, metadataArrays, type ResponseOf } from '@naru/protocol'
import {
  isLocalOnline,
  type ReplicaViewContext,
  replicaView,
  replicaViewIn,
} from './replica-view.ts'

type Partition = ResponseOf<typeof apis.metadata>['topics'][number]['partitions'][number]
type Topic = Pick<TopicImage, 'name' | 'partitions'>

/** A smaller topic is not worth the bookkeeping. */
const minCachedPartitions = 100

export interface DescribeContext extends ReplicaViewContext {
  readonly version: { readonly version: number; readonly isFlexible: boolean }
  /** Counts partitions, one by default, and returns whether it is time for a pause. */
  readonly isStepDone: (count?: number) => boolean
}

/** The encoded partitions of a topic, with everything that they were derived from. */
interface Description {
  readonly brokers: ReadonlyMap<NodeId, BrokerImage>
  readonly partitions: readonly PartitionImage[]
  readonly localOnline: readonly boolean[]
  readonly values: Partition[]
}

/**
 * Reuses the description of a large topic until it changes. During a failover all clients poll for
 * the new leaders, and describing the topic for each would delay those leaders.
 */
export class PartitionMetadata {
  /** By topic, then by listener and version. Held weakly, so that an idle cache takes no memory. */
  readonly #cache = new WeakMap<Topic['partitions'], Map<string, WeakRef<Description>>>();

  *describe(topic: Topic, context: DescribeContext): Generator<void, Partition[]> {
    if (topic.partitions.length < minCachedPartitions) return yield* describeSmall(topic, context)
    const { brokers } = context.metadata.image
    const key = `${context.listener} ${context.version.version}`
    const variants = this.#cache.get(topic.partitions) ?? new Map<string, WeakRef<Description>>()
    this.#cache.set(topic.partitions, variants)
    const cached = variants.get(key)?.deref()
    if (cached !== undefined && (yield* isCurrent(cached, topic, context))) return cached.values
    // A copy, because the image may change during a pause.
    const description = yield* describeLarge(topic, new Map(brokers), context)
    variants.set(key, new WeakRef(description))
    return description.values
  }
}

/** Leaves the encoding to the topic's entry, which costs less than a buffer for each topic. */
function* describeSmall(topic: Topic, context: DescribeContext): Generator<void, Partition[]> {
  const values = topic.partitions.map((partition) =>
    entryOf(partition, replicaView(topic.name, partition, context)),
  )
  if (context.isStepDone(values.length)) yield
  return values
}

function* describeLarge(
  topic: Topic,
  brokers: Description['brokers'],
  context: DescribeContext,
): Generator<void, Description> {
  const cluster = { nodeId: context.nodeId, listener: context.listener, brokers }
  const builder = metadataArrays.partitions.builder(context.version)
  const partitions: PartitionImage[] = []
  const localOnline: boolean[] = []
  for (const partition of topic.partitions) {
    const isOnline = isLocalOnline(topic.name, partition, context)
    partitions.push(partition)
    localOnline.push(isOnline)
    builder.push(entryOf(partition, replicaViewIn(cluster, partition, isOnline)))
    if (context.isStepDone()) yield
  }
  return { brokers, partitions, localOnline, values: builder.values }
}

function entryOf(partition: PartitionImage, view: ReturnType<typeof replicaView>): Partition {
  return {
    errorCode: view.errorCode,
    partitionIndex: partition.partition,
    leaderId: view.leaderId,
    leaderEpoch: partition.leaderEpoch,
    // A response is never changed, so it can share the image's lists.
    replicaNodes: partition.replicas as NodeId[],
    isrNodes: partition.isr as NodeId[],
    offlineReplicas: view.offlineReplicas as NodeId[],
  }
}

/** Compares by identity: the image replaces a broker or partition in order to change it. */
function* isCurrent(
  cached: Description,
  { name, partitions }: Topic,
  context: DescribeContext,
): Generator<void, boolean> {
  const { brokers } = context.metadata.image
  if (brokers.size !== cached.brokers.size) return false
  for (const [nodeId, broker] of brokers) if (cached.brokers.get(nodeId) !== broker) return false
  for (let index = 0; index < partitions.length; index++) {
    const partition = partitions[index] as PartitionImage
    if (partition !== cached.partitions[index]) return false
    if (isLocalOnline(name, partition, context) !== cached.localOnline[index]) return false
    if (context.isStepDone()) yield
  }
  return true
}
