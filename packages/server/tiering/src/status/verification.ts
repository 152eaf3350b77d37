/**
 * Checks one partition's objects in the store against the manifest that lists them, for
 * `naru storage verify`. The leader keeps merging and deleting segments meanwhile, so an unreadable
 * object is reported only if the latest manifest still lists it. Never writes or deletes.
 */
import { max } from '@naru/base'
import {
  type Extent,
  isGarbage,
  isPage,
  type Manifest,
  manifestName,
  parseObjectName,
} from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import { listedExtents } from '../leader/garbage.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import { type VerificationOptions, verifySegment } from './verify-segment.ts'

const maxConcurrentSegments = 4
const maxListingAttempts = 3
/** Further findings of a kind are only counted. */
const maxFindingsPerKind = 100

export type FindingKind = 'missing' | 'corrupt' | 'unreferenced'

export interface Finding {
  readonly kind: FindingKind
  readonly key: string
  readonly reason: string
}

export interface Verification extends Record<FindingKind, number> {
  /** The segments that are intact, and the size of their batches. */
  segments: number
  sizeBytes: bigint
  readonly findings: Finding[]
}

export function emptyVerification(): Verification {
  return { segments: 0, sizeBytes: 0n, missing: 0, corrupt: 0, unreferenced: 0, findings: [] }
}

/** Covers the records that are uploaded when it begins. Rejects with ObjectStoreError. */
export function verifyRemoteLog(
  objects: PartitionObjects,
  options: VerificationOptions,
): Promise<Verification> {
  return new Verifier(objects, options).run()
}

/** What a partition's leader knows to be in the store. An unknown offset is -1. */
export interface UploadedOffsets {
  /** The leader of a tiered partition has deleted its local records below this offset. */
  readonly localStartOffset: bigint
  /** The end of the last manifest that the store has confirmed. */
  readonly uploadedEndOffset: bigint
}

/** Finds uploaded records that the manifest lacks. The offsets must be read before the call. */
export async function findOutdatedManifest(
  objects: PartitionObjects,
  { localStartOffset, uploadedEndOffset }: UploadedOffsets,
): Promise<Finding | undefined> {
  if (max(localStartOffset, uploadedEndOffset) <= 0n) return undefined
  const stored = await objects.readManifest().catch((error: unknown) => {
    // `verifyRemoteLog` reports a corrupt manifest.
    if (!(error instanceof RemoteLogError)) throw error
  })
  const manifest = stored?.manifest
  if (manifest === undefined || manifest.isDeleted) return undefined
  const hasGap = localStartOffset > max(manifest.endOffset, manifest.initialEndOffset)
  if (!hasGap && uploadedEndOffset <= manifest.endOffset) return undefined
  const evidence = hasGap
    ? `the leader's log starts at ${localStartOffset}`
    : `the leader has uploaded up to ${uploadedEndOffset}`
  const key = objects.keyOf(manifestName)
  const reason = `Object ${key} is outdated: it ends at offset ${manifest.endOffset}, but ${evidence}`
  return { kind: 'missing', key, reason }
}

class Verifier {
  readonly #objects: PartitionObjects
  readonly #options: VerificationOptions
  readonly #result = emptyVerification()
  /**
   * The objects that the manifest marks as lost. These are always read in full, or a quick check
   * would pass a corrupt segment that the storage status reports.
   */
  #recordedLosses: ReadonlySet<string> = new Set()
  #hasLostPage = false

  constructor(objects: PartitionObjects, options: VerificationOptions) {
    this.#objects = objects
    this.#options = options
  }

  async run(): Promise<Verification> {
    try {
      await this.#verifyExtents()
      // The segments of a lost page would look unreferenced.
      if (!this.#hasLostPage) await this.#findUnreferenced()
    } catch (error) {
      this.#reportLoss(manifestName, error)
    }
    return this.#result
  }

  async #readManifest(): Promise<Manifest> {
    const stored = await this.#objects.readManifest()
    if (stored === undefined) throw this.#objects.missing(manifestName)
    return stored.manifest
  }

