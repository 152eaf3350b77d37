/** Commits data files and their offsets to a table, exactly once. */
import { RetriableError } from '@naru/connect-api'
import type { DataFile, ManifestFormat } from '../spec/manifest.ts'
import { currentSchema, type TableMetadata } from '../spec/metadata.ts'
import { columnsOf, hasSameColumns, type Schema } from '../spec/schema.ts'
import { type OffsetRange, TableOffsets } from './offsets.ts'
import { SnapshotWriter } from './snapshot-writer.ts'
import type { Table } from './table.ts'

export interface AppendContent {
  readonly branch: string
  /** The schema that the files were written with. */
  readonly schema: Schema
  readonly format: ManifestFormat
  readonly files: readonly DataFile[]
  readonly ranges: readonly OffsetRange[]
}

/** @throws RetriableError if the task must start again from the table's offsets. */
export function append(table: Table, content: AppendContent): Promise<void> {
  const { branch, schema, format, files, ranges } = content
  const offsets = new TableOffsets(table.context.connectorName)
  const writer = new SnapshotWriter(table, branch)
  writer.adopt(files)
  return table.update(async (metadata) => {
    const state = offsets.stateOf(metadata.properties, ranges)
    if (state === 'pending' && canRead(metadata, schema))
      return writer.attempt(metadata, {
        schemaId: schema['schema-id'],
        added: [{ format, files }],
        removed: [],
        properties: offsets.advance(metadata.properties, ranges),
      })
    await writer.abandon()
    if (state === 'applied') return true
    const subject = state === 'fenced' ? 'offsets' : 'columns'
    throw new RetriableError(`Another writer has changed the ${subject} of ${table.name}`)
  })
}

/** Whether the table still has the schema of the files, and has dropped none of its columns. */
function canRead(metadata: TableMetadata, schema: Schema): boolean {
  const idsOf = (each: Schema) => new Set(columnsOf(each).map(({ id }) => id))
  return (
    metadata.schemas.some((each) => hasSameColumns(each, schema)) &&
    idsOf(schema).isSubsetOf(idsOf(currentSchema(metadata)))
  )
}
