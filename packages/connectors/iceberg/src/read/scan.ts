/** Reads the rows of a table that no delete has removed. */
import type { Table } from '../commit/table.ts'
import { currentSchema, headOf } from '../spec/metadata.ts'
import type { Row } from '../spec/partitioning.ts'
import { deleteSchema, FileLister, type LiveFile } from './live-files.ts'
import { readRows } from './parquet-reader.ts'
import { Positions } from './positions.ts'

/**
 * Yields batches of the rows at the head of a branch, as of `table.metadata`, in no order. The rows
 * have the form of `Layout.prepare`. It holds a page of each column, and the list of files.
 *
 * @param columns The names of the top-level columns to read. Default: all.
 * @throws MissingFileError if the snapshot expires meanwhile.
 * @throws ConnectError if the table has equality deletes, or files that are not Parquet.
 */
export async function* scanTable(
  table: Table,
  branch: string,
  columns?: readonly string[],
): AsyncGenerator<Row[]> {
  const schema = currentSchema(table.metadata)
  const columnIds = columns && schema.fields.flatMap((f) => (columns.includes(f.name) ? f.id : []))
  const files = await new FileLister(table).list(headOf(table.metadata, branch), [])
  for (const file of files.data) {
    const deleted = await readDeletes(table, file, files.deletesOf(file))
    for await (const { start, rows } of readRows(table, file, schema, { columnIds }))
      yield rows.filter((_, index) => !deleted.has(start + index))
  }
}

/** The rows of a data file that position delete files name. */
export async function readDeletes(
  table: Table,
  file: LiveFile,
  deletes: readonly LiveFile[],
): Promise<Positions> {
  const positions = new Positions(Number(file.record_count))
  for (const each of deletes)
    for await (const { rows } of readRows(table, each, deleteSchema))
      for (const row of rows)
        if (row['file_path'] === file.file_path) positions.add(Number(row['pos']))
  return positions
}
