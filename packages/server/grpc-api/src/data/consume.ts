/**
 * `Consume`: group membership over gRPC. The broker joins the group on the client's behalf for the
 * lifetime of the stream.
 */

import type { Clock, TimeSlicer } from '@naru/base'
import type { GroupConsumerOptions } from '@naru/client'
import { isError, type KafkaError } from '@naru/model'
import type { ConsumeStart } from '@naru/proto/v1'
import type { BidiStream } from '../calls/duplex-call.ts'
import { KeepaliveSender } from '../calls/keepalive-sender.ts'
import type { LocalMetadata } from '../calls/local-metadata.ts'
import { invalidField } from '../calls/rejection.ts'
import { shutdownError } from '../calls/stream-call.ts'
import type { ConsumeRequest, ConsumeResponse } from './codec-types.ts'
import { parseEncoding } from './encoded-records.ts'
import { parseIsolation, parsePosition } from './position.ts'
import { recordFields } from './record-codecs.ts'
import type { RefetchPacer } from './refetch-pacer.ts'
import { StreamMember } from './stream-member.ts'
import { SubscribedTopics } from './subscribed-topics.ts'
import { lookupSubscription, processingTimeoutMsOf, validateSubscription } from './subscription.ts'

const maxCreditRecords = 1_000_000
/** Bounds the backlog of a fast client that slows down, and reads no frames while it works. */
const maxAdaptiveRecords = 2_000
/** After a broker failure, the records of up to this interval are delivered again. */
const autoCommitIntervalMs = 1_000

interface ConsumePorts {
  readonly clock: Clock
  readonly slicer: TimeSlicer
  readonly metadata: LocalMetadata
  readonly pacer: RefetchPacer
  /** The member buffers about this much per broker, and half as much behind its send windows. */
  readonly fetchMaxBytes: number
}

export async function consume(
  stream: BidiStream<ConsumeRequest, ConsumeResponse>,
  start: ConsumeStart | undefined,
  { clock, slicer, metadata, pacer, fetchMaxBytes }: ConsumePorts,
): Promise<KafkaError | undefined> {
  if (start === undefined)
    return invalidField('start', 'The first message of the stream must be start')
  const autoOffsetReset = parsePosition(
    start.autoOffsetReset,
    'start.auto_offset_reset',
    'earliest',
  )
  const isolationLevel = parseIsolation(start.isolationLevel, 'start.isolation_level')
  const encoding = parseEncoding(start.recordFormat, recordFields.consume, 'start.record_format')
  const invalid = validateSubscription(start, maxCreditRecords)
  if (invalid !== undefined) return invalid
  if (isError(autoOffsetReset)) return autoOffsetReset
  if (isError(isolationLevel)) return isolationLevel
  if (isError(encoding)) return encoding
  const { caller, signal } = stream
  const budget = pacer.pace(stream.budget)
  using sender = new KeepaliveSender(stream, clock, { idle: {} }).start()
  await sender.send({ idle: {} })
  const topics = await lookupSubscription(metadata, start.topics)
  if (isError(topics)) return topics
  if (signal.aborted) return undefined
  const member = new StreamMember(caller.client, {
    clock,
    slicer,
    encoding,
    stream: { ...stream, send: (frame) => sender.send(frame) },
    topics: new SubscribedTopics(start.topics, metadata.image),
    creditRecords: start.creditRecords || undefined,
    maxAdaptiveRecords: encoding.isPacked ? Infinity : maxAdaptiveRecords,
    windowBytes: 4 * fetchMaxBytes,
    queueBytes: fetchMaxBytes / 2,
    consumer: {
      ...optionsFrom(start),
      autoOffsetReset,
      isolationLevel,
      fetchMaxBytes,
      budget,
    },
    onDropped: budget.onDropped,
    expectsSuccessor: () => start.instanceId !== '' || signal.reason === shutdownError,
  })
  return await member.run()
}

/**
 * The client's id becomes the instance id of a static member (KIP-345), and each stream gets a
 * member id of its own. The coordinator can then hand the assignment from one stream to the next,
 * and reject the heartbeats and commits of the former.
 */
function optionsFrom(start: ConsumeStart): GroupConsumerOptions {
  const { group, rack, processingTimeout, manualCommit } = start
  const instanceId = start.instanceId || start.memberId
  return {
    groupId: group,
    commit: manualCommit ? 'manual' : 'processed',
    autoCommitIntervalMs,
    maxPollIntervalMs: processingTimeoutMsOf(processingTimeout),
    ...(instanceId && { instanceId }),
    ...(rack && { rack }),
  }
}
