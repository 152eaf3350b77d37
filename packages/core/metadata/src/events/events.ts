/** Derives cluster events from the metadata log, so every broker sees the same timeline. */
import type { ElectionCause, NodeId, TopicId } from '@naru/model'
import { isSameDemotion } from '../brokers/demotions.ts'
import type { Demotion, MetadataImage } from '../image.ts'
import { sharedNodes } from '../node-lists.ts'
import type { PartitionImage, PartitionState } from '../partition-image.ts'
import type { MetadataRecord, RecordOf } from '../records/records.ts'
import { replay } from '../records/replay.ts'

interface TopicIdPartition {
  readonly topic: string
  readonly topicId: TopicId
  readonly partition: number
}

type EventPayload =
  | ({
      type: 'leaderElected'
      leader: NodeId
      previous: NodeId
      leaderEpoch: number
    } & TopicIdPartition)
  | ({
      type: 'isrShrunk' | 'isrExpanded'
      isr: readonly NodeId[]
      /** The replicas that left or joined the ISR. */
      nodes: readonly NodeId[]
    } & TopicIdPartition)
  | ({
      type: 'uncleanElection'
      leader: NodeId
      isManual: boolean
      electionCause: ElectionCause
    } & TopicIdPartition)
  | ({
      type: 'reassignmentStarted' | 'reassignmentEnded'
      replicas: readonly NodeId[]
    } & TopicIdPartition)
  | { type: 'brokerRegistered'; nodeId: NodeId; brokerEpoch: bigint }
  | {
      type: 'brokerFenced' | 'brokerUnfenced' | 'brokerShuttingDown' | 'brokerUnregistered'
      nodeId: NodeId
    }
  | { type: 'directoriesFailed'; nodeId: NodeId; directories: readonly string[] }
  | ({ type: 'brokerDemoted' | 'brokerReinstated'; nodeId: NodeId } & Demotion)
  | { type: 'topicCreated' | 'topicDeleted'; topic: string; topicId: TopicId }
  | { type: 'featureChanged'; name: string; level: number; previous: number }
  | { type: 'quorumLeaderElected'; nodeId: NodeId; leaderEpoch: number }

/** `timestampMs` is -1 in old logs. */
export type TimelineEvent = Readonly<EventPayload> & {
  readonly timestampMs: number
  readonly cause: string
}

/** Replays the records of an entry, and returns the events. */
export function replayWithEvents(
  image: MetadataImage,
  records: readonly MetadataRecord[],
): TimelineEvent[] {
  const events: TimelineEvent[] = []
  let timestampMs = -1
  let cause = ''
  // Avoids copies: fencing the leader of 10,000 partitions emits 20,000 events mid-failover.
  const emit = (payload: EventPayload) => {
    events.push(Object.assign(payload, { timestampMs, cause }))
  }
  for (const record of records) {
    if (record.type === 'change') {
      timestampMs = Number(record.timestampMs)
      cause = record.cause
    }
    const emitter = emitters[record.type] as Emitter | undefined
    emitter?.(image, record, emit)
    replay(image, record)
  }
  return events
}

type Emit = (payload: EventPayload) => void

type Emitter = (image: MetadataImage, record: MetadataRecord, emit: Emit) => void

type Emitters = {
  [T in MetadataRecord['type']]?: (image: MetadataImage, record: RecordOf<T>, emit: Emit) => void
}

