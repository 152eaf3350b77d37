/**
 * Finds and gives up *losses*: damaged offsets of which no replica has an intact copy.
 *
 * Giving up a loss rewrites its segment with empty batches (*fillers*) at those offsets, as if
 * compaction had removed the records. Only an operator may ask for that, and only while every
 * replica responds, because an absent one may return with the records. See
 * docs/internals/decisions/0017-repair-damaged-ranges.md.
 */
import { runSliced } from '@naru/async'
import { max, min, TimeSlicer } from '@naru/base'
import {
  discardDerivedState,
  type Log,
  LogDirectoryError,
  type OffsetRange,
  readableRange,
  recordDamage,
} from '@naru/log'
import { isError, kafkaErrors, type Result } from '@naru/model'
import { type ProducerEntry, ProducerState } from '@naru/partition'
import {
  assignOffset,
  batchesOf,
  emptiedBatch,
  encodeMarker,
  endOffsetOf,
  fillerBatch,
  isControl,
  isKeyed,
  isTransactional,
  noTimestamp,
  readBatchHeader,
  type SequenceEnd,
  sequenceEndBatch,
} from '@naru/records'
import type { LocalReplica } from '../partitions/local-replica.ts'
import { restoreProducers } from '../partitions/producer-snapshots.ts'
import { maxPieceBytes, type RepairSource } from './intact-batches.ts'
import { abortMarkersIn, findOrphans, type RestoredMarker } from './orphans.ts'

type Segment = Log['activeSegment']

/** A batch stores its last offset as an int32 delta. */
const maxFillerOffsets = 2n ** 31n - 1n

/** What every replica must rewrite. Each list of ranges is ascending. */
export interface LossPlan {
  /** The offsets of which no replica has an intact copy. */
  readonly losses: OffsetRange[]
  /** The orphans that are given up too (see orphans.ts). */
  readonly abandoned: OffsetRange[]
  /** The transaction markers that take the place of fillers. */
  readonly markers: RestoredMarker[]
  /**
   * The producers whose latest record is lost. A replica that replays the log must still learn
   * their sequences, or it would reject their next batches as out of order.
   */
  readonly sequenceEnds: SequenceEnd[]
}

/**
 * Reads the log from `minOffset` on, and plans to give up its losses. Fails if a peer cannot tell
 * whether it has a damaged offset.
 */
export async function planLosses(
  replica: Pick<LocalReplica, 'log' | 'state'>,
  sources: readonly RepairSource[],
  minOffset: bigint,
): Promise<Result<LossPlan>> {
  const { log } = replica
  const damaged: OffsetRange[] = []
  for (const segment of segmentsFrom(log, minOffset))
    damaged.push(...(await recordDamage(log, segment)))
  const losses = await findLosses(log, sources, minOffset)
  if (isError(losses)) return losses
  if (losses.length === 0) return { losses, abandoned: [], markers: [], sequenceEnds: [] }
  const fixed = { baseOffset: 0n, endOffset: max(minOffset, log.logStartOffset) }
  // A transaction may have begun in a segment that is deleted, or only in the object store.
  const [first = log.activeSegment] = segmentsFrom(log, minOffset)
  const producers = new ProducerState()
  const baseOffset = await restoreProducers(log, { producers }, first.baseOffset)
  const range = { baseOffset, endOffset: log.confirmedOffset }
  const content = contentOf(log, range, {
    damaged,
    losses: [fixed, ...losses],
    standIns: [],
    sources,
  })
  const { openEntries } = producers.unstable
  const search = findSequenceEnds(replica.state.producers.entries(), losses)
  const sequenceEnds = await runSliced(search, new TimeSlicer(log.storage.clock))
  const reserved = sequenceEnds.map(({ lastOffset }) => lastOffset)
  const scan = { content, openEntries, losses, reserved }
  const { abandoned, markers } = await findOrphans(replica, scan)
  const rewritable = abandoned.filter(({ endOffset }) => endOffset > fixed.endOffset)
  return { losses, abandoned: mergeRanges(rewritable), markers, sequenceEnds }
}

