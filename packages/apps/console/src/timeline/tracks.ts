/** Reconstructs the history of each broker from the current metadata and the events before it. */
import { type ClusterEvent, formatPartition, type TopicView } from '@naru/client'
import type { BrokerPhase, BrokerTrack } from '../api-types.ts'
import type { BrokerExit } from '../context.ts'

export type TimedEvent = ClusterEvent & { readonly timestampMs: number }

interface Replicas {
  leader: number | undefined
  isr: readonly number[]
}

const phaseAfter: Partial<Record<ClusterEvent['type'], BrokerPhase>> = {
  brokerRegistered: 'starting',
  brokerUnfenced: 'active',
  brokerShuttingDown: 'stopping',
  brokerFenced: 'down',
}

export function phasesOf(
  { nodeId, isFenced }: { readonly nodeId: number; readonly isFenced: boolean },
  events: readonly TimedEvent[],
  exits: readonly BrokerExit[],
): BrokerTrack['phases'] {
  const changes = events.flatMap((event) => {
    const phase = 'nodeId' in event && event.nodeId === nodeId && phaseAfter[event.type]
    return phase ? [{ atMs: event.timestampMs, phase }] : []
  })
  // Without a quorum, no event reports a dead broker.
  for (const exit of exits)
    if (exit.nodeId === nodeId) changes.push({ atMs: exit.atMs, phase: 'down' })
  changes.sort((a, b) => a.atMs - b.atMs)
  const first = changes[0]?.phase
  const wasActive = first === undefined ? !isFenced : first === 'down' || first === 'stopping'
  const phases = [{ atMs: 0, phase: wasActive ? 'active' : 'down' } as const, ...changes]
  return phases.filter(({ phase }, index) => phase !== phases[index - 1]?.phase)
}

/** The number of led partitions and in-sync replicas over time. Deleted topics do not count. */
export function countsOf(
  nodeIds: readonly number[],
  topics: readonly TopicView[],
  events: readonly TimedEvent[],
): Map<number, BrokerTrack['counts']> {
  const partitions = latestReplicas(topics, events)
  const topicsById = new Map(topics.map((topic) => [topic.topicId, topic]))
  const totals = new Map(nodeIds.map((nodeId) => [nodeId, { leaders: 0, inSync: 0 }]))
  const count = ({ leader, isr }: Replicas, sign: number) => {
    for (const [nodeId, total] of totals) {
      if (leader === nodeId) total.leaders += sign
      if (isr.includes(nodeId)) total.inSync += sign
    }
  }
  const change = (key: string, fields: Partial<Replicas>) => {
    const replicas = partitions.get(key)
    if (replicas === undefined) return
    count(replicas, -1)
    count(Object.assign(replicas, fields), 1)
  }
  for (const replicas of partitions.values()) count(replicas, 1)

  // Undoes the events, newest first.
  const history = new Map(nodeIds.map((nodeId) => [nodeId, [] as BrokerTrack['counts'][number][]]))
  const record = (atMs: number) => {
    for (const [nodeId, total] of totals) history.get(nodeId)?.push({ atMs, ...total })
  }
  for (const [atMs, batch] of Map.groupBy(events.toReversed(), (event) => event.timestampMs)) {
    record(atMs)
    for (const event of batch) {
      if ('partition' in event) change(keyOf(event), stateBefore(event))
      if (event.type !== 'topicCreated') continue
      for (const { partition } of topicsById.get(event.topicId)?.partitions ?? [])
        change(keyOf({ topicId: event.topicId, partition }), { leader: undefined, isr: [] })
    }
  }
  record(0)
  return new Map([...history].map(([nodeId, counts]) => [nodeId, changesOf(counts.toReversed())]))
}

function keyOf({ topicId, partition }: { topicId: string; partition: number }): string {
  return formatPartition({ topic: topicId, partition })
}

/** The events may be newer than the metadata. */
function latestReplicas(topics: readonly TopicView[], events: readonly TimedEvent[]) {
  const partitions = new Map<string, Replicas>()
  for (const { topicId, partitions: entries } of topics)
    for (const { partition, leader, isr } of entries)
      partitions.set(keyOf({ topicId, partition }), { leader, isr })
  for (const event of events) {
    const replicas = 'partition' in event && partitions.get(keyOf(event))
    if (replicas && event.type === 'leaderElected') replicas.leader = event.leaderId
    if (replicas && 'isrIds' in event) replicas.isr = event.isrIds
  }
  return partitions
}

function stateBefore(event: ClusterEvent): Partial<Replicas> {
  if (event.type === 'leaderElected') return { leader: event.previousLeaderId }
  if (event.type === 'isrShrunk') return { isr: [...event.isrIds, ...event.leftIds] }
  if (event.type !== 'isrExpanded') return {}
  return { isr: event.isrIds.filter((nodeId) => !event.joinedIds.includes(nodeId)) }
}

function changesOf(counts: BrokerTrack['counts']): BrokerTrack['counts'] {
  return counts.filter(
    ({ leaders, inSync }, index) =>
      leaders !== counts[index - 1]?.leaders || inSync !== counts[index - 1]?.inSync,
  )
}
