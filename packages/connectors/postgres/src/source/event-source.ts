import { type EventSource, sourceFields, sourceSchema } from '@naru/relational'
import type { SourceConfig } from './source-config.ts'

const optionalInt64 = { type: 'int64', optional: true } as const

export const eventSourceSchema = sourceSchema('postgresql', {
  schema: { type: 'string' },
  table: { type: 'string' },
  txId: optionalInt64,
  lsn: optionalInt64,
  xmin: optionalInt64,
  origin: { type: 'string', optional: true },
  origin_lsn: optionalInt64,
})

/** The `source` block of a transaction's events, with the table and the LSN still to be set. */
export function eventSource(
  config: SourceConfig,
  micros: bigint,
  txId: bigint | null,
): EventSource {
  const common = sourceFields('postgresql', config, config['database.dbname'], micros)
  return {
    ...common,
    schema: '',
    table: '',
    txId,
    lsn: null,
    xmin: null,
    origin: null,
    origin_lsn: null,
  }
}
