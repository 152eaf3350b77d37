/** Queries that filter and project the records of one topic. They need only a consumer. */
import type { BatchRecord } from '@naru/client'
import { SchemaRegistryError } from '@naru/serdes'
import type { RowQuery } from '../../engine/row-query.ts'
import { sourceSerdes } from '../../formats/row-serde.ts'
import { RowLimitError } from '../../functions/limits.ts'
import { type KeyedRecord, rowBuilder, timestampReader } from '../../topology/source-rows.ts'
import type { Backend } from '../backend.ts'
import { requireTopic } from '../source-topic.ts'
import {
  finalMessage,
  type QueryRequest,
  type QueryResult,
  type ResultRow,
  throwIfFailed,
} from './result.ts'

export const fetchOptions = { isolationLevel: 'read_committed', fetchMaxBytes: 1 << 20 } as const

const maxBatchRows = 100

/** A pull query reads from the start of a stream to its current end. */
export async function queryTopic(
  backend: Backend,
  request: QueryRequest,
  query: RowQuery,
  id: string,
): Promise<QueryResult> {
  const { statement, session, controller } = request
  const { caller, properties } = session
  const { signal } = controller
  const { topic } = query.source
  const isContinuous = statement.query.emit !== undefined
  backend.transient.add({ id, statement: statement.text, caller, controller })
  await requireTopic(backend, query.source)
  const start = isContinuous ? properties['ksql.streams.auto.offset.reset'] : 'earliest'
  const from = await caller.client.offsets(topic, start, undefined, 'read_committed')
  const rowsOf = recordProcessor(backend, query, id)
  const batches = async function* (): AsyncGenerator<ResultRow[]> {
    const options = { ...fetchOptions, from, untilEnd: !isContinuous, signal }
    for await (const { partition, records } of caller.client.consumeBatches(topic, options)) {
      let rows: ResultRow[] = []
      for (const record of records) {
        for (const row of await rowsOf(partition, record)) rows.push(row)
        if (rows.length < maxBatchRows) continue
        yield rows
        rows = []
      }
      yield rows
    }
    throwIfFailed(signal)
  }
  const columns = query.columns.map((column) => ({ ...column, role: 'value' as const }))
  return {
    id,
    columns,
    isContinuous,
    limit: statement.query.limit,
    batches: batches(),
    finalMessage,
  }
}

/** A record that cannot be read goes to the processing log. */
function recordProcessor(
  { registry, processingLog }: Backend,
  { source, apply }: RowQuery,
  id: string,
) {
  const { topic, columns } = source
  const { keySerde, valueSerde } = sourceSerdes(source, registry)
  const timestampOf = source.timestamp && timestampReader(columns, source.timestamp)
  const rowOf = rowBuilder(source)
  return async (
    partition: number,
    { key, value, headers, offset, timestamp }: BatchRecord,
  ): Promise<ResultRow[]> => {
    const position = { topic, partition, offset }
    try {
      const record: KeyedRecord = {
        key: key && (await keySerde.deserialize(key, { topic, isKey: true })),
        value: value && (await valueSerde.deserialize(value, { topic, isKey: false })),
        timestamp: Number(timestamp),
        headers,
      }
      if (record.value === null) return []
      const timed = timestampOf ? { ...record, timestamp: timestampOf(record) } : record
      const row = rowOf(timed, { recordMetadata: { partition, offset } })
      return apply(row, position).map((values) => ({ values, isTombstone: false }))
    } catch (error) {
      if (error instanceof SchemaRegistryError && error.status !== 404) throw error
      const stage = error instanceof RowLimitError ? 'process' : 'deserialize'
      const message = `Failed to ${stage} ${topic}-${partition} at offset ${offset}: ${(error as Error).message}`
      processingLog.write(id, { stage, message, position })
      return []
    }
  }
}
