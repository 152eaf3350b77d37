/**
 * Sets where a new query starts, by committing offsets for its consumer group. That happens before
 * the query is written to the command topic, so every server finds the same start.
 */
import { formatPartition, type Position, type TopicPartition } from '@naru/client'
import type { ClusterContext } from '../config.ts'

type Offset = TopicPartition & { readonly offset: bigint }

export async function startAt(
  context: ClusterContext,
  applicationId: string,
  topics: readonly string[],
  position: Position,
): Promise<void> {
  const offsets: Offset[] = []
  for (const topic of topics) {
    const found = await context.client.offsets(topic, position, undefined, 'read_committed')
    for (const [partition, offset] of found) offsets.push({ topic, partition, offset })
  }
  await commit(context, applicationId, offsets)
}

/** Warns of each topic whose deleted records may include some from `timestamp` on. */
export async function deletedInputWarnings(
  { client }: ClusterContext,
  topics: readonly string[],
  timestamp: number,
): Promise<string[]> {
  const warnings: string[] = []
  for (const topic of topics) {
    const found = await client.offsets(topic, { timestamp: BigInt(timestamp) })
    for (const [partition, offset] of await client.offsets(topic, 'earliest')) {
      if (offset === 0n || (found.get(partition) ?? offset) > offset) continue
      warnings.push(
        `${formatPartition({ topic, partition })} has no record from before START_FROM, and its offsets below ${offset} were deleted, so the query may miss rows`,
      )
      break
    }
  }
  return warnings
}

/** Copies the offsets of another query. A partition without one is read from its beginning. */
export async function startAfter(
  context: ClusterContext,
  applicationId: string,
  topics: readonly string[],
  all: readonly Offset[],
): Promise<void> {
  const offsets = all.flatMap(({ topic, partition, offset }) =>
    topics.includes(topic) ? { topic, partition, offset } : [],
  )
  await commit(context, applicationId, offsets)
}

/** The metadata is left out, because its event time belongs to state that the new query lacks. */
async function commit({ client }: ClusterContext, groupId: string, offsets: readonly Offset[]) {
  if (offsets.length === 0) return
  const entries = offsets.map((entry) => ({ ...entry, leaderEpoch: -1, metadata: '' }))
  await client.admin.groups.commit(groupId, entries)
}