/** Derives each record's events from the image before the record is replayed. */
const emitters: Emitters = {
  topic(_, { name: topic, topicId }, emit) {
    emit({ type: 'topicCreated', topic, topicId })
  },
  removeTopic(image, { topicId }, emit) {
    emit({ type: 'topicDeleted', topic: nameOf(image, topicId), topicId })
  },
  partition(image, after, emit) {
    const { topicId, partition, replicas } = after
    const topic = nameOf(image, topicId)
    const before = image.topicsById.get(topicId)?.partitions[partition]
    // Partition creation emits no leader election event.
    if (before === undefined) return
    emitStateChanges({ topic, before, after }, emit)
    if (isReassigning(after) === isReassigning(before)) return
    const type = isReassigning(after) ? 'reassignmentStarted' : 'reassignmentEnded'
    emit({ type, topic, topicId, partition, replicas })
  },
  partitionStates(image, { topicId, partitions }, emit) {
    const topic = image.topicsById.get(topicId)
    for (const after of partitions) {
      const before = topic?.partitions[after.partition]
      if (topic !== undefined && before !== undefined) {
        emitStateChanges({ topic: topic.name, before, after }, emit)
      }
    }
  },
  uncleanElection(image, record, emit) {
    const { topicId, partition, leader, isManual } = record
    const electionCause = isManual ? 'operator' : record.electionCause
    const topic = nameOf(image, topicId)
    emit({ type: 'uncleanElection', topic, topicId, partition, leader, isManual, electionCause })
  },
  broker({ brokers }, { nodeId, brokerEpoch }, emit) {
    if (brokers.get(nodeId)?.isFenced === false) emit({ type: 'brokerFenced', nodeId })
    emit({ type: 'brokerRegistered', nodeId, brokerEpoch })
  },
  brokerState({ brokers }, { nodeId, isFenced, isShuttingDown, offlineDirectories }, emit) {
    const before = brokers.get(nodeId)
    if (before === undefined) return
    if (isFenced !== before.isFenced) {
      emit({ type: isFenced ? 'brokerFenced' : 'brokerUnfenced', nodeId })
    }
    if (isShuttingDown && !before.isShuttingDown) emit({ type: 'brokerShuttingDown', nodeId })
    const directories = without(offlineDirectories, before.offlineDirectories)
    if (directories.length > 0) emit({ type: 'directoriesFailed', nodeId, directories })
  },
  demotions(image, { nodeId, demotions: after }, emit) {
    const before = image.demotions.get(nodeId) ?? []
    for (const demotion of [...before, ...after]) {
      const isIn = (all: readonly Demotion[]) =>
        all.some((other) => isSameDemotion(demotion, other))
      if (!isIn(before)) emit({ type: 'brokerDemoted', nodeId, ...demotion })
      if (!isIn(after)) emit({ type: 'brokerReinstated', nodeId, ...demotion })
    }
  },
  unregisterBroker(_, { nodeId }, emit) {
    emit({ type: 'brokerUnregistered', nodeId })
  },
  feature({ features }, { name, level }, emit) {
    const previous = features.get(name) ?? 0
    if (level !== previous) emit({ type: 'featureChanged', name, level, previous })
  },
  quorumLeader(_, { nodeId, leaderEpoch }, emit) {
    emit({ type: 'quorumLeaderElected', nodeId, leaderEpoch })
  },
}

/** Avoids object spreads, because a failover emits events for thousands of partitions. */
function emitStateChanges(
  { topic, before, after }: { topic: string; before: PartitionImage; after: PartitionState },
  emit: Emit,
): void {
  const { topicId, partition, leader: previous } = before
  const { leader, leaderEpoch, isr } = after
  if (leader !== previous || leaderEpoch !== before.leaderEpoch) {
    emit({ type: 'leaderElected', topic, topicId, partition, leader, previous, leaderEpoch })
  }
  const left = sharedNodes(without(before.isr, isr))
  const joined = sharedNodes(without(isr, before.isr))
  if (left.length > 0) emit({ type: 'isrShrunk', topic, topicId, partition, isr, nodes: left })
  if (joined.length > 0)
    emit({ type: 'isrExpanded', topic, topicId, partition, isr, nodes: joined })
}

function without<T>(all: readonly T[], others: readonly T[]): readonly T[] {
  return all.filter((item) => !others.includes(item))
}

function nameOf(image: MetadataImage, topicId: TopicId): string {
  return image.topicsById.get(topicId)?.name ?? ''
}

function isReassigning({ addingReplicas, removingReplicas }: PartitionImage): boolean {
  return addingReplicas.length + removingReplicas.length > 0
}
