/**
 * Charges request messages to the memory pool as they arrive. grpc-js buffers a message until it is
 * complete and cannot be paused meanwhile, so excess calls are rejected instead of delayed.
 */
import { constants, type ServerHttp2Stream } from 'node:http2'
import type { ServerInterceptingCall, ServerInterceptor } from '@grpc/grpc-js'
import type { MemoryHolder, MemoryKind, MemoryLease, MemoryPool, Random } from '@naru/base'
import { type KafkaError, kafkaErrors } from '@naru/model'
import { internalsOf, isReceivingMessage, resetStream } from '@naru/rpc'
import { statusWithDetails } from './call-status.ts'
import { turnsOf } from './turn-gate.ts'

/** Smaller messages are not charged, so they always get through. */
const allowanceBytes = 16 << 10
/** The highest compression ratio of DEFLATE. */
const maxInflation = 1_032
/** Services whose complete requests wait for the broker's disks, not for the client. */
const writeServices = /^\/naru\.v1\.(Producer|Kafka)Service\//
/** A `Tail` keeps its request while it reads, and the cursor of a large topic needs this much. */
const tailAllowance = { path: '/naru.v1.ConsumerService/Tail', bytes: 128 << 10 }

const exhausted: KafkaError = kafkaErrors.THROTTLING_QUOTA_EXCEEDED.withMessage(
  'The broker has no memory for this request (queued.max.request.bytes); retry later',
).withDetails({ retryAfterMs: 1_000 })

export interface ReceiveOptions {
  readonly memory: MemoryPool
  readonly random: Random
  readonly maxMessageBytes: number
}

/** Rejects the largest incomplete messages first, so that small ones get through. */
export function chargeRequests({
  memory,
  random,
  maxMessageBytes,
}: ReceiveOptions): ServerInterceptor {
  const charged = new Set<ReceivedMessage>()
  return ({ requestStream, path }, call) => {
    const { stream, incomingEncoding } = internalsOf(call)
    const isCompressed = incomingEncoding !== 'identity'
    let bytes = 0
    let message: ReceivedMessage | undefined
    const release = () => {
      bytes = 0
      if (message === undefined) return
      charged.delete(message)
      message.release()
      message = undefined
    }
    const reject = () => {
      // A complete request may have taken effect, so it must not look retriable.
      if (!message?.isIncomplete) resetStream(stream, constants.NGHTTP2_CANCEL)
      // After a response has begun, grpc-js keeps buffering until it has sent the status.
      else if (stream.headersSent) resetStream(stream, constants.NGHTTP2_ENHANCE_YOUR_CALM)
      else call.sendStatus(statusWithDetails(exhausted, random.bytes(8).toString('hex')))
      stream.off('data', receive)
      release()
    }
    const receive = ({ length }: Buffer) => {
      bytes += isCompressed ? length * maxInflation : length
      if (bytes <= allowanceBytes) return
      message ??= new ReceivedMessage(memory, { stream, path, reject })
      charged.add(message)
      message.transferredBytes += length
      message.lease.resize(Math.min(bytes, maxMessageBytes))
      while (memory.isOverdrawn('grpc-request') && evictLargest(charged));
    }
    // Ahead of grpc-js, which inflates a message as soon as it is complete.
    stream.prependListener('data', receive)
    stream.on('close', release)
    // The handler requested the next message.
    if (requestStream) stream.on('resume', release)
    return call as ServerInterceptingCall
  }
}

function evictLargest(messages: Iterable<ReceivedMessage>): boolean {
  let largest: ReceivedMessage | undefined
  for (const message of messages) {
    if (message.isIncomplete && message.lease.bytes > (largest?.lease.bytes ?? 0)) largest = message
  }
  largest?.evict()
  return largest !== undefined
}

interface Sender {
  readonly stream: ServerHttp2Stream
  readonly path: string
  readonly reject: () => void
}

class ReceivedMessage implements MemoryHolder<MemoryKind> {
  readonly lease: MemoryLease
  readonly #sender: Sender
  readonly #unwatch: () => void
  transferredBytes = 0

  constructor(memory: MemoryPool, sender: Sender) {
    this.#sender = sender
    this.lease = memory.charge('grpc-request', 0)
    this.#unwatch = memory.watch(this)
  }

  get isIncomplete(): boolean {
    return isReceivingMessage(this.#sender.stream)
  }

  get isWaitingForBroker(): boolean {
    const { isWaiting, isConnectionPaused } = turnsOf(this.#sender.stream)
    return isConnectionPaused || (isWaiting && !this.isIncomplete)
  }

  heldBytes(kind: MemoryKind): number {
    if (kind !== 'grpc-request') return 0
    const { path, stream } = this.#sender
    const { bytes } = this.lease
    if (this.isIncomplete) return bytes
    if (writeServices.test(path)) return stream.writableLength === 0 ? 0 : bytes
    return path === tailAllowance.path && bytes <= tailAllowance.bytes ? 0 : bytes
  }

  evict(): void {
    this.#sender.reject()
  }

  release(): void {
    this.lease.release()
    this.#unwatch()
  }
}
