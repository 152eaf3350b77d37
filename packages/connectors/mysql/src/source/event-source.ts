import { type EventSource, sourceFields, sourceSchema } from '@naru/relational'
import type { BinlogPosition } from './binlog-position.ts'
import type { SourceConfig } from './source-config.ts'

const optionalString = { type: 'string', optional: true } as const

const ownFields = {
  table: optionalString,
  server_id: { type: 'int64' },
  gtid: optionalString,
  file: { type: 'string' },
  pos: { type: 'int64' },
  row: { type: 'int32' },
  thread: { type: 'int64', optional: true },
  query: optionalString,
} as const

export const eventSourceSchemas = {
  mysql: sourceSchema('mysql', ownFields),
  mariadb: sourceSchema('mariadb', ownFields),
}

/** The `source` block of an event. */
export function eventSource(
  config: SourceConfig,
  table: { readonly db: string; readonly name: string },
  timestampMs: number,
  { file, pos }: BinlogPosition,
): EventSource {
  return Object.assign(
    sourceFields(config['connector.adapter'], config, table.db, BigInt(timestampMs) * 1000n),
    {
      table: table.name,
      server_id: 0n,
      gtid: null,
      file,
      pos: BigInt(pos),
      row: 0,
      thread: null,
      query: null,
    },
  )
}
