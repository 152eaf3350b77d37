/** The coordinator's side: joins its groups' committed offsets with the leaders' backlogs. */
import type { Clock, TimeSlicer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { GroupCoordinators, GroupProgress } from '@naru/coordinators'
import type { PartitionImage } from '@naru/metadata'
import { consumerLagOf, zeroTopicId } from '@naru/model'
import type { BrokerOperations } from '@naru/rpc/operations'
import type { LabelsOf } from '../catalog.ts'
import type { Samples } from '../samples.ts'
import { ageSeconds, BacklogLookups, maxGroupIdLength, type Position } from './backlog-lookups.ts'
import { unknown } from './backlog-protocol.ts'

const offsetMetrics = [
  'kafka_consumergroup_current_offset',
  'kafka_consumergroup_lag',
  'kafka_consumergroup_lag_seconds',
  'naru_consumer_group_deleted_offsets',
] as const

/** Groups that were active this recently rank equally, so that their series do not take turns. */
const activeMs = 10 * 60_000

export interface ConsumerLagOptions {
  readonly metadata: Pick<MetadataRuntime, 'image'>
  readonly operations: Pick<BrokerOperations, 'call'>
  readonly groups: Pick<GroupCoordinators, 'progress'>
  readonly clock: Pick<Clock, 'now'>
  readonly slicer: TimeSlicer
  readonly maxSeries: number
}

interface GroupPosition extends Position {
  readonly labels: LabelsOf<'kafka_consumergroup_lag'>
  /** Undefined if the partition is only assigned to a member. `offset` is then 0. */
  readonly committed: bigint | undefined
}

/** A group's committed offset in each partition of a topic that it consumes. */
type TopicOffsets = Map<number, { state: PartitionImage; committed: bigint | undefined }>

export interface LagReport {
  readonly nowMs: number
  readonly members: Map<string, number>
  readonly positions: GroupPosition[]
  readonly dropped: { groups: number; positions: number }
}

export class ConsumerLag {
  readonly #options: ConsumerLagOptions
  readonly #lookups: BacklogLookups

  constructor(options: ConsumerLagOptions) {
    this.#options = options
    this.#lookups = new BacklogLookups(options.operations)
  }

  /** Sends one request to each leader. Calls must not overlap. */
  async measure(): Promise<LagReport> {
    const report = await this.#readGroups()
    await this.#lookups.measure(report.positions)
    return report
  }

  async #readGroups(): Promise<LagReport> {
    const { clock, slicer, maxSeries } = this.#options
    const dropped = { groups: 0, positions: 0 }
    const report: LagReport = { nowMs: clock.now(), members: new Map(), positions: [], dropped }
    for (const group of await this.#rankGroups(report.nowMs)) {
      const { groupId, memberCount } = group
      if (slicer.shouldYield()) await slicer.yield()
      const isNamed = groupId.length <= maxGroupIdLength
      if (isNamed && report.members.size < maxSeries) report.members.set(groupId, memberCount)
      else dropped.groups++
      for (const [topic, committed] of await this.#offsetsOf(group)) {
        // A topic is reported whole or not at all, so that a sum over its partitions is exact.
        if (isNamed && report.positions.length + committed.size <= maxSeries)
          addPositions(report.positions, groupId, topic, committed)
        else dropped.positions += committed.size
      }
    }
    return report
  }

  /**
   * The order in which groups get series: those with members, then the most recently active. A
   * consumer that has just died thus keeps its series, however many groups were abandoned earlier.
   */
  async #rankGroups(nowMs: number): Promise<GroupProgress[]> {
    const { groups, slicer } = this.#options
    const all: GroupProgress[] = []
    for (const group of groups.progress()) {
      if (slicer.shouldYield()) await slicer.yield()
      all.push(group)
    }
    const rank = ({ memberCount, lastActiveMs }: GroupProgress) =>
      memberCount > 0 ? nowMs : Math.min(lastActiveMs, nowMs - activeMs)
    return all.sort((a, b) => rank(b) - rank(a))
  }

  /** The existing partitions that have a committed offset or are assigned, by topic. */
  async #offsetsOf({ assignments, offsets }: GroupProgress): Promise<Map<string, TopicOffsets>> {
    const { metadata, slicer } = this.#options
    const { topics, topicsById } = metadata.image
    const result = new Map<string, TopicOffsets>()
    const add = (topic: string, state: PartitionImage | undefined, offset?: bigint) => {
      if (state === undefined) return
      const own: TopicOffsets = result.get(topic) ?? new Map()
      result.set(topic, own.set(state.partition, { state, committed: offset }))
    }
    for (const assignment of assignments) {
      if (slicer.shouldYield()) await slicer.yield()
      for (const entry of assignment) {
        const topic = 'topic' in entry ? topics.get(entry.topic) : topicsById.get(entry.topicId)
        if (topic === undefined) continue
        for (const partition of entry.partitions) add(topic.name, topic.partitions[partition])
      }
    }
    for (const [topic, committed] of offsets) {
      if (slicer.shouldYield()) await slicer.yield()
      for (const [partition, { offset, topicId }] of committed) {
        const state = topics.get(topic)?.partitions[partition]
        // A group on disk still has the offsets of a topic that was deleted and created again.
        const isCurrent = topicId === state?.topicId || topicId === zeroTopicId
        if (isCurrent && offset >= 0n) add(topic, state, offset)
      }
    }
    return result
  }
}

function addPositions(
  positions: GroupPosition[],
  consumergroup: string,
  topic: string,
  offsets: TopicOffsets,
): void {
  for (const { state, committed } of offsets.values()) {
    const { topicId, partition, leader } = state
    const key = `${topicId} ${partition} ${consumergroup}`
    const labels = { consumergroup, topic, partition }
    positions.push({ labels, key, topicId, partition, leader, committed, offset: committed ?? 0n })
  }
}

export function collectLag(samples: Samples, report: LagReport): void {
  const { nowMs, members, positions, dropped } = report
  for (const [consumergroup, count] of members)
    samples.add('kafka_consumergroup_members', { consumergroup }, count)
  for (const { labels, committed, backlog, lookup } of positions) {
    if (committed !== undefined)
      samples.add('kafka_consumergroup_current_offset', labels, committed)
    if (backlog === undefined) continue
    const { logStartOffset: start, highWatermark: end } = backlog
    // The start of a tiered log is unknown until its leader has read the manifest.
    if (start === unknown && committed === undefined) continue
    const { lag, deleted } = consumerLagOf(committed, { start, end })
    samples.add('kafka_consumergroup_lag', labels, lag)
    if (start !== unknown) samples.add('naru_consumer_group_deleted_offsets', labels, deleted)
    const age = ageSeconds(lag, lookup, nowMs)
    if (age !== undefined) samples.add('kafka_consumergroup_lag_seconds', labels, age)
  }
  samples.countDropped('kafka_consumergroup_members', dropped.groups)
  for (const name of offsetMetrics) samples.countDropped(name, dropped.positions)
}
