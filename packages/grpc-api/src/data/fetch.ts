/** `Fetch`: what there is from an offset on. */
import type { Client, ReadBudget } from '@naru/client'
import type { MetadataImage } from '@naru/metadata'
import { knownTopic, wrongPartitions } from '../calls/known-cluster.ts'
import { millisecondsOf, type ProtoTime } from '../calls/proto-time.ts'
import { invalidField, Refused } from '../calls/refused.ts'
import { isolationFrom } from './position.ts'

export interface FetchRequest {
  readonly topic: string
  readonly partition: number
  readonly offset: string
  readonly maxBytes: number
  readonly maxWait?: ProtoTime | null
  readonly isolation: string
}

const fetchBytesMax = 16 << 20
const waitMsMax = 30_000

export async function fetch(
  client: Client,
  image: MetadataImage,
  request: FetchRequest,
  budget: ReadBudget,
) {
  const { topic, partition, maxBytes, maxWait } = request
  const offset = BigInt(request.offset)
  const known = knownTopic(image, topic, 'topic')
  const missing = known instanceof Refused ? known : wrongPartitions(known, [partition])
  if (missing !== undefined) return missing
  if (offset < 0n) return invalidField('offset', 'An offset is 0 or more')
  if (maxBytes < 0 || maxBytes > fetchBytesMax) {
    return invalidField('max_bytes', `It is from 0 to ${fetchBytesMax}`)
  }
  const waitMs = maxWait == null ? 0 : millisecondsOf(maxWait)
  if (waitMs < 0 || waitMs > waitMsMax) {
    return invalidField('max_wait', `It is from 0 to ${waitMsMax / 1000} seconds`)
  }
  const isReadCommitted = isolationFrom(request.isolation)
  if (isReadCommitted instanceof Refused) return isReadCommitted
  return client.fetch(
    { topic, partition, offset },
    {
      waitMs,
      isReadCommitted,
      budget,
      ...(maxBytes > 0 && { maxBytes }),
    },
  )
}
