/** The files of a snapshot, and the deletes that apply to each (table spec, "Scan Planning"). */
import { ConnectError } from '@naru/connect-api'
import type { Table } from '../commit/table.ts'
import {
  type DataFile,
  entryStatus,
  fileContent,
  type ManifestEntry,
  ManifestFormat,
} from '../spec/manifest.ts'
import type { ManifestFile } from '../spec/manifest-list.ts'
import { currentSchema, type Snapshot, type TableMetadata } from '../spec/metadata.ts'
import { bindSpec, partitionKey } from '../spec/partitioning.ts'
import { columnsOf, type Schema } from '../spec/schema.ts'

/** The columns of a position delete file, with their reserved ids. */
export const pathColumn = { id: 2147483546, name: 'file_path', required: true, type: 'string' }
export const positionColumn = { id: 2147483545, name: 'pos', required: true, type: 'long' }
export const deleteSchema: Schema = {
  type: 'struct',
  'schema-id': 0,
  fields: [pathColumn, positionColumn],
}

/** A file of a snapshot, without most of its metrics. */
export interface LiveFile
  extends Pick<
    DataFile,
    'content' | 'file_path' | 'file_format' | 'partition' | 'record_count' | 'file_size_in_bytes'
  > {
  readonly manifest: string
  readonly specId: number
  /** Equal for the files of one partition of one spec. */
  readonly partitionId: string
  readonly sequenceNumber: bigint
  /** The lower and upper bounds of the columns that were asked for, by id. */
  readonly bounds: ReadonlyMap<number, readonly [Buffer, Buffer]>
  /** The data file of a delete file that has only one. */
  readonly referenced: string | undefined
}

export interface SnapshotFiles {
  readonly data: readonly LiveFile[]
  readonly deletes: readonly LiveFile[]
  deletesOf(file: LiveFile): LiveFile[]
}

const entriesPerPause = 1000

/** The format of the manifests of a spec, whose source columns may have been dropped since. */
export function manifestFormatOf(
  table: TableMetadata,
  specId: number,
  content: number,
): ManifestFormat {
  const spec = table['partition-specs'].find((each) => each['spec-id'] === specId)
  if (spec === undefined) throw new ConnectError(`The table has no partition spec ${specId}`)
  const hasSources = (schema: Schema) => {
    const ids = new Set(columnsOf(schema).map(({ id }) => id))
    return spec.fields.every((field) => ids.has(field['source-id']))
  }
  const current = currentSchema(table)
  const schema = [...table.schemas, current].findLast(hasSources) ?? current
  return new ManifestFormat(schema, bindSpec(spec, schema), content)
}

/** The live entries of a manifest, with the numbers that they inherit from it. */
export async function* liveEntries(
  table: Table,
  manifest: ManifestFile,
  format: ManifestFormat,
): AsyncGenerator<ManifestEntry & { readonly sequence_number: bigint }> {
  const { manifest_path: location, sequence_number: inherited } = manifest
  let count = 0
  for await (const entry of format.decode(await table.read(location))) {
    if (entry.status === entryStatus.deleted) continue
    yield {
      ...entry,
      snapshot_id: entry.snapshot_id ?? manifest.added_snapshot_id,
      sequence_number: entry.sequence_number ?? inherited,
      file_sequence_number: entry.file_sequence_number ?? inherited,
    }
    if (++count % entriesPerPause === 0) await table.pause()
  }
  const expected = manifest.added_files_count + manifest.existing_files_count
  if (count !== expected)
    throw new ConnectError(`The manifest ${location} must have ${expected} files, got ${count}`)
}

/** Lists successive snapshots of a table. A manifest that they share is read once. */
export class FileLister {
  readonly #table: Table
  #cached = new Map<string, readonly LiveFile[]>()

  constructor(table: Table) {
    this.#table = table
  }

  /**
   * @param columnIds The columns whose bounds are needed.
   * @throws ConnectError if the snapshot has equality deletes.
   */
  async list(snapshot: Snapshot | undefined, columnIds: readonly number[]): Promise<SnapshotFiles> {
    const listed = new Map<string, readonly LiveFile[]>()
    for (const manifest of snapshot === undefined ? [] : await this.#table.manifestsOf(snapshot)) {
      const key = `${columnIds} ${manifest.manifest_path}`
      listed.set(key, this.#cached.get(key) ?? (await this.#read(manifest, columnIds)))
    }
    this.#cached = listed
    const files = [...listed.values()].flat()
    if (files.some(({ content }) => content === fileContent.equalityDeletes))
      throw new ConnectError(`The table ${this.#table.name} has equality deletes`, {
        hint: 'Stop their writer, and compact the table with a query engine until they are gone.',
      })
    return indexFiles(files)
  }

  #read(manifest: ManifestFile, columnIds: readonly number[]): Promise<LiveFile[]> {
    const { partition_spec_id: specId, content } = manifest
    const format = manifestFormatOf(this.#table.metadata, specId, content)
    return Array.fromAsync(liveEntries(this.#table, manifest, format), (entry) => {
      const { data_file: file } = entry
      const bounds = boundsOf(file, content === 0 ? columnIds : [pathColumn.id])
      const [first, last] = bounds.get(pathColumn.id) ?? []
      const onlyPath = last !== undefined && first?.equals(last) ? last.toString() : undefined
      return {
        content: file.content,
        file_path: file.file_path,
        file_format: file.file_format,
        partition: file.partition,
        record_count: file.record_count,
        file_size_in_bytes: file.file_size_in_bytes,
        manifest: manifest.manifest_path,
        specId,
        partitionId: `${specId}/${partitionKey(file.partition)}`,
        sequenceNumber: entry.sequence_number,
        bounds,
        referenced: file.referenced_data_file ?? onlyPath,
      }
    })
  }
}

function boundsOf(file: DataFile, columnIds: readonly number[]): LiveFile['bounds'] {
  return new Map(
    columnIds.flatMap((id) => {
      const lower = file.lower_bounds?.find(({ key }) => key === id)?.value
      const upper = file.upper_bounds?.find(({ key }) => key === id)?.value
      return lower && upper ? [[id, [lower, upper]] as const] : []
    }),
  )
}

function indexFiles(files: readonly LiveFile[]): SnapshotFiles {
  const deletes = files.filter(({ content }) => content !== fileContent.data)
  const byScope = Map.groupBy(deletes, (file) => file.referenced ?? file.partitionId)
  return {
    data: files.filter(({ content }) => content === fileContent.data),
    deletes,
    deletesOf({ file_path, partitionId, sequenceNumber }) {
      const path = Buffer.from(file_path)
      const mayName = ({ bounds }: LiveFile) => {
        const [first = path, last = path] = bounds.get(pathColumn.id) ?? []
        return first.compare(path) <= 0 && path.compare(last) <= 0
      }
      const shared = byScope.get(partitionId)?.filter(mayName) ?? []
      const candidates = [...(byScope.get(file_path) ?? []), ...shared]
      return candidates.filter((each) => each.sequenceNumber >= sequenceNumber)
    },
  }
}
