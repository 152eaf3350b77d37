/** Queries that filter and project the records of one topic. They need only a consumer. */
import type { FetchOptions } from '@naru/client'
import type { Catalog } from '../../catalog/catalog.ts'
import { compileRowQuery } from '../../engine/row-query.ts'
import { writeResult } from '../http/result-writer.ts'
import { noticesOf } from '../query-report.ts'
import type { Call } from '../threads/channel.ts'
import type { Executor } from '../threads/executor.ts'
import { passNotices } from './pass-notices.ts'
import { checkPull } from './pull-rules.ts'
import { recordProcessor } from './record-processor.ts'
import {
  type Chunk,
  finalMessage,
  offsetsOf,
  type ResultRow,
  type SelectJob,
  statementOf,
  type TopicJob,
} from './result.ts'

export function fetchOptionsOf({ logger }: Executor['context'], queryId: string): FetchOptions {
  return {
    fetchMaxBytes: 1 << 20,
    onOpenTransaction: (transaction) =>
      logger.warn('query-open-transaction', { queryId, ...transaction }),
  }
}

const maxBatchRows = 100

/** A pull query reads from the start of a stream to its current end. */
export async function queryTopic(
  executor: Executor,
  job: SelectJob & TopicJob,
  call: Call<Chunk>,
  catalog: Catalog,
): Promise<string> {
  const { id, properties, cursors } = job
  const { slicer } = executor
  const { signal } = call
  const statement = statementOf(job, catalog)
  const runtime = executor.runtime(id, properties)
  const query = compileRowQuery(statement.query, catalog, runtime)
  const isContinuous = statement.query.emit !== undefined
  if (!isContinuous) checkPull(statement.query, query.source, properties)
  await using resources = new AsyncDisposableStack()
  const client = await executor.clientOf(job, resources)
  const rowsOf = recordProcessor(runtime, query)
  const starts = new Map(cursors.map((cursor) => [cursor.partition, cursor]))
  const fetchOptions = fetchOptionsOf(executor.context, id)
  const batches = async function* (): AsyncGenerator<ResultRow[]> {
    const options = { ...fetchOptions, from: offsetsOf(cursors), untilEnd: !isContinuous, signal }
    for await (const { partition, records } of client.consumeBatches(query.source.topic, options)) {
      const start = starts.get(partition)
      let rows: ResultRow[] = []
      for (const record of records) {
        const { offset } = record
        const sent = offset === start?.offset ? start.rows : 0
        let results: ResultRow['values'][]
        try {
          results = await rowsOf(partition, record)
        } catch (error) {
          // The rows before the record may reach the LIMIT.
          yield rows
          throw error
        }
        for (const [index, values] of results.entries()) {
          const cursor = { partition, offset, rows: index + 1 }
          if (index >= sent) rows.push({ values, isTombstone: false, cursor })
        }
        if (rows.length < maxBatchRows && !slicer.shouldYield()) continue
        yield rows
        rows = []
        if (slicer.shouldYield()) await slicer.yield()
      }
      yield rows
    }
  }
  const columns = query.columns.map((column) => ({ ...column, role: 'value' as const }))
  const { limit } = statement.query
  const result = { columns, isContinuous, limit, batches: batches(), finalMessage }
  using _notices = passNotices(executor.context.clock, job, call, () =>
    noticesOf(runtime.reporter.report),
  )
  return await writeResult(result, job, call, slicer)
}
