/**
 * Writes a partition's manifest.
 *
 * A former leader may still be writing, so each write is conditional on the version last seen, and
 * a leader first claims the manifest by storing its epochs in it, which after a clean election may
 * wait for its first change. The store's owner epoch (marker.ts) shuts out a replaced cluster as
 * the leader epoch does a replaced leader. A fold adds the runs of records that are only in shared
 * objects (shared/fold.ts). The numbered rules are in TIERED-STORAGE.md and CLUSTER-RESTORE.md in
 * docs/internals.
 */
import { assert } from '@naru/base'
import { LogDirectoryError } from '@naru/log'
import {
  type Claimant,
  canDeferClaim,
  compareLog,
  decideClaim,
  decideMark,
  emptyManifest,
  type Fence,
  fingerprintOf,
  isLeftover,
  type Lineage,
  type LocalLog,
  type Manifest,
  manifestName,
  noFingerprint,
  parseObjectName,
} from '@naru/remote-log'
import type { TieredReplica } from '@naru/replicas'
import { RemoteLogError } from '../errors.ts'
import type { PartitionObjects, StoredManifest } from '../partition-objects.ts'
import type { Bucket } from '../ports.ts'
import type { SharedUploads } from '../shared/shared-uploads.ts'

type Replica = Pick<TieredReplica, 'topicId' | 'partition' | 'log' | 'epochOf'>

export interface ManifestWriterOptions extends Pick<Claimant, 'leaderEpoch' | 'truncation'> {
  readonly objects: PartitionObjects
  readonly bucket: Bucket
  readonly replica: Replica
  /** Whether the leader was elected uncleanly. Default: false. */
  readonly isUnclean?: boolean
  /** Set for the backup of a compacted partition. */
  readonly backup?: {
    /** The first epoch since the last restore, which has resolved any divergence before it. */
    readonly firstLeaderEpoch: number
    /** Whether earlier leaders may have runs that the manifest has yet to receive. */
    readonly mayHaveRuns: boolean
  }
  readonly shared?: Pick<SharedUploads, 'fold'> | undefined
  /** Bounds the requests of this broker. Rejects once the leadership has ended. */
  request<T>(send: () => Promise<T>): Promise<T>
}

const fenceReasons: Record<Fence, string> = {
  deletion: 'it is deleted',
  'later-history': 'a restored cluster has taken it over',
  'later-leader': 'it has a later leader epoch',
}

/** Serves one leader epoch. The caller runs one method at a time. */
export class ManifestWriter {
  readonly #options: ManifestWriterOptions
  #manifest: Manifest | undefined
  #version: string | undefined
  /** Only the first claim of a cleanly elected leader may be a mere read. */
  #mayDeferClaim: boolean
  /** The fingerprint of the last batch that the manifest and the log are known to share. */
  #sharedFingerprint = noFingerprint

  constructor(options: ManifestWriterOptions) {
    this.#options = options
    this.#mayDeferClaim = options.isUnclean !== true
  }

  /** The last manifest that the store confirmed to this leader. */
  get manifest(): Manifest | undefined {
    return this.#manifest
  }

  /** False until the first claim, and after any write whose outcome is unknown. */
  get isClaimed(): boolean {
    return this.#version !== undefined
  }

