import { type Binary, toBinary, toBuffer } from './binary.ts'

export interface ByteRange {
  readonly gte: Buffer
  readonly lt: Buffer
}

export interface ByteWrite {
  readonly key: Buffer
  /** Null deletes the key. */
  readonly value: Buffer | null
}

/** The storage engine of one store partition. Processing only ever calls `get`. */
export interface ByteStore {
  get(key: Buffer): Buffer | undefined
  /** Applies all writes atomically. */
  write(batch: Iterable<ByteWrite>): Promise<void>
  /** The keys in byte order, for interactive queries. */
  keys(range: ByteRange): AsyncIterable<Buffer>
  /** Deletes expired data. Need not be atomic. */
  clear(range: ByteRange): Promise<void>
}

export class MemoryByteStore implements ByteStore {
  readonly #values = new Map<Binary, Binary>()

  get(key: Buffer): Buffer | undefined {
    const value = this.#values.get(toBinary(key))
    return value === undefined ? undefined : toBuffer(value)
  }

  async write(batch: Iterable<ByteWrite>): Promise<void> {
    for (const { key, value } of batch) {
      if (value === null) this.#values.delete(toBinary(key))
      else this.#values.set(toBinary(key), toBinary(value))
    }
  }

  async *keys(range: ByteRange): AsyncIterable<Buffer> {
    for (const key of this.#keysIn(range).sort()) yield toBuffer(key)
  }

  async clear(range: ByteRange): Promise<void> {
    for (const key of this.#keysIn(range)) this.#values.delete(key)
  }

  #keysIn({ gte, lt }: ByteRange): Binary[] {
    const [from, to] = [toBinary(gte), toBinary(lt)]
    return [...this.#values.keys().filter((key) => key >= from && key < to)]
  }
}
