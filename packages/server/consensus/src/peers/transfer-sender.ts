/** Paces the log messages, calls and results of a link. See `transfer-format.ts` for the terms. */
import type { Clock } from '@naru/base'
import type { Flow, Fragment } from '@naru/proto/internal'
import type { Message } from '@naru/raft'
import type { Call, CallOutcome, Frame } from './frame.ts'
import { messageBytes, type OutboxLimits } from './frame-outbox.ts'
import {
  type Channel,
  channelCount,
  channels,
  encodeTransfer,
  maxFragmentBytes,
  minFragmentBytes,
} from './transfer-format.ts'
import { TransferWindow } from './transfer-window.ts'

/** An estimate of a call or result without its payload. */
const envelopeBytes = 32

interface Transfer {
  readonly frame: Frame
  readonly sizeBytes: number
  /** Equal for a large log message and its retransmissions. */
  readonly key?: string | undefined
  encoded?: Buffer
  offset?: number
}

export class TransferSender {
  readonly #window: TransferWindow
  readonly #logLimits: OutboxLimits
  readonly #queues: Readonly<Record<Channel, Transfer[]>> = [[], [], []]
  /** The window's `sentBytes` after each call's last fragment, by id. Infinite until then. */
  readonly #callEnds = new Map<number, number>()
  /** Likewise for large log messages, by key. */
  readonly #logEnds = new Map<string, number>()
  readonly #queuedResults: number[] = []
  #reportedBytes = 0
  #channel: Channel = channels.log

  /** Log messages beyond `logLimits` are dropped; Raft retransmits them. */
  constructor(clock: Pick<Clock, 'monotonic'>, logLimits: OutboxLimits) {
    this.#window = new TransferWindow(clock)
    this.#logLimits = logLimits
  }

  get canSendFragment(): boolean {
    return !this.#isEmpty && this.#window.hasRoom
  }

