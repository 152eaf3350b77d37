import { errorResponse, HttpError, type Static, Type } from '@naru/service-kit'
import type { ProxyContext } from '../context.ts'
import { codes } from '../errors.ts'
import { acts, listOf, strict } from '../http/shapes.ts'
import { Expansion } from '../produce/expansion.ts'
import { idempotencyHeader, keyedRequestOf } from '../produce/key-claims.ts'
import type { RecordWriters } from '../produce/record-writer.ts'
import {
  failureOf,
  type PreparedRecord,
  prepareRecord,
  receiptShape,
  recordShape,
} from './produce-record.ts'
import { clusterRoute, paramsOf } from './resources.ts'

const route = `${clusterRoute}/topics/:topic_name/records::batch`
const id = Type.String({ pattern: '^[\\w-]{1,80}$' })
const resultShape = Type.Object({
  successes: Type.Array(Type.Object({ id, ...receiptShape.properties })),
  failures: Type.Array(Type.Object({ id, ...errorResponse.properties })),
})
const schema = {
  summary: 'Produce a batch of records',
  params: paramsOf(route),
  headers: idempotencyHeader,
  body: strict({ entries: listOf(strict({ id, ...recordShape.properties })) }),
  response: { 207: resultShape },
}

type Entry = PreparedRecord & { readonly id: string }

export function addBatchRoute(context: ProxyContext, writers: RecordWriters): void {
  const config = acts('write', 'topic', 'topic_name')
  context.app.post(route, { config, schema }, async (request, reply) => {
    const { entries } = request.body
    const writer = writers.of(request)
    if (entries.length === 0 || new Set(entries.map(({ id }) => id)).size < entries.length)
      throw new HttpError(
        codes.invalidBatch,
        'entries must not be empty, and must have distinct ids',
      )
    const { name: topic } = await writer.topic(request.params.topic_name, [])
    const keyed = keyedRequestOf(request, topic, entries)
    const result: Static<typeof resultShape> = { successes: [], failures: [] }
    using expansion = new Expansion(context)
    const records: Entry[] = []
    for (const { id, ...record } of entries) {
      try {
        records.push({
          id,
          ...(await prepareRecord(writer.context, topic, record, expansion.charge)),
        })
      } catch (error) {
        const failure = failureOf(context, error)
        // With an Idempotency-Key, one bad entry fails the whole request. The entry might succeed
        // in a retry, which is deduplicated only if it writes the same records as the original.
        if (keyed) throw new HttpError(failure.error_code, `Entry ${id}: ${failure.message}`)
        result.failures.push({ id, ...failure })
      }
    }
    const outcomes = await Promise.allSettled(await writer.submit(topic, records, keyed))
    outcomes.forEach((outcome, index) => {
      const { id, receipt } = records[index] as Entry
      if (outcome.status === 'fulfilled') result.successes.push({ id, ...receipt(outcome.value) })
      else result.failures.push({ id, ...failureOf(context, outcome.reason) })
    })
    void reply.code(207)
    return result
  })
}
