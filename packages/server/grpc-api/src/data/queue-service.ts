import type { Clock, MemoryPool } from '@naru/base'
import { isError } from '@naru/model'
import type { LocalMetadata } from '../calls/local-metadata.ts'
import { invalidField } from '../calls/rejection.ts'
import type { Service } from '../calls/service.ts'
import { QueueMember } from './queue-member.ts'
import { queueCodecs } from './record-codecs.ts'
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
          const member = new QueueMember(stream, {
            clock,
            memory,
            groupId: start.group,
            instanceId: start.memberId || undefined,
            topics: start.topics,
            attempts,
            creditRecords: Math.min(start.creditRecords || 1, affordable),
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
