import { isDeepStrictEqual } from 'node:util'
import {
  abortable,
  type SourceOffset,
  type SourceTables,
  type TaskContext,
} from '@naru/connect-api'
import { CapturedTables, LogCursor, readerContext } from '@naru/relational'
import { explainError } from '../errors.ts'
import { describeColumns } from '../sink/copy-database.ts'
import { PostgresChunkSession } from './chunk-session.ts'
import { lsnOf } from './lsn.ts'
import type { sourceKeys } from './source-config.ts'
import { openSession } from './source-session.ts'
import { readFacts, type TableFacts } from './table-facts.ts'
import {
  listTables,
  qualifiedName,
  tableFilter,
  unloggedTables,
  unpublishedTables,
} from './table-list.ts'
import { readWatermark } from './visibility.ts'

const estimateQuery = `
  SELECT coalesce(sum(greatest(reltuples, 0)), 0) AS count FROM pg_class WHERE relkind = 'r'
  AND oid = ANY ($1::regclass::oid || ARRAY(SELECT relid::oid FROM pg_partition_tree($1::regclass)))`

const nameOf = ({ from }: { from: string }): string => from.replace(/^ONLY /, '')

export async function openTables(
  task: TaskContext<typeof sourceKeys>,
  offsets?: readonly SourceOffset[],
): Promise<SourceTables> {
  // Only the task may alter the publication.
  const config = { ...task.config, 'publication.autocreate.mode': 'disabled' } as const
  const context = readerContext<typeof sourceKeys>({ ...task, config }, offsets)
  const explain = (error: unknown) => explainError(error, 'database.user and database.password')
  const client = await abortable(openSession(context), context.signal).catch((error) =>
    Promise.reject(explain(error)),
  )
  return new CapturedTables(context, {
    session: new PostgresChunkSession(context, client, new LogCursor({ lsn: 0 })),
    explain,
    async listUncaptured() {
      const tables = await listTables(config, client)
      const filter = tableFilter(config)
      const reason = `The table is not in publication ${config['publication.name']}`
      const unpublished = unpublishedTables(config, tables).map((it) => ({
        table: qualifiedName(filter(it, it.ancestors) ?? it),
        reason,
      }))
      const unlogged = [...(await unloggedTables(config, client))].map(([table, it]) => ({
        table,
        reason: `${it.reason}. ${it.remedy}`,
      }))
      return [...unpublished, ...unlogged]
    },
    describe: (table) => describeColumns(client, nameOf(table)),
    async estimateRows(table) {
      const { rows } = await client.query(estimateQuery, [nameOf(table)])
      return Math.round(Number(rows[0].count))
    },
    async isFollowed(facts, table) {
      const oid = (await listTables(config, client)).find((it) => qualifiedName(it) === table)?.oid
      // The next read reports a table that is gone.
      if (oid === undefined) return true
      const current = (await readFacts(client, config['publication.name'], [oid])).get(oid)
      // Redefinitions are the source's own record, which the catalog lacks.
      const { redefinitions, ...stored } = facts as TableFacts
      return isDeepStrictEqual(JSON.parse(JSON.stringify(current ?? null)), stored)
    },
    async watermark() {
      const lsn = await readWatermark(client)
      return async (offset) => lsnOf(offset) >= lsn
    },
  })
}