  /** Whether a large log message is on its way, or has only just arrived. */
  get isSendingLog(): boolean {
    deleteUpTo(this.#logEnds, this.#window.settledBytes)
    return this.#logEnds.size > 0
  }

  /** Queues the messages that have to wait, and returns the rest of the frame for sending. */
  admit(frame: Frame): Frame {
    const { raft = [], calls = [], results = [] } = frame
    return {
      ...frame,
      raft: raft.filter((message) => !followsLog(message) || this.#admitLogMessage(message)),
      calls: calls.filter((call) => this.#admitCall(call)),
      results: results.filter((result) => this.#admitResult(result)),
    }
  }

  /** The sender's part of the next frame. */
  takeFlow(): Omit<Flow, 'receivedBytes'> {
    const fragments: Fragment[] = []
    let room = Math.min(maxFragmentBytes, Math.max(minFragmentBytes, this.#window.sizeBytes >> 3))
    while (room > 0 && this.canSendFragment) {
      this.#channel = ((this.#channel + 1) % channelCount) as Channel
      room -= this.#takeFragments(this.#channel, room, fragments)
    }
    const sentBytes = this.#window.sentBytes - this.#reportedBytes
    this.#reportedBytes += sentBytes
    return { sentBytes, fragments, queuedResults: this.#queuedResults.splice(0) }
  }

  /** Returns the ids of the calls that the receipt has brought closer to the peer. */
  onReceipt(bytes: number): number[] {
    if (bytes === 0) return []
    this.#window.onReceipt(bytes)
    const ids = [...this.#callEnds.keys()]
    deleteUpTo(this.#callEnds, this.#window.deliveredBytes)
    return ids
  }

  /** Removes the transfers whose last fragment was not sent, and which thus had no effect. */
  takeUnsent(): Frame[] {
    return Object.values(this.#queues).flatMap((queue) => queue.splice(0).map(({ frame }) => frame))
  }

  get #isEmpty(): boolean {
    return Object.values(this.#queues).every(({ length }) => length === 0)
  }

  #trySendWhole(sizeBytes: number): boolean {
    if (sizeBytes > minFragmentBytes || !this.#isEmpty || !this.#window.hasRoom) return false
    this.#window.onSent(sizeBytes)
    return true
  }

  /**
   * Raft takes a probe or snapshot chunk for lost once later heartbeats get responses. Heartbeats
   * overtake transfers, so a chunk that takes 2 s would be queued five times. A copy is therefore
   * dropped until the original has arrived, and the peer has had a moment to respond.
   */
  #admitLogMessage(message: Message): boolean {
    const sizeBytes = messageBytes(message)
    if (this.#trySendWhole(sizeBytes)) return true
    const queue = this.#queues[channels.log]
    const queuedBytes = queue.reduce((sum, transfer) => sum + transfer.sizeBytes, 0)
    if (queue.length >= this.#logLimits.items || queuedBytes >= this.#logLimits.bytes) return false
    const key = sizeBytes > minFragmentBytes ? keyOf(message) : undefined
    if (key !== undefined) {
      if (this.isSendingLog && this.#logEnds.has(key)) return false
      this.#logEnds.set(key, Number.POSITIVE_INFINITY)
    }
    queue.push({ frame: { raft: [message] }, sizeBytes, key })
    return false
  }

  #admitCall(call: Call): boolean {
    const sizeBytes = envelopeBytes + call.payload.length
    if (this.#trySendWhole(sizeBytes)) return true
    // The calls of one operation, such as a broker's controller commands, stay in order.
    const channel = [channels.smallCalls, channels.largeCalls].find((candidate) =>
      this.#queues[candidate].some(({ frame }) => frame.calls?.[0]?.operation === call.operation),
    )
    this.#queues[channel ?? channelFor(sizeBytes)].push({ frame: { calls: [call] }, sizeBytes })
    this.#callEnds.set(call.id, Number.POSITIVE_INFINITY)
    return false
  }

  #admitResult(result: CallOutcome & { readonly id: number }): boolean {
    const sizeBytes = envelopeBytes + ('payload' in result ? result.payload.length : 0)
    if (this.#trySendWhole(sizeBytes)) return true
    this.#queues[channelFor(sizeBytes)].push({ frame: { results: [result] }, sizeBytes })
    this.#queuedResults.push(result.id)
    return false
  }

  /** Appends up to `maxBytes` of a channel to `fragments`, and returns their size. */
  #takeFragments(channel: Channel, maxBytes: number, fragments: Fragment[]): number {
    const queue = this.#queues[channel]
    let bytes = 0
    while (queue[0] !== undefined && bytes < maxBytes) {
      const transfer = queue[0]
      transfer.encoded ??= encodeTransfer(transfer.frame)
      const { encoded, offset = 0, key, frame } = transfer
      const data = encoded.subarray(offset, offset + maxBytes - bytes)
      fragments.push({ channel, totalBytes: encoded.length, data })
      bytes += data.length
      this.#window.onSent(data.length)
      transfer.offset = offset + data.length
      if (transfer.offset < encoded.length) break
      queue.shift()
      if (key !== undefined) this.#logEnds.set(key, this.#window.sentBytes)
      for (const { id } of frame.calls ?? []) this.#callEnds.set(id, this.#window.sentBytes)
    }
    return bytes
  }
}

/** A resigning leader's `timeoutNow` must not overtake the entries that its successor needs. */
export function followsLog({ type }: Message): boolean {
  return type === 'append' || type === 'snapshot' || type === 'timeoutNow'
}

function keyOf(message: Message): string | undefined {
  const prefix = `${message.type} ${message.to} ${message.term}`
  if (message.type === 'append') return `${prefix} ${message.prevIndex}`
  if (message.type === 'snapshot') return `${prefix} ${message.snapshot.index} ${message.offset}`
  return undefined
}

function channelFor(sizeBytes: number): Channel {
  return sizeBytes > minFragmentBytes ? channels.largeCalls : channels.smallCalls
}

function deleteUpTo<Key>(ends: Map<Key, number>, position: number): void {
  for (const [key, end] of ends) if (end <= position) ends.delete(key)
}
