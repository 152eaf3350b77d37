/** `Fetch`: reads the records of one partition, starting at an offset. */
import type { Client } from '@naru/client'
import type { ReadBudget } from '@naru/client/internal'
import type { MetadataImage } from '@naru/metadata'
import { isError } from '@naru/model'
import type { FetchRequest } from '@naru/proto/v1'
import { lookupTopic, validatePartitions } from '../calls/local-metadata.ts'
import { millisecondsOf } from '../calls/proto-time.ts'
import { invalidField } from '../calls/rejection.ts'
import { parseIsolation } from './position.ts'

const maxFetchBytes = 16 << 20
const maxWaitMs = 30_000

export async function fetch(
  client: Client,
  image: MetadataImage,
  request: FetchRequest,
  budget: ReadBudget,
) {
  const { topic, partition, maxBytes, maxWait } = request
  const offset = BigInt(request.offset)
  const topicImage = lookupTopic(image, topic, 'topic')
  const rejection = isError(topicImage) ? topicImage : validatePartitions(topicImage, [partition])
  if (rejection !== undefined) return rejection
  if (offset < 0n) return invalidField('offset', `offset must be >= 0, got ${offset}`)
  if (maxBytes < 0 || maxBytes > maxFetchBytes) {
    return invalidField(
      'max_bytes',
      `max_bytes must be between 0 and ${maxFetchBytes}, got ${maxBytes}`,
    )
  }
  const waitMs = maxWait == null ? 0 : millisecondsOf(maxWait)
  if (waitMs < 0 || waitMs > maxWaitMs) {
    return invalidField(
      'max_wait',
      `max_wait must be between 0 and ${maxWaitMs} ms, got ${waitMs} ms`,
    )
  }
  const isolationLevel = parseIsolation(request.isolationLevel)
  if (isError(isolationLevel)) return isolationLevel
  return client.fetch(
    { topic, partition, offset },
    {
      maxWaitMs: waitMs,
      isolationLevel,
      budget,
      ...(maxBytes > 0 && { maxBytes }),
    },
  )
}
