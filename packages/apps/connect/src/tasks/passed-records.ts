/**
 * Checks that a table which a sink is about to create will get all its rows. If a user has dropped
 * the sink's table, the sink's offsets are already past the earlier rows, and a new table would
 * silently lack them. The sink's own state may have been dropped too, so this looks at the topic.
 */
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
 * Reads the last records before the sink's position in each partition of a topic. Resolves with
 * `unknown` if a partition shows no row there but may have had some, as after retention.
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
  const starts = await client.offsets(topic, 'earliest')
  const isolationLevel = plan.settings['consumer.override.isolation.level']
  const ends = await client.offsets(topic, 'latest', undefined, isolationLevel)
  const isCompacted = await keepsEveryKey(client, topic)
  const decoder = new RecordPipeline(run, skippingInvalid)
  let isUnknown = false
  for (const [partition, position] of new Map(passed.map((it) => [it.partition, it.offset]))) {
    const [start = 0n, end = 0n] = [starts.get(partition), ends.get(partition)]
    const until = position < end ? position : end
    const from = until - lookbackOffsets > start ? until - lookbackOffsets : start
    let hasRows = false
    for await (const input of read(run, { topic, partition, offset: from }, until)) {
      if (input.value === null) continue
      hasRows = true
      if ((await decoder.decode([input])).records.some(isNeeded)) return 'needed'
    }
    isUnknown ||= !hasRows && from > (isCompacted ? start : 0n)
  }
  return isUnknown ? 'unknown' : 'none'
}

async function* read(
  { client, plan, signal }: TaskRun<SinkPlan>,
  { topic, partition, offset: from }: PartitionOffset,
  until: bigint,
): AsyncGenerator<ConsumedRecord> {
  if (from >= until) return
  const isolationLevel = plan.settings['consumer.override.isolation.level']
  const range = { partitions: [partition], from, until }
  yield* client.consume(topic, { ...range, isolationLevel, signal, tracing: false })
  signal.throwIfAborted()
}
