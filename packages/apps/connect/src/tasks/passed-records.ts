/** Reads the last records that a sink has passed, for what its earlier runs have known. */
import { max, min } from '@naru/base'
import type { ConsumedRecord } from '@naru/client'
import type { PartitionOffset, SinkRecord } from '@naru/connect-api'
import type { SinkPlan } from '../config/planner.ts'
import { RecordPipeline, skippingInvalid } from './record-pipeline.ts'
import { keepsEveryKey } from './sink-gaps.ts'
import { sinkGroupOf, type TaskRun } from './task.ts'

/**
 * Whether a record is needed depends on its table version, which never falls within a partition.
 * The last row would therefore suffice, but tombstones and transaction markers may follow it.
 */
const lookbackOffsets = 100n

/**
 * Checks that a table which a sink is about to create will get all its rows. If a user has dropped
 * the sink's table, the sink's offsets are already past the earlier rows, and a new table would
 * silently lack them. The sink's own state may have been dropped too, so this looks at the topic.
 * Resolves with `unknown` if a partition shows no row but may have had some, as after retention.
 * @param own The positions of this task, which are ahead of the committed ones.
 */
export async function findPassedRecords(
  run: TaskRun<SinkPlan>,
  topic: string,
  own: readonly PartitionOffset[],
  isNeeded: (record: SinkRecord) => boolean,
): Promise<'needed' | 'unknown' | 'none'> {
  const { client, plan } = run
  const groupId = sinkGroupOf(plan.resolved)
  const committed = await client.admin.groups.offsets(groupId, { requireStable: false })
  const passed = [...committed, ...own].filter((it) => it.topic === topic && it.offset > 0n)
  if (passed.length === 0) return 'none'
  const isCompacted = await keepsEveryKey(client, topic)
  const decoder = new RecordPipeline(run, skippingInvalid)
  let isUnknown = false
  for (const range of await rangesBefore(run, topic, passed)) {
    let hasRows = false
    for await (const input of rowsIn(run, range)) {
      hasRows = true
      if ((await decoder.decode([input])).records.some(isNeeded)) return 'needed'
    }
    isUnknown ||= !hasRows && range.from > (isCompacted ? range.start : 0n)
  }
  return isUnknown ? 'unknown' : 'none'
}

/** Returns the latest row of each topic before the positions. */
export async function lastPassedRows(
  run: TaskRun<SinkPlan>,
  positions: readonly PartitionOffset[],
): Promise<ConsumedRecord[]> {
  const passed = positions.filter(({ offset }) => offset > 0n)
  const latest = new Map<string, ConsumedRecord>()
  for (const [topic, ofTopic] of Map.groupBy(passed, (it) => it.topic)) {
    for (const range of await rangesBefore(run, topic, ofTopic)) {
      const row = (await Array.fromAsync(rowsIn(run, range))).at(-1)
      if (row && row.timestamp >= (latest.get(topic) ?? row).timestamp) latest.set(topic, row)
    }
  }
  return [...latest.values()]
}

interface Range {
  readonly topic: string
  readonly partition: number
  /** The partition's log start offset. */
  readonly start: bigint
  readonly from: bigint
  readonly until: bigint
}

/** Of two positions in one partition, the later entry counts. */
async function rangesBefore(
  { client, plan }: TaskRun<SinkPlan>,
  topic: string,
  positions: readonly PartitionOffset[],
): Promise<Range[]> {
  const starts = await client.offsets(topic, 'earliest')
  const isolationLevel = plan.settings['consumer.override.isolation.level']
  const ends = await client.offsets(topic, 'latest', undefined, isolationLevel)
  const offsets = new Map(positions.map((it) => [it.partition, it.offset]))
  return [...offsets].map(([partition, offset]) => {
    const [start, until] = [starts.get(partition) ?? 0n, min(offset, ends.get(partition) ?? 0n)]
    return { topic, partition, start, from: max(start, until - lookbackOffsets), until }
  })
}

async function* rowsIn(
  { client, plan, signal }: TaskRun<SinkPlan>,
  { topic, partition, from, until }: Range,
): AsyncGenerator<ConsumedRecord> {
  if (from >= until) return
  const isolationLevel = plan.settings['consumer.override.isolation.level']
  const options = { partitions: [partition], from, until, isolationLevel, signal, tracing: false }
  for await (const record of client.consume(topic, options)) if (record.value !== null) yield record
  signal.throwIfAborted()
}
