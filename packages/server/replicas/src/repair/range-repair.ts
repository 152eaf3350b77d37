/**
 * Repairs one damaged range of a log with the batches of other replicas (the *sources*). Normally
 * those have the same bytes, which are written over the damage as a *patch*. If the replicas have
 * compacted differently, or the others have given up the range, whole segments are replaced
 * instead: see `adoptPrefix`, and docs/internals/decisions/0017-repair-damaged-ranges.md.
 */
import { max, min } from '@naru/base'
import {
  type DamagedRange,
  discardDerivedState,
  type Log,
  LogDirectoryError,
  type OffsetRange,
  readableRange,
  segmentOf,
} from '@naru/log'
import {
  batchesOf,
  endOffsetOf,
  fillerBatch,
  isControl,
  noTimestamp,
  readBatchHeader,
} from '@naru/records'
import type { LocalReplica } from '../partitions/local-replica.ts'
import { compactedOffsetOf, maxPieceBytes, type RepairSource } from './intact-batches.ts'
import { abortMarkersIn } from './orphans.ts'

/** Bounds the memory of one write. */
const maxPatchBytes = 8 << 20

/** Repairs as much of `range` as it can. `log.damage` shows afterwards what remains. */
export async function repairRange(
  replica: LocalReplica,
  range: DamagedRange,
  sources: readonly RepairSource[],
): Promise<void> {
  const { log, directory } = replica
  let hasCopy = false
  let isGivenUp = false
  for (const first of sources.keys()) {
    const batches = await collect(range, sources.slice(first))
    if (batches.length === 0) break
    hasCopy = true
    requireSpace(replica, batches.length - (range.to - range.from))
    // Compaction only removes records, so batches of the same size are the ones that were here.
    const isSame =
      endOffsetOf(batches) === range.endOffset && batches.length === range.to - range.from
    isGivenUp ||= hasStandIns(batches, { log, isSame })
    if (!isGivenUp && (isSame || !mayDiffer(replica, range, sources)))
      await directory.patch(log, range, { batches, position: range.from })
    if (!log.damage.ranges.includes(range)) return
  }
  if (hasCopy || range.baseOffset < log.logStartOffset)
    await adoptPrefix(replica, range, { sources, isGivenUp })
  if (!hasCopy) await repairAfterGap(replica, range, sources)
}

/**
 * Whether a peer's batches include fillers or restored markers in place of the ones that were here.
 * This replica may then have missed `giveUpLosses`, and still has orphans that the peer has
 * abandoned. With only the range patched, they would take the outcome of the next transaction.
 */
function hasStandIns(batches: Buffer, { log, isSame }: { log: Log; isSame: boolean }): boolean {
  return batchesOf(batches).some((batch) => {
    const { lastOffset, maxTimestamp, attributes, recordCount } = readBatchHeader(batch)
    if (maxTimestamp !== noTimestamp || lastOffset < log.logStartOffset) return false
    return isControl(attributes) || (recordCount === 0 && !isSame)
  })
}

/** Whether compaction may have left the replicas with different batches in `range`. */
function mayDiffer(
  { log, config }: LocalReplica,
  range: OffsetRange,
  sources: readonly RepairSource[],
): boolean {
  return config.compaction !== undefined || mostCompacted(log, sources) > range.baseOffset
}

/**
 * Repairs one run of later batches, after every source has failed to supply the first. The run
 * returns to its old position, which leaves room for what an absent replica may still have. That
 * position follows from the size of a peer's gap, or from the end of the range.
 */
async function repairAfterGap(
  replica: LocalReplica,
  range: DamagedRange,
  sources: readonly RepairSource[],
): Promise<void> {
  const { log, directory } = replica
  const { endOffset } = range
  let offset = range.baseOffset
  while (log.damage.ranges.includes(range) && !mayDiffer(replica, range, sources)) {
    const gaps = sources
      .flatMap(({ state }) => state ?? [])
      .filter(({ gapEndOffset }) => offset < gapEndOffset && gapEndOffset < endOffset)
    const measured = gaps.find(({ gapBytes }) => gapBytes > 0 && offset === range.baseOffset)
    const baseOffset = (measured ?? gaps[0])?.gapEndOffset
    if (baseOffset === undefined) return
    const batches = await collect({ baseOffset, endOffset }, sources)
    offset = endOffsetOf(batches) ?? baseOffset
    if (batches.length === 0 || (measured === undefined && offset < endOffset)) continue
    const position = measured ? range.from + measured.gapBytes : range.to - batches.length
    if (hasStandIns(batches, { log, isSame: false })) return
    if (position > range.from && !mayDiffer(replica, range, sources))
      await directory.patch(log, range, { batches, position })
  }
}

