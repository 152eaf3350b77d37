/** `Produce`: one request, which fails unless all of its records are written. */

import { isError, type Result } from '@naru/model'
import { invalidField } from '../calls/rejection.ts'
import type { ProduceRequest, ProduceResponse } from './codec-types.ts'
import { failureOf, partialFailureOf, responseOf } from './produce-response.ts'
import { validateRecords } from './record-validation.ts'
import { prepareWrite, type WritePorts } from './topic-write.ts'

/** The bitmaps of a PartialWrite take 3.3 KiB of the 8 KiB that clients allow for trailers. */
const maxPartitionedRecords = 10_000

export async function produce(
  request: ProduceRequest,
  ports: WritePorts,
): Promise<Result<ProduceResponse>> {
  const { records, partition, idempotencyKey } = request
  const isPartitioned = partition === undefined && records.hasKeys
  if (isPartitioned && records.length > maxPartitionedRecords) {
    const message = `A call that partitions by key must have at most ${maxPartitionedRecords} records, got ${records.length}`
    return invalidField('records', message)
  }
  const invalid = validateRecords(records, ports.clock.now())
  if (invalid !== undefined) return invalidField('records', invalid)
  const write = await prepareWrite(request, ports)
  if (isError(write)) return write
  const results = await write.run()
  const failure = failureOf(results)
  if (failure === undefined) return responseOf(results)
  return partialFailureOf(results, failure, { isIdempotent: idempotencyKey !== '' })
}
