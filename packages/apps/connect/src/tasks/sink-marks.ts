/**
 * Stops a sink from skipping records after the cluster was restored from a backup. If a partition
 * is restored to offset 80 and the sink is at 100, new records take the offsets 80 to 99, and the
 * sink would never read them. The metadata of each committed offset therefore has a mark, which is
 * checked when the partition is assigned. See docs/internals/RESTORED-POSITIONS.md.
 */
import { type CommittedOffset, formatPartition, type GroupConsumer, NaruError } from '@naru/client'
import { type HistoryGuard, type Mark, marksField, marksIn } from '@naru/client/internal'
import {
  ConnectError,
  type PartitionOffset,
  RetriableError,
  type StoredOffset,
} from '@naru/connect-api'
import { type HeldOffset, storedField } from './backlog-waits.ts'

type MarkedOffset = PartitionOffset & { readonly metadata: string }

/** Adds the marks to offsets that are about to be committed. */
export async function withMarks(
  guard: HistoryGuard,
  offsets: readonly HeldOffset[],
): Promise<MarkedOffset[]> {
  const marks = await guard.mark(offsets, 'read')
  const fields = new Map(offsets.map((it) => [formatPartition(it), storedField(it)]))
  return marks.map((mark) => {
    const { topic, partition, offset } = mark
    return {
      topic,
      partition,
      offset,
      metadata: marksField([mark]) + fields.get(formatPartition(mark)),
    }
  })
}

/** @throws ConnectError if the brokers accept too little metadata for the marks. */
export async function commitMarked(
  consumer: Pick<GroupConsumer, 'commit'>,
  marked: readonly MarkedOffset[],
): Promise<void> {
  try {
    await consumer.commit(marked)
  } catch (cause) {
    if (!NaruError.is(cause) || cause.kafka?.name !== 'OFFSET_METADATA_TOO_LARGE') throw cause
    const length = marked.reduce((longest, { metadata }) => Math.max(longest, metadata.length), 0)
    throw new ConnectError(
      `offset.metadata.max.bytes on the brokers must be >= ${length} to store the sink's position`,
      { cause, hint: 'Raise it, and restart the task.' },
    )
  }
}

interface Positions {
  /** Where the consumer starts. */
  readonly assigned: readonly PartitionOffset[]
  /** What the sink has returned from `open`, which takes precedence. */
  readonly supplied: readonly PartitionOffset[]
  readonly committed: readonly CommittedOffset[]
}

/**
 * Checks the positions of newly assigned partitions, whether the group or the sink has stored them.
 * Returns those that have no mark of the current history, which the caller must commit. The next
 * check would otherwise mistake the sink's new progress for a position from before the restore.
 * A start position that the consumer has not committed is left out.
 *
 * @throws ConnectError if a position is beyond the records that a restore has left.
 */
export async function checkPositions(
  guard: HistoryGuard,
  connector: string,
  { assigned, supplied, committed }: Positions,
): Promise<Mark[]> {
  const stored = new Map(committed.flatMap(marksIn).map((mark) => [formatPartition(mark), mark]))
  const names = new Set(committed.map(formatPartition))
  const positions = [...assigned.filter((at) => names.has(formatPartition(at))), ...supplied]
  const byName = new Map(positions.map((position) => [formatPartition(position), position]))
  const current = await guard.mark(byName.values(), 'read')
  const marks = current.flatMap(({ offset, ...at }) => {
    const mark = stored.get(formatPartition(at))
    return mark === undefined ? [] : { ...mark, offset }
  })
  await requireRestored(guard, connector, marks)
  return current.filter((mark) => {
    const { history, topicTag } = stored.get(formatPartition(mark)) ?? {}
    return history !== mark.history || topicTag !== mark.topicTag
  })
}

/** Implements `SinkTaskContext.checkOffset`. */
export async function checkStoredOffset(
  guard: HistoryGuard,
  connector: string,
  stored: StoredOffset,
): Promise<number> {
  const [mark] = await guard.mark([stored], 'read')
  if (mark === undefined) throw new RetriableError(`The topic ${stored.topic} does not exist`)
  await requireRestored(guard, connector, [{ ...mark, history: stored.history ?? mark.history }])
  return mark.history
}

async function requireRestored(guard: HistoryGuard, connector: string, marks: readonly Mark[]) {
  const mismatch = await guard.findMismatch(marks)
  if (mismatch === undefined) return
  const path = `/connectors/${connector}`
  throw new ConnectError(
    `Connector ${connector} cannot continue after the restore of the cluster: ${mismatch}`,
    {
      hint: `PUT ${path}/stop, then PATCH ${path}/offsets with the restored ends, and PUT ${path}/resume. If the sink keeps offsets in its target system, remove those first`,
    },
  )
}