  /** Whether the log has the last batch of the manifest as it was uploaded. Set by `compare`. */
  get sharesLastBatch(): boolean {
    return [noFingerprint, this.#sharedFingerprint].includes(this.#manifest?.lastFingerprint ?? 0n)
  }

  /**
   * Rule T2: writes this leader's epoch into the manifest. That changes its version, so every write
   * that is still in flight fails, including this leader's own. A deferred claim only reads the
   * manifest, and takes effect with the first write.
   */
  async claim(hadManifest = false, hasFolded = false): Promise<Manifest> {
    const { objects, bucket, backup, shared, request } = this.#options
    const ownerEpoch = await bucket.ownerEpoch()
    const outcome = await request(async () => {
      const stored = await objects.readManifest()
      const found = stored?.manifest ?? (await this.#firstManifest(hadManifest))
      if (stored !== undefined && !hasFolded && this.#needsFold(found, ownerEpoch))
        return found.ownerEpoch
      const claimant = this.#claimant(found, { ownerEpoch, hadManifest })
      const claimed = decideClaim(found, claimant)
      if (typeof claimed === 'string') return claimed
      // A leftover is a manifest that the last restore did not take over. If the store was rolled
      // back, it may be this log's only backup, so it stays until a full one replaces it (rule B5).
      if (stored !== undefined && backup !== undefined && isLeftover(found, claimant)) {
        const manifest = { ...claimed, sequence: found.sequence, isReplaceable: true }
        return this.#confirm({ ...stored, manifest })
      }
      if (stored !== undefined && this.#mayDeferClaim && canDeferClaim(found, claimant))
        return this.#confirm({ ...stored, manifest: { ...claimed, sequence: found.sequence } })
      return this.#write(claimed, stored?.version)
    })
    if (typeof outcome === 'number') {
      await shared?.fold(objects, outcome)
      return this.claim(hadManifest, true)
    }
    if (typeof outcome !== 'string') return outcome
    // If the metadata has no later leader either, the cluster's disks have gone back in time.
    if (outcome === 'later-leader') await this.reportAhead()
    throw new RemoteLogError('FENCED', `Cannot claim the remote log: ${fenceReasons[outcome]}`)
  }

  /** Rules T6 and B2: compares the log with the claimed manifest, and marks a divergence there. */
  async compare(): Promise<Lineage> {
    const { replica, request } = this.#options
    const manifest = this.#manifest as Manifest
    const local = localLogOf(replica)
    const fingerprint = this.sharesLastBatch
      ? manifest.lastFingerprint
      : await request(() => readFingerprint(replica, manifest))
    const lineage = compareLog(manifest, local, fingerprint)
    if (lineage !== 'diverged') this.#sharedFingerprint = fingerprint
    const marked = lineage === 'diverged' ? decideMark(manifest, local) : undefined
    if (marked !== undefined) await request(() => this.#write(marked, this.#version))
    return lineage
  }

  /** Reports that the store is ahead of the cluster, unless this leader has been replaced. */
  reportAhead(): Promise<void> {
    const { bucket, replica, leaderEpoch } = this.#options
    return bucket.reportAhead(
      ({ topicsById }) =>
        topicsById.get(replica.topicId)?.partitions[replica.partition]?.leaderEpoch === leaderEpoch,
    )
  }

  /** Writes the successor of `manifest`. After a failure, the manifest must be claimed again. */
  async write(manifest: Manifest): Promise<Manifest> {
    const key = this.#options.objects.keyOf(manifestName)
    assert(this.isClaimed, `Manifest ${key} is not claimed`)
    // Garbage is recognized by sequence numbers (garbage.ts), so skipping or repeating one could
    // get needed objects deleted.
    const sequence = (this.#manifest as Manifest).sequence + 1n
    assert(manifest.sequence === sequence, `sequence must be ${sequence}, got ${manifest.sequence}`)
    await this.#write(manifest, this.#version)
    this.#sharedFingerprint = manifest.lastFingerprint
    return manifest
  }

  /** Makes the next operation begin with a claim that writes. */
  release(): void {
    this.#version = undefined
    this.#mayDeferClaim = false
  }

  /**
   * Whether the claim would invalidate runs, which must then be folded first (rule S3). That
   * includes a claim with a later owner epoch: the restore has folded those runs, but a rollback of
   * the store may have undone that.
   */
  #needsFold(found: Manifest, ownerEpoch: number): boolean {
    const { shared, isUnclean, backup } = this.#options
    const isFirst = this.#manifest === undefined && (isUnclean || backup?.mayHaveRuns)
    return shared !== undefined && (isFirst || found.ownerEpoch < ownerEpoch)
  }

  #claimant(found: Manifest, known: Pick<Claimant, 'ownerEpoch' | 'hadManifest'>): Claimant {
    const { replica, leaderEpoch, truncation, isUnclean, backup } = this.#options
    const isFirstUnclean = isUnclean === true && this.#manifest === undefined
    const isSettled = found.leaderEpoch < (backup?.firstLeaderEpoch ?? 0)
    return {
      ...known,
      leaderEpoch,
      truncation,
      local: localLogOf(replica),
      forgetsDivergence: isSettled || isFirstUnclean,
      // The runs of earlier leaders are invalid after an unclean election. A backup always assumes
      // one, because it may be claimed only after the metadata has forgotten the election's cause.
      voidsRuns: isFirstUnclean || backup !== undefined,
    }
  }

  async #write(manifest: Manifest, version: string | undefined): Promise<Manifest> {
    this.release()
    return this.#confirm(await this.#options.objects.writeManifest(manifest, version))
  }

  #confirm({ manifest, version }: StoredManifest): Manifest {
    this.#version = version
    this.#manifest = manifest
    return manifest
  }

  /**
   * Returns an empty manifest, or rejects if the partition has had one, which any other object
   * proves. An empty manifest in place of a lost one would turn all segments into garbage.
   */
  async #firstManifest(hadManifest: boolean): Promise<Manifest> {
    const { objects, bucket, replica } = this.#options
    // The manifest also seems missing if the store is a directory that has just been unmounted.
    await bucket.verify()
    if (this.#manifest !== undefined || hadManifest) throw objects.missing(manifestName)
    await assertManifestNotLost(objects)
    return emptyManifest(localLogOf(replica))
  }
}

/** A live view of the replica's log. */
export function localLogOf(replica: Replica): LocalLog {
  return {
    get startOffset() {
      return replica.log.logStartOffset
    },
    get endOffset() {
      return replica.log.logEndOffset
    },
    epochOf: (offset) => replica.epochOf(offset),
  }
}

/** The fingerprint of the local batch where `manifest` ends, if that is present and intact. */
export async function readFingerprint({ log }: Replica, { endOffset }: Manifest): Promise<bigint> {
  const upTo = log.confirmedOffset
  if (log.logStartOffset >= endOffset || upTo < endOffset) return noFingerprint
  try {
    const batch = await log.read({ offset: endOffset - 1n, upTo, maxBytes: 1, minOneBatch: true })
    return batch.length === 0 ? noFingerprint : fingerprintOf(batch)
  } catch (error) {
    if (error instanceof LogDirectoryError && error.code === 'LOG_CORRUPT') return noFingerprint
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
