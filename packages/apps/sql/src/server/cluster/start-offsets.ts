/**
 * Sets where a new query starts, by committing offsets for its consumer group. That happens before
 * the query is written to the command topic, so every server finds the same start.
 */
import { formatPartition, type Position, type TopicPartition } from '@naru/client'
import { fence, findUndrained } from '@naru/streams/internal'
import { SqlError } from '../../errors.ts'
import type { ClusterContext } from '../config.ts'

type Offset = TopicPartition & { readonly offset: bigint }

interface Predecessor {
  readonly queryId: string
  readonly applicationId: string
  readonly isPaused: boolean
  /** Whether the rows in its repartition topics are all that a handover could lose. */
  readonly isStateless: boolean
}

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

/**
 * Starts a query where its predecessor stopped, by copying the committed offsets. A partition
 * without an offset is read from its beginning.
 *
 * A slow server may still run a paused predecessor, so its group's members are fenced first. A
 * server that rejoins learns of the pause before it processes a row (pause-gate.ts).
 */
export async function startAfter(
  context: ClusterContext,
  applicationId: string,
  topics: readonly string[],
  { queryId, applicationId: previous, isPaused, isStateless }: Predecessor,
): Promise<void> {
  const { client } = context
  const all = isPaused
    ? await fence(client, previous)
    : await client.admin.groups.offsets(previous, { requireStable: true })
  const undrained = isPaused && isStateless && (await findUndrained(client, previous, all))
  if (undrained) {
    const message = `START_FROM would lose rows that ${queryId} has read, but still holds in ${undrained.topic}`
    const hint = `Stop the producers of its input, run RESUME ${queryId}, and pause it when it has no lag.`
    throw new SqlError('IN_USE', message, { hint })
  }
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
