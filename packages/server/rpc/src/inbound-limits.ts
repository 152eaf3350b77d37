import type { ServerInterceptingCall, ServerInterceptor } from '@grpc/grpc-js'
import { internalsOf } from './grpc-internals.ts'
import { maxHandshakeBytes } from './limits.ts'

/** A compression flag and a 32-bit length precede each gRPC message. */
const prefixBytes = 5

/**
 * Bounds what grpc-js buffers for inbound streams, by following their length prefixes. Disconnects
 * a peer that compresses (brokers never do) or starts with more than a handshake, and the sender of
 * the largest incomplete message while all of them exceed `maxPendingBytes`.
 */
export function limitInbound(
  maxPendingBytes: number,
  disconnect: (peer: string) => void,
): ServerInterceptor {
  /** The announced size of each stream's incomplete message, by the function that rejects it. */
  const pending = new Map<() => void, number>()
  const shed = () => {
    if (pending.values().reduce((sum, bytes) => sum + bytes, 0) <= maxPendingBytes) return
    const [rejectLargest] = pending.entries().reduce((a, b) => (b[1] > a[1] ? b : a))
    rejectLargest()
  }
  return (_, call) => {
    const { stream, incomingEncoding } = internalsOf(call)
    const framing = new Framing()
    const reject = () => {
      pending.delete(reject)
      stream.removeAllListeners('data')
      disconnect(call.getPeer())
    }
    const receive = (chunk: Buffer) => {
      framing.advance(chunk)
      if ((framing.firstBytes ?? 0) > maxHandshakeBytes) reject()
      else if (framing.incompleteBytes === 0) pending.delete(reject)
      else if (pending.get(reject) !== framing.incompleteBytes) {
        pending.set(reject, framing.incompleteBytes)
        shed()
      }
    }
    if (incomingEncoding === 'identity') stream.prependListener('data', receive)
    else reject()
    stream.once('close', () => pending.delete(reject))
    return call as ServerInterceptingCall
  }
}

/** Tracks the message boundaries in the chunks of a stream. */
class Framing {
  /** The size of the first message. */
  firstBytes: number | undefined
  readonly #prefix = Buffer.alloc(prefixBytes)
  #prefixLength = 0
  #remainingBytes = 0

  /** The full size of the message in progress, or 0. */
  get incompleteBytes(): number {
    return this.#remainingBytes === 0 ? 0 : this.#prefix.readUInt32BE(1)
  }

  advance(chunk: Buffer): void {
    let position = this.#remainingBytes
    while (position < chunk.length) {
      this.#prefix[this.#prefixLength++] = chunk[position++] as number
      if (this.#prefixLength < prefixBytes) continue
      this.#prefixLength = 0
      const size = this.#prefix.readUInt32BE(1)
      this.firstBytes ??= size
      position += size
    }
    this.#remainingBytes = position - chunk.length
  }
}