function* findSequenceEnds(producers: Iterable<ProducerEntry>, losses: readonly OffsetRange[]) {
  const ends: SequenceEnd[] = []
  for (const { producerId, epoch: producerEpoch, batches } of producers) {
    yield
    const last = batches.at(-1)
    if (last === undefined || isKeyed(producerId)) continue
    const { lastOffset, lastSequence, timestamp } = last
    if (losses.some(containing(lastOffset)))
      ends.push({ producerId, producerEpoch, lastOffset, lastSequence, timestamp })
  }
  return ends
}

async function findLosses(
  log: Log,
  sources: readonly RepairSource[],
  minOffset: bigint,
): Promise<Result<OffsetRange[]>> {
  const losses: OffsetRange[] = []
  for (const { baseOffset, endOffset } of log.damage.ranges) {
    if (endOffset <= minOffset) continue
    for (let offset = baseOffset; offset < endOffset;) {
      const copy = await findCopy(log, { baseOffset: offset, endOffset }, sources)
      if (isError(copy)) return copy
      const lostFrom = [offset, minOffset, log.logStartOffset].reduce(max)
      offset = copy.endOffset
      if (copy.batches === undefined && offset > lostFrom)
        losses.push({ baseOffset: lostFrom, endOffset: offset })
    }
  }
  return mergeRanges(losses)
}

/**
 * Rewrites the segments that hold the plan's losses and orphans. Other damage in those segments is
 * repaired from the peers. Returns false if a segment has changed meanwhile, so that the call must
 * be repeated. Throws a LogDirectoryError.
 *
 * The oldest segment comes first, so that no loss disappears before its orphans have been handled.
 */
export async function giveUpLosses(
  replica: Pick<LocalReplica, 'log' | 'directory' | 'state'>,
  sources: readonly RepairSource[],
  plan: LossPlan,
): Promise<boolean> {
  const { log, directory } = replica
  const { losses, abandoned } = plan
  const affected = () => log.damage.ranges.filter((range) => losses.some(overlapping(range)))
  const ranges = [...affected(), ...abandoned]
  // A consumer discards a producer's records from the start of an aborted transaction up to its
  // marker, so every abort that this replica reports needs one, even if the leader knows of none.
  const markers = [...plan.markers]
  for (const range of affected()) markers.push(...(await abortMarkersIn(replica.state, range)))
  const standIns = standInsOf(markers, plan.sequenceEnds)
  // A state that has not seen a lost marker would keep its transaction open for good, even if no
  // batch of it is left. So would a replay from a snapshot that has seen such a batch.
  const isStale = abandoned.length > 0 || log.damage.isStateIncomplete
  const [first] = mergeRanges([...losses, ...abandoned])
  const discardState = async () => {
    if (isStale && first !== undefined) await discardDerivedState(log, first.baseOffset)
  }
  await discardState()
  for (const segment of segmentsFrom(log, 0n)) {
    if (!ranges.some(overlapping(readableRange(log, segment)))) continue
    if (segment === log.activeSegment) log.roll()
    const damaged = await recordDamage(log, segment)
    const replacements = { damaged, losses, standIns, sources }
    const batches = contentOf(log, readableRange(log, segment), replacements)
    const replacement = {
      content: withoutOrphans(batches, abandoned),
      compactedOffset: log.compactedOffset,
    }
    const outcome = await directory.rewrite(log, segment, replacement)
    if (outcome === 'full') {
      const message = `Cannot repair ${log.name}: ${directory.path} has no space to copy a segment`
      throw new LogDirectoryError('LOG_DIRECTORY_FULL', directory.path, message)
    }
    if (outcome !== 'done') return false
  }
  // A change of role may have replayed the log meanwhile.
  await discardState()
  return affected().length === 0
}

