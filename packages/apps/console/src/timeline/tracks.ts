/**
 * Reconstructs the past states of each broker from the current metadata and the events before it.
 */
import { type BrokerView, type ClusterEvent, formatPartition, type TopicView } from '@naru/client'
import { formatDemotion } from '@naru/model'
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

/** A broker is `demoted` while it is active and has any demotion. */
export function phasesOf(
  broker: BrokerView,
  events: readonly TimedEvent[],
  exits: readonly BrokerExit[],
  planned: ReadonlySet<ClusterEvent>,
): BrokerTrack['phases'] {
  const lifecycle = lifecycleOf(broker, events, exits, planned)
  const demotions = demotionChanges(broker, events)
  const times = new Set([...lifecycle, ...demotions].map(({ atMs }) => atMs))
  const phases = [...times]
    .sort((a, b) => a - b)
    .map((atMs) => {
      const phase = lifecycle.findLast((entry) => entry.atMs <= atMs)?.phase ?? 'down'
      const isDemoted = demotions.findLast((entry) => entry.atMs <= atMs)?.isDemoted
      return { atMs, phase: phase === 'active' && isDemoted ? ('demoted' as const) : phase }
    })
  return phases.filter(({ phase }, index) => phase !== phases[index - 1]?.phase)
}

/** The events may be newer than the metadata, and may start after a demotion. */
function demotionChanges({ nodeId, demotions = [] }: BrokerView, events: readonly TimedEvent[]) {
  const changes = events.flatMap((event) => {
    const isChange = event.type === 'brokerDemoted' || event.type === 'brokerReinstated'
    if (!isChange || event.nodeId !== nodeId) return []
    const isStart = event.type === 'brokerDemoted'
    return [{ atMs: event.timestampMs, key: formatDemotion(event), isStart }]
  })
  const current = new Set(demotions.map(formatDemotion))
  const apply = (key: string, isOn: boolean) => (isOn ? current.add(key) : current.delete(key))
  for (const { key, isStart } of changes.toReversed()) apply(key, !isStart)
  const series = [{ atMs: 0, isDemoted: current.size > 0 }]
  for (const { atMs, key, isStart } of changes) {
    apply(key, isStart)
    series.push({ atMs, isDemoted: current.size > 0 })
  }
  return series
}

function lifecycleOf(
  { nodeId, isFenced }: BrokerView,
  events: readonly TimedEvent[],
  exits: readonly BrokerExit[],
  planned: ReadonlySet<ClusterEvent>,
): BrokerTrack['phases'] {
  const changes = events.flatMap((event) => {
    const phase = 'nodeId' in event && event.nodeId === nodeId && phaseAfter[event.type]
    if (!phase) return []
    const isStop = phase === 'down' && planned.has(event)
    return [{ atMs: event.timestampMs, phase: isStop ? ('stopped' as const) : phase }]
  })
  // Without a quorum, no event reports a dead broker.
  const ends = exits
    .filter((exit) => exit.nodeId === nodeId)
    .map(({ atMs }) => {
      const before = changes.findLast((change) => change.atMs <= atMs)?.phase
      const after = changes.find((change) => change.atMs > atMs)?.phase
      const isStop = before === 'stopping' || before === 'stopped' || after === 'stopped'
      return { atMs, phase: isStop ? ('stopped' as const) : ('down' as const) }
    })
  const all = [...changes, ...ends].sort((a, b) => a.atMs - b.atMs)
  return [{ atMs: 0, phase: phaseBefore(all[0]?.phase, isFenced) }, ...all]
}

/** Before it starts, a broker may have been down, stopped, or not yet part of the cluster. */
function phaseBefore(first: BrokerPhase | undefined, isFenced: boolean): BrokerPhase {
  if (first === undefined) return isFenced ? 'down' : 'active'
  return first === 'starting' || first === 'active' ? 'unknown' : 'active'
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
  const series = new Map(nodeIds.map((nodeId) => [nodeId, [] as BrokerTrack['counts'][number][]]))
  const record = (atMs: number) => {
    for (const [nodeId, total] of totals) series.get(nodeId)?.push({ atMs, ...total })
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
  return new Map([...series].map(([nodeId, counts]) => [nodeId, changesOf(counts.toReversed())]))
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
