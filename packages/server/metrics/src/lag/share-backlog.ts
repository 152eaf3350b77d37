/**
 * The metrics of share groups: the number of unfinished records (the *depth*), the age of the
 * oldest, and how many were deleted unfinished. They come from the coordinator that stores a
 * group's state, because a partition's leader unloads a group that has no workers.
 */
import { type Clock, max, min, type TimeSlicer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { BrokerOperations } from '@naru/rpc/operations'
import type { ShareCoordinators, ShareProgress } from '@naru/shares'
import type { LabelsOf } from '../catalog.ts'
import type { Samples } from '../samples.ts'
import { ageSeconds, BacklogLookups, maxGroupIdLength, type Position } from './backlog-lookups.ts'
import { unknown } from './backlog-protocol.ts'

const names = [
  'naru_share_group_depth',
  'naru_share_group_age_seconds',
  'naru_share_group_expired_offsets',
] as const

export interface ShareBacklogOptions {
  readonly metadata: Pick<MetadataRuntime, 'image'>
  readonly operations: Pick<BrokerOperations, 'call'>
  readonly shareCoordinators: Pick<ShareCoordinators, 'progress'>
  readonly clock: Pick<Clock, 'now'>
  readonly slicer: TimeSlicer
  readonly maxSeries: number
}

interface SharePosition extends Position {
  readonly labels: LabelsOf<'naru_share_group_depth'>
  readonly progress: ShareProgress
}

export interface ShareReport {
  readonly nowMs: number
  readonly positions: SharePosition[]
  dropped: number
}

export class ShareBacklog {
  readonly #options: ShareBacklogOptions
  readonly #lookups: BacklogLookups

  constructor(options: ShareBacklogOptions) {
    this.#options = options
    this.#lookups = new BacklogLookups(options.operations)
  }

  /** Sends one request to each leader. Calls must not overlap. */
  async measure(): Promise<ShareReport> {
    const { shareCoordinators, clock, slicer } = this.#options
    const report: ShareReport = { nowMs: clock.now(), positions: [], dropped: 0 }
    for (const { groupId, partitions } of shareCoordinators.progress()) {
      if (slicer.shouldYield()) await slicer.yield()
      for (const own of Map.groupBy(partitions, ({ topicId }) => topicId).values())
        this.#addTopic(report, groupId, own)
    }
    await this.#lookups.measure(report.positions)
    return report
  }

  /** A topic is reported whole or not at all, so that a sum over its partitions is exact. */
  #addTopic(report: ShareReport, sharegroup: string, partitions: readonly ShareProgress[]): void {
    const { metadata, maxSeries } = this.#options
    const hasRoom = report.positions.length + partitions.length <= maxSeries
    if (!hasRoom || sharegroup.length > maxGroupIdLength) {
      report.dropped += partitions.length
      return
    }
    for (const progress of partitions) {
      const { topicId, partition, startOffset } = progress
      const topic = metadata.image.topicsById.get(topicId)
      const leader = topic?.partitions[partition]?.leader
      if (topic === undefined || leader === undefined) continue
      const key = `${topicId} ${partition} ${sharegroup}`
      const offset = max(startOffset, 0n)
      const labels = { sharegroup, topic: topic.name, partition }
      report.positions.push({ labels, progress, key, topicId, partition, leader, offset })
    }
  }
}

export function collectShareBacklog(samples: Samples, report: ShareReport): void {
  for (const { labels, progress, backlog, lookup } of report.positions) {
    if (backlog === undefined) continue
    const { highWatermark, logStartOffset } = backlog
    const { startOffset, endOffset, unfinishedCount, deletedCount } = progress
    const retainedFrom = (offset: bigint) => max(0n, highWatermark - max(offset, logStartOffset))
    const unfinished = BigInt(unfinishedCount)
    const depth = min(retainedFrom(endOffset) + unfinished, retainedFrom(startOffset))
    samples.add('naru_share_group_depth', labels, depth)
    // Adds the deleted records that the stored state has not counted yet. If the log starts between
    // `startOffset` and `endOffset`, only the record at `startOffset` is known to be unfinished.
    const uncounted =
      logStartOffset >= endOffset
        ? logStartOffset - endOffset + unfinished
        : BigInt(logStartOffset > startOffset)
    const expired = deletedCount + uncounted
    if (logStartOffset !== unknown) samples.add('naru_share_group_expired_offsets', labels, expired)
    const age = ageSeconds(depth, lookup, report.nowMs)
    if (age !== undefined) samples.add('naru_share_group_age_seconds', labels, age)
  }
  for (const name of names) samples.countDropped(name, report.dropped)
}
