/**
 * Proves that a read of a coordinator's checkpoint (`checkpoint.ts`) is complete and current (rule
 * K4). LevelDB skips a damaged block or a lost table without an error, and then reports a key as
 * absent or returns an older value. A group would silently lose its offsets.
 *
 * Group ids and transactional ids are therefore hashed into *buckets*. A bucket lists the checksum
 * of the state of each of its ids, and the *root* lists the checksum of each bucket. The root is
 * stored with the checkpoint's offset, which every read fetches too.
 *
 * Rule K4 is in docs/internals/decisions/0014-checkpoint-coordinator-state.md.
 */
import { hash } from 'node:crypto'
import { copyBytes } from '@naru/base'
import { type CheckpointFormat, ChecksumError, checksumOf, unseal } from './checkpoint-format.ts'
import type { StoreChange } from './state-store.ts'

/** Each read fetches the root (4 bytes per bucket) and one bucket (12 bytes per id in it). */
const bucketCount = 1024
const checksumBytes = 4
const fingerprintBytes = 8
const entryBytes = fingerprintBytes + checksumBytes

/** Where the tree has the checksum of an id's state. */
export interface Slot {
  readonly bucket: number
  readonly fingerprint: Buffer
}

/** Clients do not know `logId`, and so cannot choose ids that collide or fill one bucket. */
export function slotOf(logId: string, id: string): Slot {
  const digest = hash('sha256', logId + id, 'buffer')
  return {
    bucket: digest.readUInt16BE(fingerprintBytes) % bucketCount,
    fingerprint: digest.subarray(0, fingerprintBytes),
  }
}

/** What the store has returned for an id. */
export interface StoredValues {
  readonly slot: Slot
  readonly bucket: Buffer | undefined
  readonly state: Buffer | undefined
}

export class ChecksumTree {
  /** The checksum of each bucket, or zero if it was never written. */
  readonly #root: Buffer
  /** The entries of the buckets that have changed. */
  readonly #changed = new Map<number, Buffer>()

  /** `root` is undefined for an empty checkpoint. */
  constructor(root: Buffer | undefined) {
    this.#root = root ?? Buffer.alloc(bucketCount * checksumBytes)
  }

  /** Throws a ChecksumError unless the values are those that were last written. */
  verify({ slot, bucket, state }: StoredValues): void {
    if ((checksumOf(bucket) ?? 0) !== this.#root.readUInt32BE(slot.bucket * checksumBytes))
      throw new ChecksumError('A bucket of a coordinator checkpoint is missing or outdated')
    const entries = entriesOf(bucket)
    const start = findEntry(entries, slot)
    const expected =
      start < entries.length ? entries.readUInt32BE(start + fingerprintBytes) : undefined
    if (checksumOf(state) !== expected)
      throw new ChecksumError('An entry of a coordinator checkpoint is missing or outdated')
  }

  /** Replaces a verified state. An undefined `state` removes the id. */
  replace({ slot, bucket }: StoredValues, state: Buffer | undefined): void {
    const entries = this.#changed.get(slot.bucket) ?? entriesOf(bucket)
    const start = findEntry(entries, slot)
    const others = [entries.subarray(0, start), entries.subarray(start + entryBytes)]
    const entry = state ? [slot.fingerprint, state.subarray(0, checksumBytes)] : []
    this.#changed.set(slot.bucket, Buffer.concat([...others, ...entry]))
  }

  /** Returns the writes of the changed buckets, and the root that vouches for them. */
  finish(format: CheckpointFormat): { writes: StoreChange[]; root: Buffer } {
    const root = copyBytes(this.#root)
    const writes = Array.from(this.#changed, ([bucket, entries]) => {
      const write = format.putBucket(bucket, entries)
      root.writeUInt32BE(checksumOf(write[1]) ?? 0, bucket * checksumBytes)
      return write
    })
    return { writes, root }
  }
}

function entriesOf(bucket: Buffer | undefined): Buffer {
  return bucket === undefined ? Buffer.alloc(0) : unseal(bucket)
}

/** Returns the start of the slot's entry, or the length of `entries`. */
function findEntry(entries: Buffer, { fingerprint }: Slot): number {
  let start = entries.indexOf(fingerprint)
  while (start > 0 && start % entryBytes !== 0) start = entries.indexOf(fingerprint, start + 1)
  return start < 0 ? entries.length : start
}
