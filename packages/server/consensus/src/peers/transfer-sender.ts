/** Paces the log messages, calls and results of a link. See `transfer-format.ts` for the terms. */
import type { Clock } from '@naru/base'
import type { Flow, Fragment } from '@naru/proto/internal'
import type { Message } from '@naru/raft'
import { SendWindow, takeFragment } from '@naru/rpc/flow'
import type { Call, CallOutcome, Frame } from './frame.ts'
import { messageBytes, type OutboxLimits } from './frame-outbox.ts'
import {
  type Channel,
  channelCount,
  channels,
  encodeTransfer,
  maxFragmentBytes,
  smallBytes,
} from './transfer-format.ts'

/** An estimate of a call or result without its payload. */
const envelopeBytes = 32
/** A peer responds within this time: half of the default election timeout. */
const settleMs = 300
/** About TCP's initial window (RFC 6928). Several links may share 1 Mbit/s. */
const windowLimits = { minBytes: 16 << 10, initialBytes: 16 << 10 }

interface Transfer {
  readonly frame: Frame
  readonly sizeBytes: number
  /** Equal for a large log message and its retransmissions. */
  readonly key?: string | undefined
  encoded?: { readonly totalBytes: number; readonly unsent: Buffer[] }
}

export class TransferSender {
  readonly #clock: Pick<Clock, 'monotonic'>
  #window = new SendWindow(windowLimits)
  /** `#sentBytes` after each frame whose receipt the window awaits. */
  readonly #receiptEnds: number[] = []
  readonly #logLimits: OutboxLimits
  readonly #queues: Readonly<Record<Channel, Transfer[]>> = [[], [], []]
  /** `#sentBytes` after each call's last fragment, by id. Infinite until then. */
  readonly #callEnds = new Map<number, number>()
  /** Likewise for large log messages, by key, and when they will have had a response. */
  readonly #logs = new Map<string, { end: number; settledMs?: number }>()
  readonly #queuedResults: number[] = []
  #sentBytes = 0
  #reportedBytes = 0
  #deliveredBytes = 0
  #lastReceiptMs = 0
  #channel: Channel = channels.log

  /** Log messages beyond `logLimits` are dropped; Raft retransmits them. */
  constructor(clock: Pick<Clock, 'monotonic'>, logLimits: OutboxLimits) {
    this.#clock = clock
    this.#logLimits = logLimits
  }

  get canSendFragment(): boolean {
    return !this.#isEmpty && this.#window.hasRoom(this.#clock.monotonic())
  }

  /** Whether a large log message is on its way, or has only just arrived. */
  get isSendingLog(): boolean {
    const nowMs = this.#clock.monotonic()
    for (const [key, { settledMs = nowMs }] of this.#logs)
      if (settledMs < nowMs) this.#logs.delete(key)
    return this.#logs.size > 0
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
  takeFlow(): Omit<Flow, 'receivedBytes' | 'receiptMs'> {
    const fragments = this.canSendFragment ? this.#takeFragments() : []
    const sentBytes = this.#sentBytes - this.#reportedBytes
    this.#reportedBytes += sentBytes
    return { sentBytes, fragments, queuedResults: this.#queuedResults.splice(0) }
  }

  /** Returns the ids of the calls that the receipt has brought closer to the peer. */
  onReceipt({ receivedBytes: bytes, receiptMs }: Flow): number[] {
    if (bytes === 0) return []
    const nowMs = this.#clock.monotonic()
    const delivered = Math.min(this.#sentBytes, this.#deliveredBytes + bytes)
    this.#deliveredBytes = delivered
    for (
      const ends = this.#receiptEnds;
      ends[0] !== undefined && ends[0] <= delivered;
      ends.shift()
    ) {
      this.#window.onReceipt(receiptMs || nowMs | 0, nowMs)
      this.#lastReceiptMs = nowMs
    }
    for (const log of this.#logs.values())
      if (log.end <= delivered) log.settledMs ??= nowMs + settleMs
    const ids = [...this.#callEnds.keys()]
    for (const [id, end] of this.#callEnds) if (end <= delivered) this.#callEnds.delete(id)
    return ids
  }

  /** Removes the transfers whose last fragment was not sent, and which thus had no effect. */
  takeUnsent(): Frame[] {
    return Object.values(this.#queues).flatMap((queue) => queue.splice(0).map(({ frame }) => frame))
  }

  get #isEmpty(): boolean {
    return Object.values(this.#queues).every(({ length }) => length === 0)
  }

  /** Small messages bypass the window, because their receipts may wait for another frame. */
  #trySendWhole(sizeBytes: number): boolean {
    const isBusy = this.#sentBytes - this.#deliveredBytes >= 4 * this.#window.fragmentBytes
    if (sizeBytes > smallBytes || isBusy || !this.#isEmpty) return false
    this.#sentBytes += sizeBytes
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
    const key = sizeBytes > smallBytes ? keyOf(message) : undefined
    if (key !== undefined) {
      if (this.isSendingLog && this.#logs.has(key)) return false
      this.#logs.set(key, { end: Number.POSITIVE_INFINITY })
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

  /** Fills a frame, with the channels in turn. A single byte serves as a measurement. */
  #takeFragments(): Fragment[] {
    const nowMs = this.#clock.monotonic()
    // The bandwidth may have changed since the last transfer, and heartbeats must not wait.
    if (this.#receiptEnds.length === 0 && nowMs - this.#lastReceiptMs > settleMs)
      this.#window = new SendWindow(windowLimits)
    const isMeasuring = this.#window.startMeasurement(nowMs)
    const maxBytes = isMeasuring ? 1 : Math.min(maxFragmentBytes, this.#window.fragmentBytes)
    const fragments: Fragment[] = []
    let bytes = 0
    while (bytes < maxBytes && !this.#isEmpty) {
      this.#channel = ((this.#channel + 1) % channelCount) as Channel
      if (this.#queues[this.#channel].length === 0) continue
      const fragment = this.#takeFragment(this.#channel, maxBytes - bytes)
      fragments.push(fragment)
      bytes += fragment.data.length
    }
    if (isMeasuring || this.#window.wantsReceipt(bytes)) this.#receiptEnds.push(this.#sentBytes)
    if (!isMeasuring) this.#window.onSent(bytes, !this.#isEmpty, nowMs)
    return fragments
  }

  #takeFragment(channel: Channel, maxBytes: number): Fragment {
    const queue = this.#queues[channel]
    const transfer = queue[0] as Transfer
    const { frame, key } = transfer
    if (transfer.encoded === undefined) {
      const bytes = encodeTransfer(frame)
      transfer.encoded = { totalBytes: bytes.length, unsent: [bytes] }
    }
    const { totalBytes, unsent } = transfer.encoded
    const [data] = takeFragment(unsent, maxBytes) as [Buffer]
    this.#sentBytes += data.length
    if (unsent.length === 0) {
      queue.shift()
      if (key !== undefined) this.#logs.set(key, { end: this.#sentBytes })
      for (const { id } of frame.calls ?? []) this.#callEnds.set(id, this.#sentBytes)
    }
    return { channel, totalBytes, data }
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
  return sizeBytes > smallBytes ? channels.largeCalls : channels.smallCalls
}
