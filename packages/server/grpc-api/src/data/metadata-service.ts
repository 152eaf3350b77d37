import { type Clock, TimeSlicer } from '@naru/base'
import type { Client } from '@naru/client'
import type { MetadataImage, TopicImage } from '@naru/metadata'
import { isError, isInternalTopic, publicClusterId } from '@naru/model'
import type {
  GetClusterResponse,
  ListOffsetsRequest,
  ListTopicsRequest,
  PartitionLocation,
} from '@naru/proto/v1'
import { grpcAddressOf } from '../broker-addresses.ts'
import {
  type LocalMetadata,
  lookupTopic,
  lookupTopics,
  type TopicVisibility,
  validatePartitions,
  visibilityFor,
} from '../calls/local-metadata.ts'
import { paginate } from '../calls/page.ts'
import { invalidField } from '../calls/rejection.ts'
import type { Service } from '../calls/service.ts'
import { parseIsolation, parsePosition } from './position.ts'
import { brokerMessage, nodeIdOf, topicMessage } from './topic-message.ts'
import { watchMetadata } from './watch-metadata.ts'

/** Partitions per page, which keeps a response to a few hundred KB. */
const maxPartitions = 10_000

/** `maxMessageBytes` is the largest request that this server accepts. */
export function metadataService(
  localMetadata: LocalMetadata,
  clock: Clock,
  maxMessageBytes: number,
): Service<'naru.v1.MetadataService'> {
  const slicer = new TimeSlicer(clock)
  return {
    name: 'naru.v1.MetadataService',
    unary: {
      GetCluster: async (_, { caller }) => ({
        ...clusterMessage(localMetadata, caller.context.listener),
        maxMessageBytes,
      }),
      ListTopics: async (request, { caller }) =>
        listTopics(
          localMetadata.image,
          request,
          visibilityFor(localMetadata, caller.context),
          slicer,
        ),
      GetTopic: async ({ name }) => {
        const topic = lookupTopic(localMetadata.image, name, 'name')
        return isError(topic) ? topic : { topic: topicMessage(topic) }
      },
      LocatePartitions: async ({ topics }, { caller }) =>
        locatePartitions(localMetadata.image, topics, caller.context.listener),
      ListOffsets: (request, { caller, signal }) =>
        listOffsets(localMetadata.image, caller.client.withSignal(signal), request),
    },
    streams: {
      WatchMetadata: ({ topics }, call) =>
        watchMetadata(
          localMetadata.watches,
          { topics, isVisible: visibilityFor(localMetadata, call.caller.context) },
          call,
        ),
    },
  }
}

function clusterMessage(
  { nodeId, image, admin }: LocalMetadata,
  listener: string,
): Omit<GetClusterResponse, 'maxMessageBytes'> {
  const brokers = [...image.brokers.values()].sort((a, b) => a.nodeId - b.nodeId)
  return {
    nodeId,
    clusterId: publicClusterId(image.clusterId),
    controllerId: nodeIdOf(admin.controllerId),
    brokers: brokers.map((broker) => brokerMessage(broker, listener)),
  }
}

async function listTopics(
  { topics }: MetadataImage,
  request: ListTopicsRequest,
  isVisible: TopicVisibility,
  slicer: TimeSlicer,
) {
  const { prefix, includeInternal } = request
  const selected: TopicImage[] = []
  // A copy, because the topics may change during a pause.
  for (const topic of [...topics.values()]) {
    const { name } = topic
    if (!name.startsWith(prefix) || (!includeInternal && isInternalTopic(name))) continue
    if (slicer.shouldYield()) await slicer.yield()
    if (isVisible(name)) selected.push(topic)
  }
  const page = await paginate(selected, request, { nameOf: ({ name }) => name, slicer, isFull })
  if (isError(page)) return page
  return { topics: page.items.map(topicMessage), nextPageToken: page.nextPageToken }
}

function isFull(topics: readonly TopicImage[]): boolean {
  return topics.reduce((sum, { partitions }) => sum + partitions.length, 0) >= maxPartitions
}

function locatePartitions(image: MetadataImage, names: readonly string[], listener: string) {
  if (names.length === 0) return invalidField('topics', 'topics must not be empty')
  const topics = lookupTopics(image, names, 'topics')
  if (isError(topics)) return topics
  const partitions = topics.flatMap(({ name: topic, partitions: all }) =>
    all.map(
      ({ partition, leader, leaderEpoch }): PartitionLocation => ({
        topic,
        partition,
        leaderEpoch,
        leaderId: nodeIdOf(leader),
        grpcAddress: grpcAddressOf(image.brokers.get(leader), listener),
      }),
    ),
  )
  return { partitions }
}

async function listOffsets(image: MetadataImage, client: Client, request: ListOffsetsRequest) {
  const { topic: name, partitions } = request
  const topic = lookupTopic(image, name, 'topic')
  if (isError(topic)) return topic
  const position = parsePosition(request.position, 'position')
  const target = validatePartitions(topic, partitions) ?? position
  if (isError(target)) return target
  const isolationLevel = parseIsolation(request.isolationLevel)
  if (isError(isolationLevel)) return isolationLevel
  // List the partitions explicitly: the client's cached metadata may have fewer.
  const selected = partitions.length > 0 ? partitions : [...topic.partitions.keys()]
  const offsetsByPartition = await client.offsets(name, target, selected, isolationLevel)
  const offsets = [...offsetsByPartition].sort(([a], [b]) => a - b)
  return {
    offsets: offsets.map(([partition, offset]) => {
      return { topic: name, partition, offset: String(offset) }
    }),
  }
}
