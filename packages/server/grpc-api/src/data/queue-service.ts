import { type Clock, type MemoryPool, TimeSlicer } from '@naru/base'
import type { RecordIdentity } from '@naru/client/internal'
import type { TopicImage } from '@naru/metadata'
import { isError, type Result } from '@naru/model'
import type { ReceiveStart } from '@naru/proto/v1'
import type { LocalMetadata } from '../calls/local-metadata.ts'
import { invalidField } from '../calls/rejection.ts'
import type { Service } from '../calls/service.ts'
import { QueueMember } from './queue-member.ts'
import { queueCodecs } from './record-codecs.ts'
import { parseRecordId } from './record-identity.ts'
import { type StreamLimits, StreamQuota } from './stream-quota.ts'
import { lookupSubscription, processingTimeoutMsOf, validateSubscription } from './subscription.ts'

/** Bounds the fetched bytes that stalled members can buffer, per source broker. */
const memberBytes = { totalBytes: 64 << 20, maxBytes: 1 << 20 }
const maxCreditRecords = 1_000
/** The lock and the bookkeeping of a delivery that is not acknowledged. */
const deliveryBytes = 1 << 10

export function queueService(
  metadata: LocalMetadata,
  clock: Clock,
  memory: MemoryPool,
  limits: StreamLimits,
): Service<'naru.v1.QueueService', typeof queueCodecs> {
  const members = new StreamQuota(limits, memberBytes)
  const slicer = new TimeSlicer(clock)
  return {
    name: 'naru.v1.QueueService',
    duplex: {
      Receive: async (stream) => {
        // The first message carries what the pipeline authorizes.
        const start = (await stream.frames.next()).value?.start
        if (start === undefined)
          return invalidField('start', 'The first message of the stream must be start')
        const { attempts } = start
        if (attempts !== undefined && attempts < 1)
          return invalidField('start.attempts', `start.attempts must be >= 1, got ${attempts}`)
        const join = async (fetchMaxBytes: number) => {
          const found = await lookupSubscription(metadata, start.topics)
          if (isError(found)) return found
          const affordable = Math.max(1, Math.floor(fetchMaxBytes / deliveryBytes))
          // Unconfirmed acknowledgements use no credit, so a worker may have more than one window.
          const resumed = parseResumed(start, found, 2 * affordable)
          if (isError(resumed)) return resumed
          // The join of a stream that its client has given up would fence the client's next one.
          if (stream.signal.aborted) return undefined
          const member = new QueueMember(stream, {
            clock,
            slicer,
            memory,
            groupId: start.group,
            instanceId: start.memberId || undefined,
            topics: start.topics,
            attempts,
            resumed,
            creditRecords: Math.min(start.creditRecords || 1, affordable),
            maxCreditRecords: Math.min(maxCreditRecords, affordable),
            processingTimeoutMs: processingTimeoutMsOf(start.processingTimeout),
            fetchMaxBytes,
          })
          return member.run()
        }
        return validateSubscription(start, maxCreditRecords) ?? members.run(stream.caller, join)
      },
    },
    codecs: queueCodecs,
    allowsSlowClients: true,
  }
}

function parseResumed(
  { memberId, resumedRecordIds }: ReceiveStart,
  topics: readonly TopicImage[],
  limit: number,
): Result<RecordIdentity[]> {
  const field = 'start.resumed_record_ids'
  if (memberId === '' && resumedRecordIds.length > 0)
    return invalidField(field, `${field} requires start.member_id`)
  const names = new Map<string, string>(topics.map(({ topicId, name }) => [topicId, name]))
  const resumed: RecordIdentity[] = []
  for (const text of resumedRecordIds.slice(0, limit)) {
    const id = parseRecordId(text)
    if (id === undefined)
      return invalidField(field, `${field} must be record ids, got "${text.slice(0, 100)}"`)
    resumed.push({ ...id, topic: names.get(id.topicId) ?? id.topicId })
  }
  return resumed
}
