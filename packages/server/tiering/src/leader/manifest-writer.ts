import { assert } from '@naru/base'
import { type Log, LogDirectoryError } from '@naru/log'
import { recoveryEpochGap } from '@naru/metadata'
import type { MirrorTruncation } from '@naru/model'
import {
  claim,
  emptyManifest,
  fingerprintOf,
  isFenced,
  type LocalLog,
  type Manifest,
  manifestName,
  noFingerprint,
  parseObjectName,
  truncateEnd,
  type WriterEpoch,
} from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import type { PartitionObjects } from '../partition-objects.ts'
import type { Bucket } from '../ports.ts'

export interface Claimant extends WriterEpoch {
  readonly local: LocalLog
  /** Whether a manifest is known to have existed before the claim began. */
  readonly hadManifest?: boolean
  /** An unclean election may have brought back the records that an earlier leader lacked. */
  readonly isUnclean?: boolean
  /** Set if the topic has been demoted to a mirror topic. */
  readonly truncation: MirrorTruncation | undefined
}

/** One leader's right to replace a manifest. The caller runs one method at a time. */
export class ManifestWriter {
  /** Set if the last claim has found a later leader epoch of this cluster. */
  laterEpoch: number | undefined
  readonly #objects: PartitionObjects
  readonly #bucket: Bucket
  #manifest: Manifest | undefined
  #version: string | undefined

  constructor(objects: PartitionObjects, bucket: Bucket) {
    this.#objects = objects
    this.#bucket = bucket
  }

  /** The last manifest that the store confirmed to this leader. */
  get manifest(): Manifest | undefined {
    return this.#manifest
  }

  /** False until the first claim, and after any write whose outcome is unknown. */
  get isClaimed(): boolean {
    return this.#version !== undefined
  }

  /**
   * Rule T2: writes this leader's epoch into the manifest. That changes its version, so every write
   * that is still in flight fails, including this leader's own.
   */
  async claim(claimant: Claimant): Promise<Manifest> {
    this.laterEpoch = undefined
    const stored = await this.#objects.readManifest()
    let manifest = stored?.manifest ?? (await this.#firstManifest(claimant))
    const isOurs = manifest.ownerEpoch === claimant.ownerEpoch && !manifest.isDeleted
    if (isOurs && manifest.leaderEpoch > claimant.leaderEpoch)
      this.laterEpoch = manifest.leaderEpoch
    if (isFenced(manifest, claimant)) throw fenced(manifest, claimant)
    // Rule B5: a partition that was added after a restore discards what the old cluster has left.
    // The leader epochs of a restored partition begin above the gap.
    if (manifest.ownerEpoch < claimant.ownerEpoch && claimant.leaderEpoch < recoveryEpochGap)
      manifest = { ...emptyManifest(claimant.local), sequence: manifest.sequence }
    const { truncation } = claimant
    const predatesDemotion =
      truncation !== undefined &&
      manifest.leaderEpoch < truncation.leaderEpoch &&
      claimant.leaderEpoch >= truncation.leaderEpoch
    if (stored !== undefined && predatesDemotion)
      manifest = truncateEnd(manifest, truncation.offset)
    if (claimant.isUnclean && this.#manifest === undefined)
      manifest = { ...manifest, hasDiverged: false }
    return this.#write(claim(manifest, claimant), stored?.version)
  }

  /** Writes the successor of `manifest`. After a failure, the manifest must be claimed again. */
  write(manifest: Manifest): Promise<Manifest> {
    assert(this.isClaimed, `Manifest ${this.#objects.keyOf(manifestName)} is not claimed`)
    // Rule T7 deletes the objects of a sequence number that was skipped or used twice.
    const sequence = (this.#manifest as Manifest).sequence + 1n
    assert(manifest.sequence === sequence, `sequence must be ${sequence}, got ${manifest.sequence}`)
    return this.#write(manifest, this.#version)
  }

  /** Makes the next operation begin with a claim. */
  release(): void {
    this.#version = undefined
  }

  async #write(manifest: Manifest, version: string | undefined): Promise<Manifest> {
    this.#version = undefined
    const stored = await this.#objects.writeManifest(manifest, version)
    this.#version = stored.version
    this.#manifest = manifest
    return manifest
  }

  /** A manifest precedes every other object. Replacing a lost one would make them all garbage. */
  async #firstManifest({ local, hadManifest }: Claimant): Promise<Manifest> {
    // Rule T1: a directory that was unmounted since the last check has no manifest either.
    await this.#bucket.verify?.()
    if (this.#manifest !== undefined || hadManifest) throw this.#objects.missing(manifestName)
    await assertManifestNotLost(this.#objects)
    return emptyManifest(local)
  }
}

/**
 * Rule T6: compares the last batch of `manifest` with the local one. Leader epochs cannot tell two
 * histories apart once restored disks have made the cluster reuse them. `unknown` means that the
 * local batch has been compacted or damaged. With nothing to compare, the result is `same`.
 */
export async function compareLastBatch(
  log: Log,
  { endOffset, lastFingerprint }: Manifest,
): Promise<'same' | 'different' | 'unknown'> {
  if (lastFingerprint === noFingerprint || log.logStartOffset >= endOffset) return 'same'
  const upTo = log.confirmedOffset
  if (upTo < endOffset) return 'different'
  try {
    const batch = await log.read({ offset: endOffset - 1n, upTo, maxBytes: 1, minOneBatch: true })
    const local = batch.length === 0 ? noFingerprint : fingerprintOf(batch)
    if (local === noFingerprint) return 'unknown'
    return local === lastFingerprint ? 'same' : 'different'
  } catch (error) {
    if (error instanceof LogDirectoryError && error.code === 'LOG_CORRUPT') return 'unknown'
    throw error
  }
}

/** Called when there is no manifest. Throws if there has been one. */
export async function assertManifestNotLost(partition: PartitionObjects): Promise<void> {
  for await (const objects of partition.list()) {
    // Another leader has just created the manifest, so the caller's write will fail.
    if (objects.some(({ name }) => name === manifestName)) break
    if (objects.some(({ name }) => parseObjectName(name) !== undefined))
      throw partition.missing(manifestName)
  }
}

function fenced(manifest: Manifest, writer: WriterEpoch): RemoteLogError {
  let reason = `it has leader epoch ${manifest.leaderEpoch}, expected <= ${writer.leaderEpoch}`
  if (manifest.ownerEpoch > writer.ownerEpoch) reason = 'a restored cluster has taken it over'
  if (manifest.isDeleted) reason = 'it is deleted'
  return new RemoteLogError('FENCED', `Cannot claim the remote log: ${reason}`)
}
