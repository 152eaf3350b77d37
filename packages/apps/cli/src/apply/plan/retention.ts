/** Finds the records that a change of topic configs puts at risk. */
import { formatBytes } from '@naru/base'
import { parseTopicConfig, type TopicConfigName, topicConfigKey } from '@naru/model'
import type { Loss } from './change.ts'

export const retentionKeys = [
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'delete.retention.ms',
  'min.compaction.lag.ms',
  'remote.storage.enable',
  'local.retention.ms',
  'local.retention.bytes',
] as const satisfies readonly TopicConfigName[]

/** The values in force for `retentionKeys`, in their order. Undefined if one is unknown. */
export type Retention = readonly (string | undefined)[]

export function lossesBetween(topic: string, from: Retention, to: Retention): Loss[] {
  if (from.every((value, index) => value === to[index])) return []
  const unknown = retentionKeys.find((_, index) => [from[index], to[index]].includes(undefined))
  if (unknown !== undefined)
    return [{ topic, reason: `the default of ${unknown} applies, which you may not read` }]
  const [before, after] = [parse(from), parse(to)]
  const losses: Loss[] = []
  const add = (reason: string, kept = {}) => losses.push({ topic, reason, ...kept })
  if (after.ms < before.ms)
    add(`retention shrinks from ${time(before.ms)} to ${time(after.ms)}`, { keptMs: after.ms })
  if (after.bytes < before.bytes) {
    const reason = `retention shrinks from ${size(before.bytes)} to ${size(after.bytes)} per partition`
    add(reason, { keptBytes: after.bytes })
  }
  if (after.compaction && !before.compaction)
    add('compaction keeps only the last record of each key')
  if (after.compaction && before.compaction) {
    const { deleteRetentionMs, minLagMs } = after.compaction
    if (deleteRetentionMs < before.compaction.deleteRetentionMs)
      add(`tombstones expire after ${time(deleteRetentionMs)}`, { keptMs: deleteRetentionMs })
    if (minLagMs < before.compaction.minLagMs)
      add(`records are compacted after ${time(minLagMs)}`, { keptMs: minLagMs })
  }
  if (before.isTiered && !after.isTiered) add('the records in the object store are deleted')
  if (after.localMs < Math.min(before.localMs, after.ms))
    add(`brokers drop uploaded records after ${time(after.localMs)}`, { keptMs: after.localMs })
  if (after.localBytes < Math.min(before.localBytes, after.bytes)) {
    const keptBytes = after.localBytes
    add(`brokers drop uploaded records beyond ${size(keptBytes)} per partition`, { keptBytes })
  }
  return losses
}

/** Interprets the values as a broker does. */
function parse(values: Retention) {
  const byName = new Map<string, string | undefined>(
    retentionKeys.map((name, index) => [name, values[index]]),
  )
  const { retentionMs, retentionBytes, compaction, tiering } = parseTopicConfig(
    (name) => byName.get(name) ?? (topicConfigKey(name)?.default as string),
  )
  const limit = (value: number) => (value < 0 ? Infinity : value)
  const isTiered = byName.get('remote.storage.enable') === 'true'
  return {
    ms: limit(retentionMs),
    bytes: limit(retentionBytes),
    compaction,
    isTiered,
    localMs: limit(isTiered ? tiering.localRetention.retentionMs : retentionMs),
    localBytes: limit(isTiered ? tiering.localRetention.retentionBytes : retentionBytes),
  }
}

const units = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 })
const size = (bytes: number) => (bytes === Infinity ? 'unlimited' : formatBytes(bytes))

function time(ms: number): string {
  if (ms === Infinity) return 'unlimited'
  const [unit, length] = units.find(([, each]) => ms > 0 && ms % each === 0) ?? ['ms', 1]
  return `${ms / length}${unit}`
}
