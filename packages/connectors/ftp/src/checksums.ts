import { crc32 } from 'node:zlib'

/** What an offset stores of the bytes before its position. They show if the file was replaced. */
export type Checks = {
  /** The number of bytes before the position that `checksum` covers. */
  readonly checkedBytes: number
  readonly checksum: number
  /** Covers all bytes before the position. Absent if reading continued from an offset without. */
  readonly prefixChecksum?: number | null
}

const maxCheckedBytes = 1024

export const noChecks: Checks = { checkedBytes: 0, checksum: 0, prefixChecksum: 0 }

/** Computes the checks of the positions in the latest chunk of a file. */
export class Checksums {
  /** The last bytes before the chunk. */
  #tail: Buffer = Buffer.alloc(0)
  #prefix: number | null
  #chunk: Buffer = Buffer.alloc(0)

  /** `prefix` covers the bytes before the first chunk. */
  constructor(prefix: number | null) {
    this.#prefix = prefix
  }

  /** `known` are bytes before the first chunk, which `prefix` already covers. */
  push(known: Buffer, chunk: Buffer): void {
    const last = this.#chunk
    this.#tail = tailOf(tailOf(this.#tail, last), known)
    this.#prefix = this.#prefixWith(last)
    this.#chunk = chunk
  }

  /** The checks of the position that lies `unread` bytes before the end of the chunk. */
  at(unread: number): Checks {
    const read = this.#chunk.subarray(0, this.#chunk.length - unread)
    const tail = tailOf(this.#tail, read)
    const prefixChecksum = this.#prefixWith(read)
    return { checkedBytes: tail.length, checksum: crc32(tail), prefixChecksum }
  }

  #prefixWith(bytes: Buffer): number | null {
    return this.#prefix === null || bytes.length === 0 ? this.#prefix : crc32(bytes, this.#prefix)
  }
}

function tailOf(tail: Buffer, bytes: Buffer): Buffer {
  return Buffer.concat([tail, bytes.subarray(-maxCheckedBytes)]).subarray(-maxCheckedBytes)
}
