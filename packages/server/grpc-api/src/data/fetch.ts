/** `Fetch`: reads the records of one partition, starting at an offset. */
import type { TimeSlicer } from '@naru/base'
import { unwrapRuns } from '@naru/client/internal'
import type { MetadataImage } from '@naru/metadata'
import { isError, type Result } from '@naru/model'
import type { FetchRequest } from '@naru/proto/v1'
import { lookupTopic, validatePartitions } from '../calls/local-metadata.ts'
import { millisecondsOf } from '../calls/proto-time.ts'
import { invalidField } from '../calls/rejection.ts'
import type { CallContext } from '../calls/unary-call.ts'
import type { FetchResponse } from './codec-types.ts'
import { encodeRuns, parseEncoding, takeRuns } from './encoded-records.ts'
import { parseIsolation } from './position.ts'
import { recordFields } from './record-codecs.ts'

const defaultFetchBytes = 1 << 20
const maxFetchBytes = 16 << 20
const maxWaitMs = 30_000

export async function fetch(
  request: FetchRequest,
  { caller, signal, budget }: CallContext,
  { image, slicer }: { readonly image: MetadataImage; readonly slicer: TimeSlicer },
): Promise<Result<FetchResponse>> {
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
  const encoding = parseEncoding(request.recordFormat, recordFields.fetch)
  if (isError(encoding)) return encoding
  const limits = { maxBytes: maxBytes || defaultFetchBytes }
  const { records, ...bounds } = await caller.reader.fetchRuns(
    { topic, partition, offset },
    { ...limits, maxWaitMs: waitMs, isolationLevel, budget },
    signal,
  )
  const rest = unwrapRuns(records)
  if (rest.length === 0) return bounds
  const runs = takeRuns(rest, { ...limits, maxRecords: Infinity, allowsOversized: true })
  const fields = (await encodeRuns(runs, encoding, slicer)).slice()
  return { ...bounds, ...fields, nextOffset: rest[0]?.offsetAt(0) ?? bounds.nextOffset }
}
