import type { BatchRecord } from '@naru/client'
import { ProcessingError } from '@naru/streams'
import type { RowQuery } from '../../engine/row-query.ts'
import { sourceSerdes } from '../../formats/row-serde.ts'
import { checkpoint } from '../../functions/limits.ts'
import { usedColumnsOf } from '../../plan/used-columns.ts'
import { errorHandler, type Runtime } from '../../topology/runtime.ts'
import { type KeyedRecord, rowBuilder, timestampReader } from '../../topology/source-rows.ts'
import type { ResultRow } from './result.ts'

/** Computes the rows of a record, and applies the failure policy if it cannot. */
export function recordProcessor(runtime: Runtime, { source, root, apply }: RowQuery) {
  const onError = errorHandler(runtime)
  const { topic } = source
  const [used] = usedColumnsOf(root).values()
  const { keySerde, valueSerde } = sourceSerdes(source, runtime.registry, used)
  const timestampOf = timestampReader(source)
  const rowOf = rowBuilder(source, runtime.now, used)
  return async (
    partition: number,
    { key, value, headers, offset, timestamp }: BatchRecord,
  ): Promise<ResultRow['values'][]> => {
    const position = { topic, partition, offset }
    let stage: ProcessingError['stage'] = 'deserialize'
    try {
      const record: KeyedRecord = {
        key: key && (await keySerde.deserialize(key, { topic, isKey: true, headers })),
        value: value && (await valueSerde.deserialize(value, { topic, isKey: false, headers })),
        timestamp: Number(timestamp),
        headers,
      }
      if (record.value === null) return []
      const timed = timestampOf ? { ...record, timestamp: timestampOf(record) } : record
      const row = rowOf(timed, { recordMetadata: { partition, offset } })
      stage = 'process'
      return apply(row, position)
    } catch (error) {
      checkpoint()
      const failure = new ProcessingError(stage, position, error)
      if (onError(failure) === 'fail') throw failure
      return []
    }
  }
}