  async #verifyExtents(): Promise<void> {
    let manifest = await this.#readManifest()
    this.#recordedLosses = new Set(manifest.losses.map(({ name }) => name))
    const upTo = manifest.endOffset
    let offset = manifest.startOffset
    while (offset < upTo && !manifest.isDeleted && !this.#options.signal.aborted) {
      const pending = manifest.extents.filter(({ endOffset }) => endOffset > offset)
      const [first] = pending
      if (first === undefined) return
      const pageIndex = pending.findIndex(isPage)
      const inline = pageIndex < 0 ? pending : pending.slice(0, pageIndex)
      const segments = isPage(first) ? await this.#readPage(first) : inline
      const replaced = segments
        ? await this.#verifySegments(segments.filter(({ endOffset }) => endOffset > offset))
        : first
      if (replaced === undefined) offset = (inline.at(-1) ?? first).endOffset
      else {
        manifest = await this.#readManifest()
        offset = max(max(offset, replaced.baseOffset), manifest.startOffset)
      }
    }
  }

  /** Resolves with undefined if the leader has replaced the page, whose segments may remain. */
  async #readPage(page: Extent): Promise<readonly Extent[] | undefined> {
    try {
      return await this.#objects.segmentsOf(page)
    } catch (error) {
      if (!(await this.#confirmLoss(page, error))) return undefined
      this.#hasLostPage = true
      return []
    }
  }

  /** Stops at the first segment that the leader has replaced or deleted, and resolves with it. */
  async #verifySegments(segments: readonly Extent[]): Promise<Extent | undefined> {
    for (let from = 0; from < segments.length; from += maxConcurrentSegments) {
      if (this.#options.signal.aborted) break
      const batch = segments.slice(from, from + maxConcurrentSegments)
      const outcomes = await Promise.allSettled(batch.map((it) => this.#verifySegment(it)))
      for (const [index, outcome] of outcomes.entries()) {
        const segment = batch[index] as Extent
        if (outcome.status === 'fulfilled') {
          this.#result.segments++
          this.#result.sizeBytes += segment.sizeBytes
        } else if (!(await this.#confirmLoss(segment, outcome.reason))) return segment
      }
    }
    return undefined
  }

  #verifySegment(segment: Extent): Promise<void> {
    const isDeep = this.#options.isDeep || this.#recordedLosses.has(segment.name)
    return verifySegment(this.#objects, segment, { ...this.#options, isDeep })
  }

  /** Reports foreign objects, and those that await deletion, but no upload in progress. */
  async #findUnreferenced(attempt = 1): Promise<void> {
    const manifest = await this.#readManifest()
    if (manifest.isDeleted || this.#options.signal.aborted) return
    const listed = await listedExtents(this.#objects, manifest).catch((error: unknown) => {
      // All pages were readable just now, so the leader has replaced one, for example in a merge.
      if (!(error instanceof RemoteLogError)) throw error
    })
    if (listed === undefined)
      return attempt < maxListingAttempts ? this.#findUnreferenced(attempt + 1) : undefined
    for await (const listing of this.#objects.list()) {
      if (this.#options.signal.aborted) return
      for (const { name, key } of listing) {
        const isForeign = name !== manifestName && parseObjectName(name) === undefined
        if (!isForeign && !isGarbage(manifest, listed, name)) continue
        const detail = isForeign ? 'is not a segment or a page' : 'awaits deletion by the leader'
        this.#report({ kind: 'unreferenced', key, reason: `Object ${key} ${detail}` })
      }
    }
  }

  /** Reports `error` and resolves with true, unless the object has become garbage meanwhile. */
  async #confirmLoss(extent: Extent, error: unknown): Promise<boolean> {
    if (error instanceof RemoteLogError && !(await this.#objects.isListed(extent))) return false
    this.#reportLoss(extent.name, error)
    return true
  }

  /** Rethrows any other error. */
  #reportLoss(name: string, error: unknown): void {
    if (!(error instanceof RemoteLogError)) throw error
    const kind = error.code === 'MISSING' ? 'missing' : 'corrupt'
    this.#report({ kind, key: this.#objects.keyOf(name), reason: error.message })
  }

  #report(finding: Finding): void {
    if (this.#result[finding.kind]++ < maxFindingsPerKind) this.#result.findings.push(finding)
  }
}