/** An abandoned batch keeps its sequence numbers, so that a new replica lets its producer go on. */
async function* withoutOrphans(
  content: AsyncIterable<Buffer>,
  abandoned: readonly OffsetRange[],
): AsyncGenerator<Buffer> {
  const convert = (batch: Buffer) => {
    const header = readBatchHeader(batch)
    if (!isTransactional(header.attributes) || isControl(header.attributes)) return batch
    if (!abandoned.some(containing(header.baseOffset))) return batch
    return emptiedBatch({ ...header, attributes: 0 })
  }
  for await (const batches of content) yield Buffer.concat(Array.from(batchesOf(batches), convert))
}

/** Sorts disjoint ranges, and joins the adjacent ones. */
export function mergeRanges(ranges: readonly OffsetRange[]): OffsetRange[] {
  const merged: OffsetRange[] = []
  for (const range of ranges.toSorted((a, b) => Number(a.baseOffset - b.baseOffset))) {
    const first = merged.at(-1)?.endOffset === range.baseOffset ? merged.pop() : undefined
    merged.push({ baseOffset: (first ?? range).baseOffset, endOffset: range.endOffset })
  }
  return merged
}

/**
 * Where the log can start if its first segment files are missing, and every peer lacks their
 * records too. Undefined otherwise. Corrupt bytes do not count: they may become readable again.
 */
export async function startAfterLostFiles(
  log: Log,
  sources: readonly RepairSource[],
): Promise<bigint | undefined> {
  const [range] = log.damage.ranges
  if (range === undefined || range.baseOffset > log.logStartOffset || range.to > 0) return undefined
  let { baseOffset } = range
  while (baseOffset < range.endOffset) {
    const copy = await findCopy(log, { baseOffset, endOffset: range.endOffset }, sources)
    if (isError(copy) || copy.batches !== undefined) break
    baseOffset = copy.endOffset
  }
  return baseOffset > log.logStartOffset ? baseOffset : undefined
}

/** The start of a range, up to `endOffset`. `batches` is undefined if no peer has any of it. */
interface Copy {
  readonly batches: Buffer | undefined
  readonly endOffset: bigint
}

async function findCopy(
  log: Log,
  range: OffsetRange,
  sources: readonly RepairSource[],
): Promise<Result<Copy>> {
  for (const source of sources) {
    const batches = await source.fetch(range)
    if (batches.length > 0) return { batches, endOffset: endOffsetOf(batches) as bigint }
  }
  const { baseOffset } = range
  let { endOffset } = range
  for (const { peer, state } of sources) {
    const rejection = (reason: string) =>
      kafkaErrors.INVALID_REQUEST.withMessage(
        `Cannot give up offset ${baseOffset} of ${log.name}: broker ${peer.nodeId} ${reason}`,
      )
    if (state === undefined)
      return rejection(
        'may have it, but is unavailable. Start it, or move the partition to only its other replicas',
      )
    if (state.logEndOffset <= baseOffset) {
      // A filler would be replicated, and a producer would then take its lost record for stored.
      if (peer.isComplete) return rejection('shows that it was never committed, and will take over')
    } else if (state.gapEndOffset > baseOffset) endOffset = min(endOffset, state.gapEndOffset)
    else if (baseOffset < log.logStartOffset) endOffset = min(endOffset, log.logStartOffset)
    else return rejection('has not caught up with the leader. Try again')
  }
  return { batches: undefined, endOffset }
}

/** A batch of one offset that takes the place of a filler, to preserve a producer's state. */
interface StandIn {
  readonly offset: bigint
  readonly batch: Buffer
}

/** Returns them in ascending order. */
function standInsOf(markers: readonly RestoredMarker[], ends: readonly SequenceEnd[]): StandIn[] {
  const standIns = markers.map(({ offset, producerId, isCommit }): StandIn => {
    // The marker's epochs are lost. The lowest ones fence no producer.
    const fields = { producerId, producerEpoch: 0, isCommit, coordinatorEpoch: 0 }
    return { offset, batch: encodeMarker(fields, noTimestamp) }
  })
  for (const end of ends) standIns.push({ offset: end.lastOffset, batch: sequenceEndBatch(end) })
  return standIns.sort((a, b) => Number(a.offset - b.offset))
}

