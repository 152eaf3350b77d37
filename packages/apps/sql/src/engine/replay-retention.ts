import type { Source } from '../catalog/source.ts'
import { startPositionOf } from '../start-position.ts'
import type { Environment, NewTopic, QueryStart } from './plan.ts'

/**
 * Kafka's default `retention.ms` plus `segment.ms`. A topic with those defaults has no older
 * records, so an older row indicates a backfill.
 */
const backfillAgeMs = 14 * 86_400_000

/**
 * Gives a new sink topic unlimited retention if its query will read old rows, unless the statement
 * sets a retention. Results have the event time of their input as their timestamp, so a
 * retention that is set on the brokers would delete them within minutes. The built-in one does not.
 */
export async function withReplayRetention(
  topic: NewTopic | undefined,
  sources: readonly Source[],
  start: QueryStart | undefined,
  environment: Environment,
): Promise<{ topic: NewTopic | undefined; warnings: string[] }> {
  const unchanged = { topic, warnings: [] }
  if (!topic?.configs['cleanup.policy']?.includes('delete') || 'retention.ms' in topic.configs)
    return unchanged
  const since = start !== undefined && 'timestamp' in start ? start.timestamp : undefined
  const isEarliest = startPositionOf('persistent', environment.properties) === 'earliest'
  if (start === undefined ? !isEarliest : since === undefined) return unchanged
  for (const source of sources.filter(({ kind, window }) => kind === 'STREAM' || window)) {
    if (await environment.hasBuiltInRetention?.(source.topic)) break
    const time = await environment.findOldRow?.(source, backfillAgeMs, since)
    if (time === undefined) continue
    const warning = `Topic ${topic.name} keeps its rows without a time limit, because ${source.name} has rows from ${new Date(time).toISOString()}, whose results brokers could otherwise delete at once. To choose a limit, set RETENTION_MS, or the topic's retention.ms.`
    const configs = { ...topic.configs, 'retention.ms': '-1' }
    return { topic: { ...topic, configs }, warnings: [warning] }
  }
  return unchanged
}
