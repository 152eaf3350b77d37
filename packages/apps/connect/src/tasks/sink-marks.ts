/**
 * Ties the positions of a sink to the history of its input. After a restore, new records take the
 * offsets of the lost ones, and a position beyond the restored end would skip them.
 */
import { type CommittedOffset, formatPartition } from '@naru/client'
import { type HistoryGuard, type Mark, marksField, marksIn } from '@naru/client/internal'
import {
  ConnectError,
  type PartitionOffset,
  RetriableError,
  type StoredOffset,
} from '@naru/connect-api'

/** Adds the marks to offsets that are about to be committed. */
export async function withMarks(
  guard: HistoryGuard,
  offsets: readonly PartitionOffset[],
): Promise<(PartitionOffset & { readonly metadata: string })[]> {
  const marks = await guard.mark(offsets, 'read')
  return marks.map((mark) => {
    const { topic, partition, offset } = mark
    return { topic, partition, offset, metadata: marksField([mark]) }
  })
}

/**
 * Checks the positions of newly assigned partitions, be they the group's or the sink's own. Returns
 * those whose history the group has yet to record, or the next check would blame the restore for
 * what the sink writes from now on.
 *
 * @throws ConnectError if a position is beyond the records that a restore has left.
 */
export async function checkPositions(
  guard: HistoryGuard,
  connector: string,
  { positions, committed }: { positions: PartitionOffset[]; committed: CommittedOffset[] },
): Promise<Mark[]> {
  const stored = new Map(committed.flatMap(marksIn).map((mark) => [formatPartition(mark), mark]))
  const current = await guard.mark(positions, 'read')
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
