import { type Client, formatPartition, type TopicPartition } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import type { StoredRecord } from '@naru/records'
import { hasKafkaError } from '../errors.ts'
import { offsetOf } from '../logs.ts'

/** The committed records from `from` up to `to`, which must be stable. Skips deleted offsets. */
export async function* committedIn(
  client: Client,
  at: TopicPartition,
  [from, to]: readonly [number, number],
): AsyncGenerator<StoredRecord, undefined> {
  for (let offset = BigInt(from); offset < to; ) {
    const { records, nextOffset } = await client
      .fetch({ ...at, offset }, { isolationLevel: 'read_committed' })
      .catch(async (error: unknown) => {
        if (!hasKafkaError(error, kafkaErrors.OFFSET_OUT_OF_RANGE)) throw error
        return { records: [], nextOffset: await offsetOf(client, at, 'earliest') }
      })
    if (nextOffset <= offset)
      throw new Error(`Partition ${formatPartition(at)} returned no batch at offset ${offset}`)
    yield* records.filter((record) => record.offset >= offset && record.offset < to)
    offset = nextOffset
  }
}
