/**
 * `Consume`: group membership over gRPC. The broker joins the group on the client's behalf for the
 * lifetime of the stream.
 */

import type { Clock } from '@naru/base'
import type { Client, TopicPartition } from '@naru/client'
import { isError } from '@naru/model'
import type { DuplexHandler } from '../calls/duplex-call.ts'
import { millisecondsOf, type ProtoTime } from '../calls/proto-time.ts'
import { invalidField } from '../calls/rejection.ts'
import { type PositionMessage, parseIsolation, parsePosition } from './position.ts'
import { StreamMember, type StreamMemberOptions } from './stream-member.ts'

interface StartMessage {
  readonly group: string
  readonly topics: readonly string[]
  readonly autoOffsetReset?: PositionMessage | null
  readonly creditBytes: string
  readonly instanceId: string
  readonly memberId: string
  readonly rack: string
  readonly isolation: string
  readonly processingTimeout?: ProtoTime | null
  readonly manualCommit: boolean
}

interface PartitionsMessage {
  readonly partitions: readonly TopicPartition[]
}

export interface ProcessedOffset extends TopicPartition {
  /** The offset after the last processed record. */
  readonly offset: bigint
}

/** A `oneof`: exactly one field is set. */
export interface MemberFrame {
  readonly start?: StartMessage
  readonly processed?: { readonly offsets: readonly ProcessedOffset[] }
  readonly commit?: object
  readonly pause?: PartitionsMessage
  readonly resume?: PartitionsMessage
  readonly seek?: {
    readonly partition?: TopicPartition | null
    readonly to?: PositionMessage | null
  }
  readonly released?: PartitionsMessage
}

const defaultCreditBytes = 1 << 20
const maxCreditBytes = 64 << 20
const defaultProcessingTimeoutMs = 300_000
const maxProcessingTimeoutMs = 24 * 60 * 60_000

/** In addition to its credit, the member buffers about `fetchBytes` per broker. */
export function consume(
  client: Client,
  clock: Clock,
  fetchMaxBytes: number,
): DuplexHandler<MemberFrame, object> {
  return async (stream) => {
    const first = await stream.frames.next()
    const start = first.value?.start
    if (start === undefined)
      return invalidField('start', 'The first message of the stream must be start')
    const autoOffsetReset = parsePosition(start.autoOffsetReset, 'start.auto_offset_reset')
    const isReadCommitted = parseIsolation(start.isolation, 'start.isolation')
    const invalid = validateStart(start)
    if (invalid !== undefined) return invalid
    if (isError(autoOffsetReset)) return autoOffsetReset
    if (isError(isReadCommitted)) return isReadCommitted
    const creditBytes = Number(start.creditBytes) || defaultCreditBytes
    const options = {
      ...optionsFrom(start),
      isReadCommitted,
      fetchMaxBytes,
      budget: stream.budget,
    }
    const member = new StreamMember(client, clock, { stream, options, creditBytes })
    return member.run(start.topics, autoOffsetReset)
  }
}

function validateStart({ group, topics, creditBytes, processingTimeout }: StartMessage) {
  if (group === '') return invalidField('start.group', 'start.group is required')
  if (topics.length === 0 || topics.includes('')) {
    return invalidField(
      'start.topics',
      'start.topics must list at least one topic, and no empty names',
    )
  }
  const credit = BigInt(creditBytes)
  if (credit < 0n || credit > maxCreditBytes) {
    return invalidField(
      'start.credit_bytes',
      `start.credit_bytes must be between 0 and ${maxCreditBytes}, got ${credit}`,
    )
  }
  const timeoutMs = processingTimeoutMsOf(processingTimeout)
  if (timeoutMs > 0 && timeoutMs <= maxProcessingTimeoutMs) return undefined
  return invalidField(
    'start.processing_timeout',
    `start.processing_timeout must be > 0 and <= 24 hours, got ${timeoutMs} ms`,
  )
}

function processingTimeoutMsOf(timeout: StartMessage['processingTimeout']): number {
  return timeout == null ? defaultProcessingTimeoutMs : millisecondsOf(timeout)
}

function optionsFrom(start: StartMessage): StreamMemberOptions {
  const { group, memberId, instanceId, rack, processingTimeout, manualCommit } = start
  return {
    groupId: group,
    protocol: 'consumer',
    commit: manualCommit ? 'manual' : 'processed',
    maxPollIntervalMs: processingTimeoutMsOf(processingTimeout),
    ...(memberId && { memberId }),
    ...(instanceId && { instanceId }),
    ...(rack && { rack }),
  }
}
