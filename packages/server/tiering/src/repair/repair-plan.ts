/**
 * Plans the repair of a partition that has missing or corrupt objects in the store. The plan
 * divides its offsets into pieces. Writes nothing.
 */
import { max, min } from '@naru/base'
import type { Log } from '@naru/log'
import { type Extent, isPage, type Manifest } from '@naru/remote-log'
import type { PartitionObjects } from '../partition-objects.ts'
import { type Damage, examine, findDamage, type OffsetRange } from '../status/damage.ts'
import { listOrphans, type Orphan, recoverPage } from './lost-page.ts'

export interface Piece extends OffsetRange {
  /**
   * `kept`: `extent` is intact. `copied`: `extent` is damaged, but this part can be copied from it.
   * `local`: the leader's log still has the records. `skipped`: the records are lost.
   */
  readonly source: 'kept' | 'copied' | 'local' | 'skipped'
  /** The object that has held these offsets. */
  readonly extent: Extent
}

/** The contiguous pieces of a new page, or of consecutive extents of the manifest. */
export interface Run {
  readonly isPage: boolean
  readonly pieces: Piece[]
}

export interface RepairPlan {
  /** The names of the missing and corrupt objects. */
  readonly lost: readonly string[]
  /** Cover the whole remote log. */
  readonly runs: readonly Run[]
}

export interface PlanOptions {
  readonly objects: PartitionObjects
  readonly manifest: Manifest
  /** The leader, whose log continues `manifest`. */
  readonly replica: { readonly log: Pick<Log, 'name' | 'logStartOffset'> }
  readonly signal: AbortSignal
}

/** Rejects with ObjectStoreError or RemoteLogError. */
export async function planRepair(options: PlanOptions): Promise<RepairPlan> {
  const { objects, manifest, signal } = options
  const found = await findDamage(objects, manifest, signal)
  const byName = new Map(found.map((damage) => [damage.extent.name, damage]))
  const split = (extent: Extent) => splitSegment(options, extent, byName.get(extent.name))
  const hasLostPage = found.some(({ extent }) => isPage(extent))
  const orphans = hasLostPage ? await listOrphans(objects, manifest) : []
  const runs: Run[] = []
  for (const extent of manifest.extents) {
    const isWithin = ({ extent: { baseOffset } }: Damage) =>
      extent.baseOffset <= baseOffset && baseOffset < extent.endOffset
    if (isPage(extent) && found.some(isWithin)) {
      const pieces = byName.has(extent.name)
        ? await splitLostPage(options, extent, orphans)
        : (await objects.segmentsOf(extent)).flatMap(split)
      runs.push({ isPage: true, pieces })
    } else {
      if (runs.at(-1)?.isPage !== false) runs.push({ isPage: false, pieces: [] })
      runs.at(-1)?.pieces.push(...split(extent))
    }
  }
  return {
    lost: [...byName.keys()],
    runs: runs.map((run) => ({ ...run, pieces: joinSkipped(run.pieces) })),
  }
}

async function splitLostPage(options: PlanOptions, page: Extent, orphans: readonly Orphan[]) {
  const { objects, manifest, signal } = options
  const recorded = new Set(manifest.losses.map(({ name }) => name))
  const pieces: Piece[] = []
  let next = page.baseOffset
  for (const { extent, isSuspect } of await recoverPage(objects, manifest, page, orphans)) {
    const isDeep = isSuspect || recorded.has(extent.name)
    const damage = isDeep ? await examine(objects, extent, { isDeep, signal }) : undefined
    pieces.push(...splitLoss(options, page, { startOffset: next, endOffset: extent.baseOffset }))
    pieces.push(...splitSegment(options, extent, damage))
    next = extent.endOffset
  }
  return [...pieces, ...splitLoss(options, page, { startOffset: next, endOffset: page.endOffset })]
}

/** Omits what retention has deleted. */
function splitSegment(options: PlanOptions, extent: Extent, damage: Damage | undefined): Piece[] {
  const { baseOffset, endOffset } = extent
  if (endOffset <= options.manifest.startOffset) return []
  if (damage === undefined) return [{ source: 'kept', extent, startOffset: baseOffset, endOffset }]
  const copy = (from: bigint, upTo: bigint) =>
    retained(options, { source: 'copied', extent, startOffset: from, endOffset: upTo })
  const pieces: Piece[] = []
  let next = baseOffset
  for (const range of damage.ranges) {
    pieces.push(...copy(next, range.startOffset), ...splitLoss(options, extent, range))
    next = range.endOffset
  }
  return [...pieces, ...copy(next, endOffset)]
}

function splitLoss(options: PlanOptions, extent: Extent, range: OffsetRange): Piece[] {
  const { logStartOffset } = options.replica.log
  const boundary = min(max(logStartOffset, range.startOffset), range.endOffset)
  return [
    ...retained(options, { ...range, source: 'skipped', extent, endOffset: boundary }),
    ...retained(options, { ...range, source: 'local', extent, startOffset: boundary }),
  ]
}

function retained({ manifest }: PlanOptions, piece: Piece): Piece[] {
  const startOffset = max(piece.startOffset, manifest.startOffset)
  return startOffset < piece.endOffset ? [{ ...piece, startOffset }] : []
}

/** Joins adjacent lost pieces, so that one object can replace any number of lost ones. */
function joinSkipped(pieces: readonly Piece[]): Piece[] {
  const joined: Piece[] = []
  for (const piece of pieces) {
    const isJoined = piece.source === 'skipped' && joined.at(-1)?.source === 'skipped'
    const { startOffset } = isJoined ? (joined.pop() as Piece) : piece
    joined.push({ ...piece, startOffset })
  }
  return joined
}
