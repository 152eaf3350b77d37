/**
 * Moves records from shared objects into the remote log of their partition.
 *
 * No manifest refers to a shared object (`shared-format.ts`), and normally the leader of each
 * partition later uploads the same records in a segment. If it cannot, as after the loss of the
 * cluster, a fold copies the runs into segments and appends those to the manifest. See rules S1 to
 * S4 in docs/internals/TIERED-STORAGE.md.
 *
 * Rule B6 is in docs/internals/CLUSTER-RESTORE.md.
 */
import { crc32c, DecodeError, max, type Random } from '@naru/base'
import { batchesOf, lastOffsetAt, type TransactionRange } from '@naru/records'
import {
  type Extent,
  type Manifest,
  noFingerprint,
  timesOfUpload,
  type WriterEpoch,
} from './manifest.ts'
import { joinAborted } from './merges.ts'
import { newObjectName } from './object-names.ts'
import { SegmentBuilder } from './segment-format.ts'
import { type LoadedRun, prefixOf, type RemotePartition, type Run } from './shared-format.ts'
import { append, type UploadedSegment } from './transitions.ts'

/** The name of an extent that stands for runs. A stored manifest never has one. */
const previewName = 'shared'
const maxSegmentPeriodMs = 12 * 3_600_000

/** One run, or several consecutive ones of the same leader. */
export type Span = WriterEpoch &
  Omit<Run, keyof RemotePartition | 'aborted'> & {
    /** The `maxTimestamp` of the first of several runs. */
    readonly firstTimestamp?: bigint
  }

/** Where a remote log ends. */
export interface LogEnd {
  readonly endOffset: bigint
  /** The leader epoch of the last record, or -1. */
  readonly lastEpoch: number
}

export function endOf({ endOffset, epochs }: Pick<Manifest, 'endOffset' | 'epochs'>): LogEnd {
  return { endOffset, lastEpoch: epochs.at(-1)?.epoch ?? -1 }
}

/**
 * Rule S3: whether `span` may still have to be folded. Becomes false for good once `manifest` has
 * its offsets, or has fenced its writer.
 */
export function isNeeded(manifest: Manifest, span: WriterEpoch & Pick<Span, 'endOffset'>): boolean {
  return (
    !manifest.isDeleted &&
    span.ownerEpoch === manifest.ownerEpoch &&
    span.leaderEpoch >= manifest.minRunEpoch &&
    span.endOffset > manifest.endOffset
  )
}

/**
 * Rule S2: those of `spans` that continue `manifest`, one after the other. The spans of each leader
 * must be in the order of their upload.
 */
export function continuing<T extends Span>(manifest: Manifest, spans: readonly T[]): T[] {
  let end = endOf(manifest)
  return spans.filter((span) => {
    if (!isNeeded(manifest, span) || !continues(end, span)) return false
    end = endOf(span)
    return true
  })
}

/** Compares the leader epochs (KIP-101), so that diverged logs of a partition are never mixed. */
function continues({ endOffset, lastEpoch }: LogEnd, span: Span): boolean {
  if (span.baseOffset > endOffset || span.endOffset <= endOffset) return false
  const before = span.epochs.findLast(({ startOffset }) => startOffset < endOffset)
  const epoch = before?.epoch ?? span.previousEpoch
  return epoch === lastEpoch || epoch < 0 || lastEpoch < 0
}

/** Adds `span` to the spans of its partition, merged into its leader's last one if possible. */
export function addSpan(spans: Span[], span: Span): void {
  const index = spans.findLastIndex(
    (it) => it.ownerEpoch === span.ownerEpoch && it.leaderEpoch === span.leaderEpoch,
  )
  const last = spans[index]
  // Spans can go backward: a leader that finds an object lost uploads again from the manifest's
  // end.
  if (last === undefined || span.baseOffset < last.baseOffset || !continues(endOf(last), span))
    return void spans.push(span)
  const { lastEpoch } = endOf(last)
  spans[index] = {
    ...last,
    endOffset: span.endOffset,
    sizeBytes: last.sizeBytes + span.sizeBytes,
    maxTimestamp: max(last.maxTimestamp, span.maxTimestamp),
    firstTimestamp: last.firstTimestamp ?? last.maxTimestamp,
    epochs: [...last.epochs, ...span.epochs.filter(({ epoch }) => epoch > lastEpoch)],
    lastFingerprint: span.lastFingerprint,
  }
}

