import type { GroupContext } from './context.ts'
import { type Group, subscribedTopics } from './group.ts'
import type { CommittedOffset } from './records.ts'

/**
 * Retention runs from the time the group became empty, or from the commit time if no member
 * subscribes to the topic (KIP-211).
 */
export function isOffsetExpired(
  group: Group,
  { topic, value }: { topic: string; value: CommittedOffset },
  context: GroupContext,
): boolean {
  const { timestampMs, settings } = context
  const { commitTimestamp, expireTimestamp } = value
  if (isSubscribed(group, topic, context)) return false
  if (expireTimestamp >= 0n) return BigInt(timestampMs) >= expireTimestamp
  const isEmptied = group.state === 'Empty' && group.protocolType !== null
  const unusedSinceMs = isEmptied ? group.stateTimestampMs : Number(commitTimestamp)
  return timestampMs - unusedSinceMs >= settings.offsetsRetentionMs
}

function isSubscribed(group: Group, topic: string, context: GroupContext): boolean {
  if (group.state === 'Empty') return false
  if (group.kind === 'classic' && group.state !== 'Stable') return true
  return subscribedTopics(group, context)?.has(topic) ?? true
}
