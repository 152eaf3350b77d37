/**
 * A coordinator moves groups without members from memory to disk. This file derives the summary
 * that is stored with such a group, by which it is listed and found due for expiry without a load.
 */
import { assert } from '@naru/base'
import { zeroTopicId } from '@naru/model'
import { retentionStartMs } from './group.ts'
import { type GroupSummary, toGroupSummary } from './group-view.ts'
import { Groups } from './groups.ts'
import type { GroupRecord } from './records.ts'
import type { GroupSettings } from './settings.ts'

export type IdleGroupSummary = Pick<GroupSummary, 'kind' | 'protocolType'>

/**
 * `records` are the compacted records of one group, of which there is at least one. Nothing expires
 * until `offsets.retention.minutes` after `idleSinceMs`. That is undefined if the group must stay
 * in memory: it has members, or old offsets that have yet to be rewritten with a topic id.
 */
export function summarizeGroup(
  records: readonly GroupRecord[],
  lastWriteMs: number,
  settings: GroupSettings,
): { idleSinceMs: number | undefined; summary: IdleGroupSummary } {
  const groups = new Groups()
  for (const record of records) groups.replay(record)
  const [group] = groups.all()
  assert(group !== undefined, () => 'A group must have a record to be summarized')
  const { kind, protocolType } = toGroupSummary(group)
  const summary = { kind, protocolType }
  const offsets = records.flatMap((record) => (record.type === 'offset' && record.value) || [])
  const lacksTopicIds = offsets.some(({ topicId }) => topicId === zeroTopicId)
  if (group.members.size > 0 || lacksTopicIds) return { idleSinceMs: undefined, summary }
  // As in Kafka, a share group keeps its position until it is deleted.
  if (group.kind === 'share') return { idleSinceMs: Number.POSITIVE_INFINITY, summary }
  if (group.kind === 'consumer') group.stateTimestampMs = lastWriteMs
  const startsMs = offsets.map((offset) => retentionStartMs(group, offset, settings))
  // A group without offsets is deleted by the next check.
  return { idleSinceMs: startsMs.reduce((a, b) => Math.min(a, b), startsMs[0] ?? 0), summary }
}