/** The successor of `manifest` after a fold, whose `segments` end with the run `last`. */
export function appendFolded(
  manifest: Manifest,
  segments: readonly UploadedSegment[],
  last: Span,
): Manifest {
  return {
    ...append(manifest, segments),
    // A restore chooses its leader epochs above the manifest's, which must cover these records.
    leaderEpoch: Math.max(manifest.leaderEpoch, last.leaderEpoch),
    // The fingerprint must be that of the batch in the leader's log. A backup strips the producer
    // ids from its batches, so the fingerprint of the segment may differ.
    lastFingerprint: last.lastFingerprint,
    // `append` clears this flag, but a fold does not give the leader the records that it lacks.
    hasDiverged: manifest.hasDiverged,
  }
}

/** What a fold would make of `manifest`, with the same sequence. The result must not be stored. */
export function previewFold(manifest: Manifest, spans: readonly Span[], nowMs: number): Manifest {
  let preview = manifest
  for (const span of continuing(manifest, spans)) {
    const { epochs, lastFingerprint } = span
    const extent = extentAfter(preview, { ...span, name: previewName }, nowMs)
    preview = appendFolded(preview, [{ extent, epochs, lastFingerprint }], span)
  }
  return markUnreached({ ...preview, sequence: manifest.sequence }, spans)
}

/**
 * Rule B6: if a lost shared object has left a gap between `manifest` and the remaining `spans`,
 * returns a manifest that fills it with a segment that does not exist. The later runs can then be
 * folded, and only the gap is lost. Undefined if there is no such gap.
 */
export function bridgeGap(
  manifest: Manifest,
  spans: readonly Span[],
  { nowMs, random }: { readonly nowMs: number; readonly random: Pick<Random, 'bytes'> },
): Manifest | undefined {
  if (continuing(manifest, spans).length > 0) return undefined
  const end = endOf(manifest)
  const [next] = spans
    .filter((span) => isNeeded(manifest, span))
    .filter((span) => span.baseOffset > end.endOffset && span.previousEpoch >= end.lastEpoch)
    .sort((a, b) => Number(a.baseOffset - b.baseOffset))
  if (next === undefined) return undefined
  const endOffset = next.baseOffset
  const name = newObjectName(manifest, { kind: 'segment', endOffset }, random)
  // A search for a later time must not stop at the missing segment.
  const maxTimestamp = next.firstTimestamp ?? next.maxTimestamp
  const lost = { name, endOffset, sizeBytes: 1, maxTimestamp }
  const extent = extentAfter(manifest, lost, nowMs)
  const epochs = [{ epoch: next.previousEpoch, startOffset: end.endOffset }]
  return appendFolded(manifest, [{ extent, epochs, lastFingerprint: noFingerprint }], {
    ...next,
    lastFingerprint: noFingerprint,
  })
}

/** An extent without an object. */
function extentAfter(
  { endOffset: baseOffset }: Manifest,
  {
    name,
    endOffset,
    sizeBytes,
    maxTimestamp,
  }: Pick<Span, 'endOffset' | 'sizeBytes' | 'maxTimestamp'> & { readonly name: string },
  nowMs: number,
): Extent {
  const sizes = { sizeBytes: BigInt(sizeBytes), indexBytes: 1 }
  return { name, baseOffset, endOffset, ...sizes, ...timesOfUpload(maxTimestamp, nowMs) }
}

