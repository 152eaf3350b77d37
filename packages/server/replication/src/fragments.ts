/** Splits records that are too large for one frame, and joins them again at the follower. */
import { DecodeError } from '@naru/base'
import { maxBatchBytes } from '@naru/model'
import type { Batches } from '@naru/rpc/replication'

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

/** Collects the fragments of each receiver's current subscription. */
export class FragmentBuffers<Receiver> {
  readonly #buffers = new Map<Receiver, { readonly parts: Buffer[]; bytes: number }>()

  /**
   * Returns a message with complete batches, or undefined if more fragments follow. Throws
   * DecodeError if the fragments exceed the largest batch.
   */
  join(receiver: Receiver, message: Batches): Batches | undefined {
    const { records, isFragment } = message
    // A high watermark update may arrive between two fragments.
    if (records.length === 0 || !(isFragment || this.#buffers.has(receiver))) return message
    const buffer = this.#buffers.get(receiver) ?? { parts: [], bytes: 0 }
    buffer.parts.push(records)
    buffer.bytes += records.length
    if (buffer.bytes > maxBatchBytes)
      throw new DecodeError(`Fragments must total <= ${maxBatchBytes} bytes, got ${buffer.bytes}`)
    if (isFragment) return void this.#buffers.set(receiver, buffer)
    this.#buffers.delete(receiver)
    // Emptying the list keeps obsolete tables of the map from retaining the frames.
    return { ...message, records: Buffer.concat(buffer.parts.splice(0)) }
  }

  discard(receiver: Receiver): void {
    this.#buffers.delete(receiver)
  }

  clear(): void {
    this.#buffers.clear()
  }
}
