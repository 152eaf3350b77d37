/**
 * Tracks the latest record of each key within `log.cleaner.dedupe.buffer.size`, like Kafka's
 * OffsetMap. Consists of a growable open-addressing table, the keys themselves (to resolve hash
 * collisions), and a bitmap with one bit per record.
 */
import { hash } from 'node:crypto'
import { KeyHash } from './key-hash.ts'

/** Longer keys are stored as SHA-256 digests. */
const maxKeyBytes = 64
/** Replaces the length prefix of a key that is stored as a digest. */
const digestMarker = 0xff
/**
 * Slot layout: hash, key position + 1 (0 marks an empty slot), ordinal of the latest record. The
 * words are adjacent so that a probe costs one cache miss.
 */
const slotWords = 3
const slotBytes = slotWords * 4
const minSlots = 1024
const minBitmapBytes = 64
/** Record ordinals are 32 bits wide. */
const maxBitmapBytes = 2 ** 29

export interface DedupeMapOptions {
  /** Memory limit for the table, keys and bitmap, including temporary copies during a resize. */
  readonly maxBytes: number
  /** Maximum load once the table cannot grow: `log.cleaner.io.buffer.load.factor`. */
  readonly loadFactor: number
  /** Eight random bytes. */
  readonly seed: Buffer
}

/** Byte range `[from, to)` of a key in its buffer. */
interface KeyRange {
  readonly from: number
  readonly to: number
}

export class DedupeMap {
  readonly #hasher: KeyHash
  readonly #loadFactor: number
  readonly #maxBytes: number
  /** Length-prefixed keys. Allocated at maximum size; the kernel commits pages on first write. */
  readonly #keys: Buffer
  #keysEnd = 0
  #slots = minSlots
  #table = new Uint32Array(minSlots * slotWords)
  #size = 0
  #latestBitmap = new Uint8Array(minBitmapBytes)
  #recordCount = 0

  constructor({ maxBytes, loadFactor, seed }: DedupeMapOptions) {
    this.#hasher = new KeyHash(seed)
    this.#loadFactor = loadFactor
    this.#maxBytes = maxBytes
    this.#keys = Buffer.from(new ArrayBuffer(maxBytes))
  }

  /** The number of distinct keys. */
  get size(): number {
    return this.#size
  }

  /** The ordinal of the next record. */
  get recordCount(): number {
    return this.#recordCount
  }

  /** Adds the next record, whose key is `bytes[from, to)`. Returns false if the map is full. */
  add(bytes: Buffer, key: KeyRange): boolean {
    if (!this.#ensureBitmapCapacity()) return false
    const keyHash = this.#hasher.hash(bytes, key.from, key.to)
    let index = this.#find(bytes, key, keyHash)
    if (this.#table[index + 1] === 0) {
      if (!this.#ensureKeyCapacity()) return false
      index = this.#find(bytes, key, keyHash)
      this.#table[index] = keyHash
      this.#table[index + 1] = this.#store(bytes, key) + 1
      this.#size++
    } else this.#clear(this.#table[index + 2] as number)
    const ordinal = this.#recordCount++
    this.#table[index + 2] = ordinal
    this.#latestBitmap[ordinal >>> 3] =
      (this.#latestBitmap[ordinal >>> 3] as number) | (1 << (ordinal & 7))
    return true
  }

  /** Whether the record with this zero-based ordinal is the latest for its key. */
  isLatest(ordinal: number): boolean {
    return ((this.#latestBitmap[ordinal >>> 3] as number) & (1 << (ordinal & 7))) !== 0
  }

  has(bytes: Buffer, key: KeyRange): boolean {
    const index = this.#find(bytes, key, this.#hasher.hash(bytes, key.from, key.to))
    return this.#table[index + 1] !== 0
  }

  #clear(ordinal: number): void {
    this.#latestBitmap[ordinal >>> 3] =
      (this.#latestBitmap[ordinal >>> 3] as number) & ~(1 << (ordinal & 7))
  }

  get #bytes(): number {
    return this.#slots * slotBytes + this.#keysEnd + this.#latestBitmap.length
  }

  /** Grows the bitmap if needed. Returns false if another record would exceed the memory limit. */
  #ensureBitmapCapacity(): boolean {
    const { length } = this.#latestBitmap
    if (this.#recordCount < length * 8) return true
    if (length === maxBitmapBytes || this.#bytes + 2 * length > this.#maxBytes) return false
    const larger = new Uint8Array(2 * length)
    larger.set(this.#latestBitmap)
    this.#latestBitmap = larger
    return true
  }

  /** Grows the table if needed. Returns false if another key would exceed the memory limit. */
  #ensureKeyCapacity(): boolean {
    const slots = this.#slots
    const bytes = this.#bytes + maxKeyBytes + 1
    if (bytes > this.#maxBytes) return false
    if (this.#size < slots / 2) return true
    if (bytes + 2 * slots * slotBytes > this.#maxBytes) {
      return this.#size + 1 < slots * this.#loadFactor
    }
    this.#grow(slots * 2)
    return true
  }

  #grow(slots: number): void {
    const old = this.#table
    const table = new Uint32Array(slots * slotWords)
    for (let from = 0; from < old.length; from += slotWords) {
      if (old[from + 1] === 0) continue
      let slot = (old[from] as number) & (slots - 1)
      while (table[slot * slotWords + 1] !== 0) slot = (slot + 1) & (slots - 1)
      for (let word = 0; word < slotWords; word++) {
        table[slot * slotWords + word] = old[from + word] as number
      }
    }
    this.#table = table
    this.#slots = slots
  }

  /** Returns the table index of the key's slot, or of the empty slot where the key belongs. */
  #find(bytes: Buffer, key: KeyRange, keyHash: number): number {
    const table = this.#table
    const mask = this.#slots - 1
    for (let slot = keyHash & mask; ; slot = (slot + 1) & mask) {
      const index = slot * slotWords
      const position = table[index + 1] as number
      if (position === 0) return index
      if (table[index] === keyHash && this.#keyEquals(position - 1, bytes, key)) return index
    }
  }

  #keyEquals(position: number, bytes: Buffer, { from, to }: KeyRange): boolean {
    const keys = this.#keys
    const length = to - from
    if (length > maxKeyBytes) {
      const digest = digestOf(bytes, from, to)
      return (
        keys[position] === digestMarker && digest.equals(keys.subarray(position + 1, position + 33))
      )
    }
    if (keys[position] !== length) return false
    for (let i = 0; i < length; i++) if (keys[position + 1 + i] !== bytes[from + i]) return false
    return true
  }

  #store(bytes: Buffer, { from, to }: KeyRange): number {
    const position = this.#keysEnd
    const isLong = to - from > maxKeyBytes
    this.#keys[position] = isLong ? digestMarker : to - from
    const storedKey = isLong ? digestOf(bytes, from, to) : bytes.subarray(from, to)
    this.#keysEnd = position + 1 + storedKey.copy(this.#keys, position + 1)
    return position
  }
}

function digestOf(bytes: Buffer, from: number, to: number): Buffer {
  return hash('sha256', bytes.subarray(from, to), 'buffer')
}