/** Whether `extent` stems from {@link previewFold}, and so has no object. */
export function isPreview({ name }: Extent): boolean {
  return name === previewName
}

/** Rule B6: notes the end of the spans that the loss of an earlier object has cut off. */
export function markUnreached(manifest: Manifest, spans: readonly Span[]): Manifest {
  const lostEndOffset = spans
    .filter((span) => isNeeded(manifest, span))
    .reduce((end, span) => max(end, span.endOffset), manifest.lostEndOffset)
  return lostEndOffset === manifest.lostEndOffset ? manifest : { ...manifest, lostEndOffset }
}

export interface FoldedSegment {
  readonly builder: SegmentBuilder
  readonly aborted: readonly TransactionRange[]
}

/**
 * Arranges the batches of `runs`, a result of {@link continuing}, as segments that begin at
 * `baseOffset`. Throws DecodeError if a run has other offsets than its index says.
 */
export function foldRuns(
  baseOffset: bigint,
  runs: readonly LoadedRun[],
  { segmentBytes, chunkBytes }: { readonly segmentBytes: number; readonly chunkBytes: number },
): FoldedSegment[] {
  const builders: SegmentBuilder[] = []
  for (const chunk of chunksOf(newBatches(baseOffset, runs), chunkBytes)) {
    const last = builders.at(-1)
    if (last === undefined || last.sizeBytes >= segmentBytes)
      builders.push(new SegmentBuilder(last?.endOffset ?? baseOffset))
    builders.at(-1)?.addChunk(chunk)
  }
  const all = joinAborted(runs.map(({ run }) => run))
  return builders.map((builder, index) => {
    const from = builders[index - 1]?.endOffset ?? baseOffset
    const aborted = all.filter((it) => it.lastOffset >= from && it.firstOffset < builder.endOffset)
    return { builder, aborted }
  })
}

/** Skips the batches that an earlier run has too. */
function* newBatches(baseOffset: bigint, runs: readonly LoadedRun[]): Generator<Buffer> {
  let endOffset = baseOffset
  for (const { run, batches } of runs) {
    for (const batch of batchesOf(batches)) {
      if (lastOffsetAt(batch, 0) < endOffset) continue
      endOffset = lastOffsetAt(batch, 0) + 1n
      yield batch
    }
    if (endOffset !== run.endOffset)
      throw new DecodeError(`A run must end at offset ${run.endOffset}, got ${endOffset}`)
  }
}

/** Joins `batches` into chunks of at most `maxBytes`, unless one alone is larger. */
export function* chunksOf(batches: Iterable<Buffer>, maxBytes: number): Generator<Buffer> {
  let [chunk, sizeBytes] = [[] as Buffer[], 0]
  for (const batch of batches) {
    if (sizeBytes > 0 && sizeBytes + batch.length > maxBytes) {
      yield Buffer.concat(chunk)
      ;[chunk, sizeBytes] = [[], 0]
    }
    chunk.push(batch)
    sizeBytes += batch.length
  }
  if (sizeBytes > 0) yield Buffer.concat(chunk)
}

/** For how long a partition's records may be only in shared objects, before it gets a segment. */
export function segmentPeriodMs(uploadIntervalMs: number, uploadsPerSegment: number): number {
  const periodMs = Math.min(uploadIntervalMs * uploadsPerSegment, maxSegmentPeriodMs)
  return Math.max(periodMs, uploadIntervalMs, 1)
}

/**
 * The number of the period that contains `nowMs`. A partition gets a segment when that changes. The
 * number depends only on the time and the partition, so an election neither adds a segment nor
 * postpones one. The hash keeps the partitions from all uploading at once.
 */
export function periodAt(nowMs: number, periodMs: number, key: RemotePartition): number {
  const phase = crc32c(Buffer.from(prefixOf(key))) / 2 ** 32
  return Math.floor(nowMs / periodMs + phase)
}
