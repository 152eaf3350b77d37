/** The coordinator's side: joins its groups' committed offsets with the leaders' backlogs. */
import { type Clock, max, type TimeSlicer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { GroupCoordinators, GroupProgress } from '@naru/coordinators'
import { type TopicId, zeroTopicId } from '@naru/model'
import type { BrokerOperations } from '@naru/rpc/operations'
import type { LabelsOf } from '../catalog.ts'
import type { Samples } from '../samples.ts'
import { ageSeconds, BacklogLookups, maxGroupIdLength, type Position } from './backlog-lookups.ts'
import { type Backlog, backlogOperation } from './backlog-protocol.ts'

const offsetMetrics = [
  'kafka_consumergroup_current_offset',
  'kafka_consumergroup_lag',
  'kafka_consumergroup_lag_seconds',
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

interface GroupPosition extends Position<Backlog> {
  readonly labels: LabelsOf<'kafka_consumergroup_lag'>
}

export interface LagReport {
  readonly nowMs: number
  readonly members: Map<string, number>
  readonly positions: GroupPosition[]
  readonly dropped: { groups: number; positions: number }
}

export class ConsumerLag {
  readonly #options: ConsumerLagOptions
  readonly #lookups: BacklogLookups<Backlog>

  constructor(options: ConsumerLagOptions) {
    this.#options = options
    this.#lookups = new BacklogLookups(async (leader, queries) => {
      return (await options.operations.call(leader, backlogOperation, { queries }))?.backlogs
    })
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
    for (const { groupId, memberCount, offsets } of await this.#rankGroups(report.nowMs)) {
      if (slicer.shouldYield()) await slicer.yield()
      const isNamed = groupId.length <= maxGroupIdLength
      if (isNamed && report.members.size < maxSeries) report.members.set(groupId, memberCount)
      else dropped.groups++
      for (const [topic, committed] of offsets) {
        // A topic is reported whole or not at all, so that a sum over its partitions is exact.
        if (isNamed && report.positions.length + committed.size <= maxSeries)
          this.#addPositions(report.positions, groupId, topic, committed)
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

  #addPositions(
    positions: GroupPosition[],
    consumergroup: string,
    topic: string,
    committed: ReadonlyMap<number, { readonly offset: bigint; readonly topicId: TopicId }>,
  ): void {
    const partitions = this.#options.metadata.image.topics.get(topic)?.partitions
    for (const [partition, { offset, topicId: committedId }] of committed) {
      const state = partitions?.[partition]
      if (state === undefined || offset < 0n) continue
      const { topicId, leader } = state
      // A group on disk still has the offsets of a topic that was deleted and created again.
      if (committedId !== topicId && committedId !== zeroTopicId) continue
      const key = `${topicId} ${partition} ${consumergroup}`
      const labels = { consumergroup, topic, partition }
      positions.push({ labels, key, topicId, partition, leader, offset })
    }
  }
}

export function collectLag(samples: Samples, report: LagReport): void {
  const { nowMs, members, positions, dropped } = report
  for (const [consumergroup, count] of members)
    samples.add('kafka_consumergroup_members', { consumergroup }, count)
  for (const { labels, offset, backlog, lookup } of positions) {
    samples.add('kafka_consumergroup_current_offset', labels, offset)
    if (backlog === undefined) continue
    const lag = max(0n, backlog.highWatermark - offset)
    samples.add('kafka_consumergroup_lag', labels, lag)
    const age = ageSeconds(lag, lookup, nowMs)
    if (age !== undefined) samples.add('kafka_consumergroup_lag_seconds', labels, age)
  }
  samples.countDropped('kafka_consumergroup_members', dropped.groups)
  for (const name of offsetMetrics) samples.countDropped(name, dropped.positions)
}
