/**
 * Finds the *orphans* of a loss: intact batches of a transaction whose marker may be lost.
 *
 * A replica that replays the log gives a batch the outcome of its producer's next marker. Suppose
 * that the commit marker of T1 is lost, and the producer's next transaction is aborted. A new
 * replica would hide the records of T1, and compact them away. With the outcomes reversed, it would
 * serve aborted records. Without a next transaction, T1 would block `read_committed` for good.
 *
 * If the leader's state has seen the lost markers, they are restored at lost offsets, and the
 * orphans need no change. Otherwise the orphans are *abandoned*: given up with the loss.
 */
import { max, min } from '@naru/base'
import type { Log, OffsetRange } from '@naru/log'
import type { ProducerEntry } from '@naru/partition'
import { batchesOf, decodeMarker, isControl, isTransactional, readBatchHeader } from '@naru/records'
import type { PartitionState } from '../partitions/partition-state.ts'

export interface RestoredMarker {
  readonly offset: bigint
  readonly producerId: bigint
  readonly isCommit: boolean
}

/** Both lists are in no particular order. */
export interface Orphans {
  readonly markers: RestoredMarker[]
  readonly abandoned: OffsetRange[]
}

export interface Scan {
  /** The log's batches in order, with fillers for the losses. */
  readonly content: AsyncIterable<Buffer>
  /** The producers that have an open transaction where `content` begins. */
  readonly openEntries: readonly ProducerEntry[]
  /** Ascending. */
  readonly losses: readonly OffsetRange[]
  /** The lost offsets that no commit marker may take. */
  readonly reserved: readonly bigint[]
}

/** The batches of a producer between two of its intact markers, as far as they precede a loss. */
interface Run {
  readonly producerId: bigint
  readonly batches: readonly OffsetRange[]
  /** The offset of the marker that follows, or else the log end offset. */
  readonly endOffset: bigint
  readonly endsWithCommit: boolean
}

/** Committed batches that need a marker after the last of them, and below `limit`. */
interface Commit {
  readonly producerId: bigint
  readonly batches: OffsetRange[]
  readonly limit: bigint
}

export async function findOrphans(
  { log, state }: { readonly log: Log; readonly state: PartitionState },
  scan: Scan,
): Promise<Orphans> {
  // A transaction that ends during the scan has lost no marker.
  const open = firstOffsetsOf(state.producers.unstable.openEntries)
  const runs = await findRuns(scan, log.logEndOffset)
  if (log.damage.isStateIncomplete)
    return { markers: [], abandoned: runs.flatMap(({ batches }) => batches) }
  const markers: RestoredMarker[] = []
  for (const loss of scan.losses) markers.push(...(await abortMarkersIn(state, loss)))
  const commits: Commit[] = []
  for (const run of runs) commits.push(...(await commitsOf(run, state, open.get(run.producerId))))
  // The exact offset of a commit marker is unknown and does not matter. Serving the lowest limit
  // first finds a place for every marker, because each of them had one.
  const taken = new Set([...scan.reserved, ...markers.map(({ offset }) => offset)])
  const abandoned: OffsetRange[] = []
  for (const { producerId, batches, limit } of commits.sort((a, b) => Number(a.limit - b.limit))) {
    const window = { baseOffset: (batches.at(-1) as OffsetRange).endOffset, endOffset: limit }
    const offset = firstFreeOffset(scan.losses, window, taken)
    if (offset === undefined) abandoned.push(...batches)
    else {
      taken.add(offset)
      markers.push({ offset, producerId, isCommit: true })
    }
  }
  return { markers, abandoned }
}

/** The abort markers in `range` that the index of aborted transactions remembers. */
export async function abortMarkersIn(
  state: Pick<PartitionState, 'aborted'>,
  { baseOffset, endOffset }: OffsetRange,
): Promise<RestoredMarker[]> {
  const { aborted } = await state.aborted.overlapping(baseOffset, endOffset)
  return aborted
    .filter(({ lastOffset }) => lastOffset < endOffset)
    .map(({ producerId, lastOffset }) => ({ offset: lastOffset, producerId, isCommit: false }))
}

async function findRuns({ content, openEntries, losses }: Scan, logEndOffset: bigint) {
  const runs: Run[] = []
  const lastLoss = losses.at(-1)?.baseOffset ?? 0n
  /** Each producer's batches since its last intact marker. */
  const unended = new Map<bigint, OffsetRange[]>()
  for (const [producerId, baseOffset] of firstOffsetsOf(openEntries))
    unended.set(producerId, [{ baseOffset, endOffset: baseOffset + 1n }])
  const end = (producerId: bigint, endOffset: bigint, endsWithCommit: boolean) => {
    const lostFrom = losses.findLast(({ baseOffset }) => baseOffset < endOffset)?.baseOffset ?? 0n
    const batches = unended.get(producerId)?.filter(({ baseOffset }) => baseOffset < lostFrom) ?? []
    if (batches.length > 0) runs.push({ producerId, batches, endOffset, endsWithCommit })
    unended.delete(producerId)
  }
  for await (const batches of content) {
    for (const batch of batchesOf(batches)) {
      const header = readBatchHeader(batch)
      const { producerId, baseOffset, lastOffset, attributes } = header
      if (baseOffset >= lastLoss && unended.size === 0) return runs
      if (!isTransactional(attributes)) continue
      if (isControl(attributes)) {
        const marker = decodeMarker(batch, header)
        if (marker) end(producerId, baseOffset, marker.isCommit)
      } else if (baseOffset < lastLoss) {
        const ranges = unended.get(producerId) ?? []
        ranges.push({ baseOffset, endOffset: lastOffset + 1n })
        unended.set(producerId, ranges)
      }
    }
  }
  for (const producerId of unended.keys()) end(producerId, logEndOffset, false)
  return runs
}

/**
 * The committed batches of a run, grouped by the aborted or open transaction that follows them.
 * Consecutive committed transactions can share one marker. `openOffset` is where the producer's
 * open transaction begins.
 */
async function commitsOf(
  { producerId, batches, endOffset, endsWithCommit }: Run,
  state: PartitionState,
  openOffset = endOffset,
): Promise<Commit[]> {
  const { baseOffset } = batches[0] as OffsetRange
  const { aborted } = await state.aborted.overlapping(baseOffset, endOffset)
  const own = aborted.filter((it) => it.producerId === producerId)
  const limitOf = (batch: OffsetRange) =>
    own.find(({ lastOffset }) => lastOffset > batch.baseOffset)?.firstOffset ??
    min(openOffset, endOffset)
  const committed = batches.filter((batch) => batch.baseOffset < limitOf(batch))
  return [...Map.groupBy(committed, limitOf)]
    .filter(([limit]) => limit < endOffset || !endsWithCommit)
    .map(([limit, batches]) => ({ producerId, batches, limit }))
}

function firstFreeOffset(
  losses: readonly OffsetRange[],
  window: OffsetRange,
  taken: ReadonlySet<bigint>,
): bigint | undefined {
  for (const loss of losses) {
    const end = min(loss.endOffset, window.endOffset)
    for (let offset = max(loss.baseOffset, window.baseOffset); offset < end; offset++)
      if (!taken.has(offset)) return offset
  }
  return undefined
}

/** The first offsets of open transactions, by producer id. */
function firstOffsetsOf(entries: Iterable<ProducerEntry>): Map<bigint, bigint> {
  const offsets = new Map<bigint, bigint>()
  for (const { producerId, transactionFirstOffset } of entries)
    if (transactionFirstOffset !== undefined) offsets.set(producerId, transactionFirstOffset)
  return offsets
}