interface Replacements {
  /** The segment's damage. Unlike `log.damage`, it includes that of deleted records. */
  readonly damaged: readonly OffsetRange[]
  readonly losses: OffsetRange[]
  readonly standIns: readonly StandIn[]
  readonly sources: readonly RepairSource[]
}

async function* contentOf(
  log: Log,
  { baseOffset, endOffset: upTo }: OffsetRange,
  replacements: Replacements,
): AsyncGenerator<Buffer> {
  for (let offset = baseOffset; offset < upTo;) {
    const damage = log.damage.at(offset) ?? replacements.damaged.find(containing(offset))
    const read = { offset, upTo, maxBytes: maxPieceBytes, minOneBatch: true }
    const batches = await (damage === undefined
      ? log.read({ ...read, ignoreStartOffset: true })
      : replace(log, { baseOffset: offset, endOffset: min(damage.endOffset, upTo) }, replacements))
    if (batches.length === 0) throw unreadable(log, `offset ${offset} has been removed meanwhile`)
    yield batches
    offset = endOffsetOf(batches) as bigint
  }
}

/** Returns the first batches that take the place of a damaged range. */
async function replace(log: Log, range: OffsetRange, { losses, standIns, sources }: Replacements) {
  const { baseOffset } = range
  const fillUpTo = (end: bigint) =>
    fill(log, { baseOffset, endOffset: min(end, range.endOffset) }, standIns)
  const loss = losses.find(containing(baseOffset))
  if (loss !== undefined) return fillUpTo(loss.endOffset)
  const copy = await findCopy(log, range, sources)
  if (isError(copy)) throw new LogDirectoryError('LOG_UNREADABLE', log.path, copy.message)
  if (copy.batches !== undefined) return copy.batches
  if (baseOffset < log.logStartOffset) return fillUpTo(min(copy.endOffset, log.logStartOffset))
  throw unreadable(log, `offset ${baseOffset} is lost too, but the request does not give it up`)
}

/** Returns fillers and stand-ins for the start of `range`, within one leader epoch. */
function fill(log: Log, range: OffsetRange, standIns: readonly StandIn[]): Buffer {
  let { baseOffset } = range
  const leaderEpoch = log.derived?.epochOf(baseOffset) ?? 0
  const endOffset = endOfEpoch(log, baseOffset, min(range.endOffset, baseOffset + maxFillerOffsets))
  const batches: Buffer[] = []
  const fillUpTo = (end: bigint) => {
    const lastOffsetDelta = Number(end - baseOffset) - 1
    if (end > baseOffset) batches.push(fillerBatch({ baseOffset, lastOffsetDelta, leaderEpoch }))
  }
  for (const { offset, batch } of standIns) {
    if (offset < baseOffset || offset >= endOffset) continue
    fillUpTo(offset)
    assignOffset(batch, 0, { baseOffset: offset, leaderEpoch })
    batches.push(batch)
    baseOffset = offset + 1n
  }
  fillUpTo(endOffset)
  return Buffer.concat(batches)
}

/** The first offset after `offset` that has another leader epoch, but at most `limit`. */
function endOfEpoch({ derived }: Log, offset: bigint, limit: bigint): bigint {
  const epoch = derived?.epochOf(offset)
  let [low, high] = [offset + 1n, limit]
  while (low < high) {
    const middle = (low + high) / 2n
    if (derived?.epochOf(middle) === epoch) low = middle + 1n
    else high = middle
  }
  return low
}

/** The segments that hold retained records from `offset` on. */
function segmentsFrom(log: Log, offset: bigint): Segment[] {
  const from = max(offset, log.logStartOffset)
  return log.segments.filter((segment) => readableRange(log, segment).endOffset > from)
}

const containing = (offset: bigint) => overlapping({ baseOffset: offset, endOffset: offset + 1n })

const overlapping = (a: OffsetRange) => (b: OffsetRange) =>
  a.baseOffset < b.endOffset && b.baseOffset < a.endOffset

function unreadable(log: Log, reason: string): LogDirectoryError {
  return new LogDirectoryError('LOG_UNREADABLE', log.path, `Cannot repair ${log.name}: ${reason}`)
}
