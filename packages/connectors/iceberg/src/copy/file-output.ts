/** Writes the data and delete files of a commit, in bounded memory. */
import type { Table } from '../commit/table.ts'
import type { IcebergConfig } from '../keys.ts'
import { deleteSchema, type LiveFile, pathColumn } from '../read/live-files.ts'
import type { Positions } from '../read/positions.ts'
import { memoryOf } from '../records/rows.ts'
import { type DataFile, fileContent } from '../spec/manifest.ts'
import type { Row } from '../spec/partitioning.ts'
import { Layout } from '../task/layout.ts'
import { PendingFiles } from '../task/pending-files.ts'

export type RowBatches = Iterable<Iterable<Row>> | AsyncIterable<Iterable<Row>>

export async function writeRows(
  table: Table,
  layout: Layout,
  config: IcebergConfig,
  batches: RowBatches,
): Promise<readonly DataFile[]> {
  const usage = { bytes: 0 }
  const files = new PendingFiles(table, layout, usage)
  const step = config['buffer.max.bytes'] / 4
  let limit = 2 * step
  try {
    for await (const rows of batches) {
      for (const row of rows) {
        await files.add({ row, partition: layout.partitionOf(row), bytes: memoryOf(row) })
        if (usage.bytes <= limit) continue
        await files.spill(step)
        // The metadata of finished files cannot be freed.
        limit = Math.max(usage.bytes, step) + step
      }
    }
    return await files.finish()
  } finally {
    await files.release()
  }
}

/** Each file names its one data file in full, so that readers and validations match it by path. */
export async function writeDeletes(
  table: Table,
  config: IcebergConfig,
  { file_path, partition }: LiveFile,
  positions: Positions,
): Promise<DataFile[]> {
  const { properties } = table.metadata
  const definition = { schema: deleteSchema, spec: { 'spec-id': 0, fields: [] }, properties }
  const rows = Iterator.from(positions).map((pos) => ({ file_path, pos: BigInt(pos) }))
  const files = await writeRows(table, new Layout(definition, config), config, [rows])
  const bounds = [{ key: pathColumn.id, value: Buffer.from(file_path) }]
  return files.map((file) => ({
    ...file,
    content: fileContent.positionDeletes,
    partition,
    lower_bounds: bounds,
    upper_bounds: bounds,
    referenced_data_file: file_path,
  }))
}
