/** The coordinator's side: joins its groups' committed offsets with the leaders' backlogs. */
import { type Clock, max, type TimeSlicer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { GroupCoordinators } from '@naru/coordinators'
import type { NodeId, TopicId } from '@naru/model'
import type { BrokerOperations } from '@naru/rpc/operations'
import type { LabelsOf } from '../catalog.ts'
import type { Samples } from '../samples.ts'
import { backlogOperation, noRecords, unknown } from './backlog-protocol.ts'

/** A group id may have 32 KiB, and every series of the group would repeat it. */
const maxGroupIdLength = 255
const offsetMetrics = [
  'kafka_consumergroup_current_offset',
  'kafka_consumergroup_lag',
  'kafka_consumergroup_lag_seconds',
] as const

export interface ConsumerLagOptions {
  readonly metadata: Pick<MetadataRuntime, 'image'>
  readonly operations: Pick<BrokerOperations, 'call'>
  readonly groups: Pick<GroupCoordinators, 'progress'>
  readonly clock: Pick<Clock, 'now'>
  readonly slicer: TimeSlicer
  readonly maxSeries: number
}

/** The timestamp that a leader has reported for an offset. */
interface Lookup {
  readonly offset: bigint
  readonly timestamp: bigint
  /** The number of the measurement that made it. */
  readonly round: number
}

interface Position {
  readonly labels: LabelsOf<'kafka_consumergroup_lag'>
  readonly key: string
  readonly topicId: TopicId
  readonly partition: number
  readonly leader: NodeId
  readonly offset: bigint
  lookup: Lookup | undefined
  /** Undefined if the leader has not responded. */
  lag?: bigint
}

export interface LagReport {
  readonly nowMs: number
  readonly members: Map<string, number>
  readonly positions: Position[]
  readonly dropped: { groups: number; positions: number }
}

export class ConsumerLag {
  readonly #options: ConsumerLagOptions
  /**
   * The lookups of the positions in the last report. A stalled group therefore costs one read in
   * total.
   */
  #lookups = new Map<string, Lookup | undefined>()
  #round = 0

  constructor(options: ConsumerLagOptions) {
    this.#options = options
  }

  /** Sends one request to each leader. Calls must not overlap. */
  async measure(): Promise<LagReport> {
    this.#round++
    const report = await this.#readGroups()
    const byLeader = Map.groupBy(report.positions, ({ leader }) => leader)
    byLeader.delete(-1)
    await Promise.all([...byLeader].map(([leader, positions]) => this.#query(leader, positions)))
    this.#lookups = new Map(report.positions.map(({ key, lookup }) => [key, lookup]))
    return report
  }

  async #readGroups(): Promise<LagReport> {
    const { groups, clock, slicer, maxSeries } = this.#options
    const dropped = { groups: 0, positions: 0 }
    const report: LagReport = { nowMs: clock.now(), members: new Map(), positions: [], dropped }
    for (const { groupId, memberCount, offsets } of groups.progress()) {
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

  #addPositions(
    positions: Position[],
    consumergroup: string,
    topic: string,
    committed: ReadonlyMap<number, { readonly offset: bigint }>,
  ): void {
    const partitions = this.#options.metadata.image.topics.get(topic)?.partitions
    for (const [partition, { offset }] of committed) {
      const state = partitions?.[partition]
      if (state === undefined || offset < 0n) continue
      const { topicId, leader } = state
      const key = `${topicId} ${partition} ${consumergroup}`
      const labels = { consumergroup, topic, partition }
      const lookup = this.#lookups.get(key)
      positions.push({ labels, key, topicId, partition, leader, offset, lookup })
    }
  }

  async #query(leader: NodeId, positions: Position[]): Promise<void> {
    // A leader reads a limited amount per request, so the oldest lookups go first.
    positions.sort((a, b) => (a.lookup?.round ?? 0) - (b.lookup?.round ?? 0))
    const queries = positions.map(({ topicId, partition, offset, lookup }) => {
      const isKnown = lookup?.offset === offset && lookup.timestamp !== noRecords
      return { topicId, partition, offset: isKnown ? unknown : offset }
    })
    const response = await this.#options.operations.call(leader, backlogOperation, { queries })
    for (const [index, position] of positions.entries()) {
      const { highWatermark = unknown, timestamp = unknown } = response?.backlogs[index] ?? {}
      if (highWatermark === unknown) continue
      const { offset } = position
      position.lag = max(0n, highWatermark - offset)
      if (timestamp !== unknown) position.lookup = { offset, timestamp, round: this.#round }
      // Unlike an old timestamp, an old `noRecords` would hide a lag that has built up since.
      else if (position.lookup?.timestamp === noRecords) position.lookup = undefined
    }
  }
}

export function collectLag(samples: Samples, report: LagReport): void {
  const { nowMs, members, positions, dropped } = report
  for (const [consumergroup, count] of members)
    samples.add('kafka_consumergroup_members', { consumergroup }, count)
  for (const { labels, offset, lag, lookup } of positions) {
    samples.add('kafka_consumergroup_current_offset', labels, offset)
    if (lag === undefined) continue
    samples.add('kafka_consumergroup_lag', labels, lag)
    const timestamp = lag === 0n ? noRecords : (lookup?.timestamp ?? unknown)
    if (timestamp < 0n && timestamp !== noRecords) continue
    const ageMs = timestamp === noRecords ? 0 : Math.max(0, nowMs - Number(timestamp))
    samples.add('kafka_consumergroup_lag_seconds', labels, ageMs / 1_000)
  }
  samples.countDropped('kafka_consumergroup_members', dropped.groups)
  for (const name of offsetMetrics) samples.countDropped(name, dropped.positions)
}
