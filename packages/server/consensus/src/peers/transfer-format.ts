/**
 * A *transfer* is a log message, call or result that is too large to be sent at once, or that finds
 * its link busy. It is encoded as a frame of its own, and sent in *fragments*, between which
 * heartbeats and votes pass. The peer returns a *receipt* for the bytes that have arrived.
 */
import { DecodeError } from '@naru/base'
import type * as proto from '@naru/proto/internal'
import { type Codec, loadFrameCodecs } from '@naru/rpc/peer'
import { type Frame, frameFromWire, frameToWire } from './frame.ts'

/** Each channel sends its transfers in order, and the channels take turns. */
export const channels = { log: 0, smallCalls: 1, largeCalls: 2 } as const
export type Channel = (typeof channels)[keyof typeof channels]
export const channelCount = Object.keys(channels).length

/** A message up to this size may be sent whole. It takes 33 ms at 1 Mbit/s. */
export const smallBytes = 4 << 10
/** The space for fragments in one frame. */
export const maxFragmentBytes = 256 << 10

export const emptyFlow: proto.Flow = {
  sentBytes: 0,
  receivedBytes: 0,
  receiptMs: 0,
  fragments: [],
  queuedResults: [],
}

/** Loaded on first use, because a single broker never needs it. */
let codec: Codec | undefined

export function encodeTransfer(frame: Frame): Buffer {
  codec ??= loadFrameCodecs().request
  return codec.encode(frameToWire(frame))
}

/** Throws DecodeError if the transfer is malformed. */
export function decodeTransfer(bytes: Buffer): Frame {
  codec ??= loadFrameCodecs().request
  let wire: object | undefined
  try {
    wire = codec.decode(bytes)
  } catch (error) {
    throw new DecodeError(`A transfer must contain a valid frame: ${error}`)
  }
  if (wire === undefined) throw new DecodeError('A transfer must contain a frame, got none')
  return frameFromWire(wire as proto.Frame)
}
