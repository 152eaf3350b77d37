/** Splits a message that is too large for one frame, and joins it again at the receiver. */
import { DecodeError } from '@naru/base'

/** Removes up to `maxBytes` from the front of `buffers`, and returns them as views. */
export function takeFragment(buffers: Buffer[], maxBytes: number): Buffer[] {
  let remainingBytes = maxBytes
  let count = 0
  for (const { length } of buffers) {
    if (length > remainingBytes) break
    remainingBytes -= length
    count++
  }
  const fragment = buffers.splice(0, count)
  const [next] = buffers
  if (next !== undefined && remainingBytes > 0) {
    fragment.push(next.subarray(0, remainingBytes))
    buffers[0] = next.subarray(remainingBytes)
  }
  return fragment
}

/** Collects the fragments of one message for each key. */
export class FragmentBuffers<Key> {
  readonly #maxBytes: number
  readonly #buffers = new Map<Key, { readonly parts: Buffer[]; bytes: number }>()

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  bytesOf(key: Key): number {
    return this.#buffers.get(key)?.bytes ?? 0
  }

  /** Returns the message after its last fragment. Throws DecodeError if it exceeds `maxBytes`. */
  join(key: Key, fragment: Buffer, isLast: boolean): Buffer | undefined {
    if (isLast && !this.#buffers.has(key)) return fragment
    const buffer = this.#buffers.getOrInsert(key, { parts: [], bytes: 0 })
    buffer.parts.push(fragment)
    buffer.bytes += fragment.length
    if (buffer.bytes > this.#maxBytes)
      throw new DecodeError(`Fragments must total <= ${this.#maxBytes} bytes, got ${buffer.bytes}`)
    if (!isLast) return undefined
    this.#buffers.delete(key)
    // Emptying the list keeps obsolete tables of the map from retaining the frames.
    return Buffer.concat(buffer.parts.splice(0))
  }

  discard(key: Key): void {
    this.#buffers.delete(key)
  }

  clear(): void {
    this.#buffers.clear()
  }
}
