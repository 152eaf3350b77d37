/** `Consume`: a member of a group that speaks gRPC. This broker takes part for it, and the stream is the membership. */

import type { Clock } from '@naru/base'
import type { Client, NamedPartition } from '@naru/client'
import type { DuplexHandler } from '../calls/duplex-call.ts'
import { millisecondsOf, type ProtoTime } from '../calls/proto-time.ts'
import { invalidField, Refused } from '../calls/refused.ts'
import { isolationFrom, type PositionMessage, positionFrom } from './position.ts'
import { StreamMember, type StreamMemberOptions } from './stream-member.ts'

interface StartMessage {
  readonly group: string
  readonly topics: readonly string[]
  readonly orElse?: PositionMessage | null
  readonly creditBytes: string
  readonly instanceId: string
  readonly memberId: string
  readonly rack: string
  readonly isolation: string
  readonly processingTimeout?: ProtoTime | null
  readonly manualCommit: boolean
}

interface PartitionsMessage {
  readonly partitions: readonly NamedPartition[]
}

export interface Progress extends NamedPartition {
  /** Behind the last record that is processed. */
  readonly offset: bigint
}

/** One of them is there. */
export interface MemberFrame {
  readonly start?: StartMessage
  readonly processed?: { readonly offsets: readonly Progress[] }
  readonly commit?: object
  readonly pause?: PartitionsMessage
  readonly resume?: PartitionsMessage
  readonly seek?: {
    readonly partition?: NamedPartition | null
    readonly to?: PositionMessage | null
  }
  readonly released?: PartitionsMessage
}

const creditDefault = 1 << 20
const creditMax = 64 << 20
const processingMsDefault = 300_000
const processingMsMax = 24 * 60 * 60_000

/** The member holds `fetchBytes` of each broker, more or less, beside its credit. */
export function consume(
  client: Client,
  clock: Clock,
  fetchBytes: number,
): DuplexHandler<MemberFrame, object> {
  return async (conversation) => {
    const first = await conversation.frames.next()
    const start = first.value?.start
    if (start === undefined) return invalidField('start', 'It comes first')
    const orElse = positionFrom(start.orElse, 'start.or_else')
    const isReadCommitted = isolationFrom(start.isolation, 'start.isolation')
    const wrong = wrongField(start)
    if (wrong !== undefined) return wrong
    if (orElse instanceof Refused) return orElse
    if (isReadCommitted instanceof Refused) return isReadCommitted
    const creditBytes = Number(start.creditBytes) || creditDefault
    const options = {
      ...optionsFrom(start),
      isReadCommitted,
      fetchBytes,
      budget: conversation.budget,
    }
    const member = new StreamMember(client, clock, { conversation, options, creditBytes })
    return member.run(start.topics, orElse)
  }
}

function wrongField({ group, topics, creditBytes, processingTimeout }: StartMessage) {
  if (group === '') return invalidField('start.group', 'The id of the group is missing')
  if (topics.length === 0 || topics.includes('')) {
    return invalidField('start.topics', 'The name of a topic is missing')
  }
  const credit = BigInt(creditBytes)
  if (credit < 0n || credit > creditMax) {
    return invalidField('start.credit_bytes', `It is from 0 to ${creditMax}`)
  }
  const processingMs = processingMsOf(processingTimeout)
  if (processingMs > 0 && processingMs <= processingMsMax) return undefined
  return invalidField('start.processing_timeout', 'It is more than 0, and a day at most')
}

function processingMsOf(timeout: StartMessage['processingTimeout']): number {
  return timeout == null ? processingMsDefault : millisecondsOf(timeout)
}

function optionsFrom(start: StartMessage): StreamMemberOptions {
  const { group, memberId, instanceId, rack, processingTimeout, manualCommit } = start
  return {
    ...{ group, protocol: 'consumer' },
    commit: manualCommit ? 'manual' : 'processed',
    processingMsMax: processingMsOf(processingTimeout),
    ...(memberId && { memberId }),
    ...(instanceId && { instanceId }),
    ...(rack && { rack }),
  }
}
