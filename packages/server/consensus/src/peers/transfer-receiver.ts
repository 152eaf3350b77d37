/** Reassembles the transfers of a link. See `transfer-format.ts` for the terms. */
import { DecodeError } from '@naru/base'
import type { Flow, Fragment } from '@naru/proto/internal'
import { FragmentBuffers } from '@naru/rpc/flow'
import { maxReceivedBytes } from '@naru/rpc/peer'
import type { Frame } from './frame.ts'
import { channelCount, decodeTransfer, maxFragmentBytes, smallBytes } from './transfer-format.ts'

/** As many as a node may have calls in flight. */
const maxQueuedResults = 4_096

export class TransferReceiver {
  readonly #fragments = new FragmentBuffers<number>(maxReceivedBytes)
  /** By channel, the announced size of the incomplete transfer. */
  readonly #totalBytes = new Map<number, number>()
  readonly #queuedResults = new Set<number>()
  #receiptBytes = 0
  #hasFragments = false

  /** The memory that incomplete transfers will occupy. */
  get incompleteBytes(): number {
    return this.#totalBytes.values().reduce((sum, bytes) => sum + bytes, 0)
  }

  /** The ids of the calls whose results are on their way. */
  get queuedResults(): Iterable<number> {
    return this.#queuedResults
  }

  /** The receipt for a few small messages can wait for the next frame. */
  get isReceiptDue(): boolean {
    return this.#hasFragments || this.#receiptBytes >= smallBytes
  }

  takeReceipt(): number {
    const bytes = this.#receiptBytes
    this.#receiptBytes = 0
    this.#hasFragments = false
    return bytes
  }

  /** Returns the transfers that are now complete. Throws DecodeError if `flow` is malformed. */
  receive({ sentBytes, fragments, queuedResults }: Flow): Frame[] {
    const bytes = fragments.reduce((sum, { data }) => sum + data.length, 0)
    requireAtMost('The size of the fragments in a frame', bytes, maxFragmentBytes)
    this.#receiptBytes += sentBytes
    this.#hasFragments ||= bytes > 0
    for (const id of queuedResults.slice(0, maxQueuedResults - this.#queuedResults.size))
      this.#queuedResults.add(id)
    return fragments.flatMap((fragment) => this.#append(fragment) ?? [])
  }

  #append({ channel, totalBytes, data }: Fragment): Frame | undefined {
    requireAtMost('The channel of a fragment', channel, channelCount - 1)
    requireAtMost('The size of a transfer', totalBytes, maxReceivedBytes)
    const missingBytes = totalBytes - this.#fragments.bytesOf(channel)
    requireAtMost('The size of a fragment', data.length, missingBytes)
    const bytes = this.#fragments.join(channel, data, data.length === missingBytes)
    this.#totalBytes.set(channel, bytes === undefined ? totalBytes : 0)
    if (bytes === undefined) return undefined
    const frame = decodeTransfer(bytes)
    for (const { id } of frame.results ?? []) this.#queuedResults.delete(id)
    return frame
  }
}

function requireAtMost(subject: string, value: number, limit: number): void {
  if (value > limit) throw new DecodeError(`${subject} must be <= ${limit}, got ${value}`)
}