/** Takes each batch from the first source that has it intact. */
async function collect(range: OffsetRange, sources: readonly RepairSource[]): Promise<Buffer> {
  const pieces: Buffer[] = []
  let { baseOffset } = range
  let sizeBytes = 0
  for (let index = 0; baseOffset < range.endOffset && sizeBytes < maxPatchBytes;) {
    const piece = await sources[index]?.fetch({ baseOffset, endOffset: range.endOffset })
    if (piece === undefined) break
    pieces.push(piece)
    sizeBytes += piece.length
    baseOffset = endOffsetOf(piece) ?? baseOffset
    index = piece.length === 0 ? index + 1 : 0
  }
  return Buffer.concat(pieces)
}

/**
 * Throws unless the log can grow without using the disk's reserve. An operator may have deleted a
 * segment to free a full disk, and the repair of that segment must not fill the disk again.
 */
function requireSpace({ log, directory }: LocalReplica, bytes: number): void {
  const availableBytes = directory.reserve?.availableBytes ?? Number.POSITIVE_INFINITY
  if (bytes <= 0 || (bytes <= availableBytes && directory.admit(log, bytes))) return
  const message = `Cannot repair ${log.name}: ${directory.path} has no space for ${bytes} bytes`
  throw new LogDirectoryError('LOG_DIRECTORY_FULL', directory.path, message)
}

/**
 * The offset up to which any replica has compacted. The peers count too, because this replica may
 * have copied their batches after they were compacted.
 */
function mostCompacted(log: Log, sources: readonly RepairSource[]): bigint {
  return sources
    .map(({ state }) => state?.compactedOffset ?? 0n)
    .reduce(max, compactedOffsetOf(log))
}

/**
 * Replaces everything up to the end of `range` with the batches of one peer, for replicas that have
 * compacted differently. The range alone would resurrect keys. A peer that has compacted less still
 * has records whose tombstones are gone here. One that has compacted more lacks tombstones whose
 * records are still here. So the peer must have compacted at least as far, and the segments are
 * replaced oldest first, which makes each step equivalent to one of compaction.
 */
async function adoptPrefix(
  { log, directory, state }: LocalReplica,
  range: DamagedRange,
  { sources, isGivenUp }: { sources: readonly RepairSource[]; isGivenUp: boolean },
): Promise<void> {
  const last = segmentOf(log, range.baseOffset)
  const { endOffset } =
    log.damage.ranges.findLast(({ baseOffset }) => segmentOf(log, baseOffset) === last) ?? range
  const target = mostCompacted(log, sources)
  const source = sources.find(
    ({ state }) => state && state.cleanOffset >= target && state.intactEndOffset >= endOffset,
  )
  if (source === undefined) {
    for (const other of sources) await other.fetch({ baseOffset: endOffset, endOffset }, target)
    return
  }
  // The local state may depend on batches that the peer no longer has: a transaction that is open
  // in a snapshot, or an abort whose marker the peer could not restore.
  if (
    isGivenUp &&
    (log.damage.isStateIncomplete || (await abortMarkersIn(state, range)).length > 0)
  )
    await discardDerivedState(log, log.logStartOffset)
  if (last === log.activeSegment && log.isLoaded) log.roll()
  for (const segment of log.segments.slice(0, log.segments.indexOf(last) + 1)) {
    const offsets = readableRange(log, segment)
    if (log.damage.at(range.baseOffset) === undefined) return
    if (offsets.endOffset <= log.logStartOffset) continue
    const content = contentOf(log, offsets, { source, endOffset })
    const compactedOffset = min(target, log.logEndOffset)
    if ((await directory.rewrite(log, segment, { content, compactedOffset })) !== 'done') return
  }
}

/** The batches of a segment: the peer's below `adopted.endOffset`, and then the local ones. */
async function* contentOf(
  log: Log,
  { baseOffset, endOffset }: OffsetRange,
  adopted: { source: RepairSource; endOffset: bigint },
): AsyncGenerator<Buffer> {
  for (let offset = baseOffset; offset < endOffset;) {
    let batches = await (offset < adopted.endOffset
      ? adopted.source.fetch({ baseOffset: offset, endOffset: min(endOffset, adopted.endOffset) })
      : log.read({ offset, upTo: endOffset, maxBytes: maxPieceBytes, minOneBatch: true }))
    const deleted = Number(min(log.logStartOffset, endOffset) - offset)
    if (batches.length === 0 && deleted > 0) {
      const leaderEpoch = log.derived?.epochOf(offset) ?? 0
      batches = fillerBatch({ baseOffset: offset, lastOffsetDelta: deleted - 1, leaderEpoch })
    }
    if (batches.length === 0) {
      const message = `Cannot repair ${log.name}: offset ${offset} is unavailable`
      throw new LogDirectoryError('LOG_UNREADABLE', log.path, message)
    }
    yield batches
    offset = endOffsetOf(batches) as bigint
  }
}
