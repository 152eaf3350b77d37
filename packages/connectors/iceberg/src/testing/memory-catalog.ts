/** A catalog and a store in memory, with the commit rules of Iceberg's REST server. */
import { zstdDecompressSync } from 'node:zlib'
import { RetriableError } from '@naru/connect-api'
import { parseJson, stringifyJson } from '@naru/data'
import { parquetReadObjects } from 'hyparquet'
import type { Catalog, CommitOutcome, FileIo, TableDefinition } from '../io/catalog.ts'
import { readAvro } from '../spec/avro.ts'
import { entryStatus, type ManifestEntry } from '../spec/manifest.ts'
import { decodeManifestList } from '../spec/manifest-list.ts'
import {
  checkMetadata,
  headOf,
  type Requirement,
  type Snapshot,
  type TableChange,
  type TableMetadata,
  type Update,
} from '../spec/metadata.ts'
import { columnsOf } from '../spec/schema.ts'

/**
 * - `lose-request`, `lose-response`: the caller learns nothing.
 * - `delay`: the same, and the request arrives at the next `deliverDelayed`.
 * - `false-conflict`: a gateway repeats the request, and returns the second response.
 * - `forget`: the commit is acknowledged, but overwritten by a concurrent one.
 */
export const commitFaults = [
  'lose-request',
  'lose-response',
  'delay',
  'false-conflict',
  'forget',
] as const

export class MemoryCatalog implements Catalog {
  readonly tables = new Map<string, TableMetadata>()
  readonly objects = new Map<string, Buffer>()
  /** Runs before each commit, and chooses its fault. */
  onCommit: () => Promise<(typeof commitFaults)[number] | undefined> = async () => undefined
  /** Whether the next call of the store fails. */
  storeFails = () => false
  readonly #delayed: (() => void)[] = []
  #created = 0

  async load(table: string): Promise<TableMetadata | undefined> {
    const metadata = this.tables.get(table)
    return metadata && checkMetadata(table, parseJson(stringifyJson(metadata)))
  }

  async create(table: string, { schema, spec, properties }: TableDefinition): Promise<void> {
    if (this.tables.has(table)) return
    this.tables.set(table, {
      'format-version': 2,
      'table-uuid': `uuid-${this.#created++}`,
      location: `s3://lake/${table}`,
      'last-sequence-number': 0,
      'last-updated-ms': 0,
      'last-column-id': Math.max(...columnsOf(schema).map(({ id }) => id)),
      'current-schema-id': schema['schema-id'],
      schemas: [schema],
      'default-spec-id': spec['spec-id'],
      'partition-specs': [spec],
      properties,
      snapshots: [],
      refs: {},
    })
  }

  async commit(table: string, change: TableChange): Promise<CommitOutcome> {
    const fault = await this.onCommit()
    if (fault === 'forget') return 'committed'
    if (fault === 'delay') this.#delayed.push(() => this.apply(table, change))
    if (fault === 'delay' || fault === 'lose-request') return 'unknown'
    const isApplied = this.apply(table, change)
    if (fault === 'lose-response') return 'unknown'
    return isApplied && fault === undefined ? 'committed' : 'conflict'
  }

  deliverDelayed(): void {
    for (const deliver of this.#delayed.splice(0)) deliver()
  }

  apply(table: string, { requirements, updates }: TableChange): boolean {
    const metadata = this.metadataOf(table)
    const isStale = (update: Update) =>
      update.action === 'add-snapshot' &&
      Number(update.snapshot['sequence-number']) <= metadata['last-sequence-number']
    if (!requirements.every((each) => holds(each, metadata)) || updates.some(isStale)) return false
    this.tables.set(table, updates.reduce(applyUpdate, metadata))
    return true
  }

  metadataOf(table: string): TableMetadata {
    return this.tables.get(table) as TableMetadata
  }

  filesOf(): FileIo {
    const call = async <Result>(action: () => Result) => {
      if (this.storeFails()) throw new RetriableError('The store is down')
      return action()
    }
    const write = (location: string, content: Buffer) =>
      call(() => void this.objects.set(location, content))
    return {
      partBytes: 64 << 10,
      read: (location, range) => call(() => this.objects.get(location)?.subarray(...(range ?? []))),
      write,
      delete: (location) => call(() => void this.objects.delete(location)),
      upload: async (location) => {
        const parts: Buffer[] = []
        return {
          write: (part) => call(() => void parts.push(part)),
          complete: () => write(location, Buffer.concat(parts)),
          abort: async () => {},
        }
      },
      [Symbol.dispose]() {},
    }
  }

  /** The manifests of a snapshot, with their entries. Throws if a file is missing. */
  async manifestsOf(snapshot: Snapshot | undefined) {
    if (snapshot === undefined) return []
    const manifests = await decodeManifestList(this.#read(snapshot['manifest-list']))
    return Array.fromAsync(manifests, async (manifest) => {
      const { items } = await readAvro<ManifestEntry>(this.#read(manifest.manifest_path))
      const entries = await Array.fromAsync(items)
      for (const { data_file } of entries.filter(isLive)) this.#read(data_file.file_path)
      return { ...manifest, entries }
    })
  }

  /** The live data and delete files. */
  async dataFilesOf(table: string, branch = 'main') {
    const metadata = this.tables.get(table)
    const manifests = await this.manifestsOf(metadata && headOf(metadata, branch))
    const entries = manifests.flatMap(({ entries }) => entries).filter(isLive)
    return entries.map((entry) => entry.data_file)
  }

  /** Each row has the columns of its own file. */
  async rowsOf(table: string, branch = 'main'): Promise<Record<string, unknown>[]> {
    const compressors = { ZSTD: (input: Uint8Array) => new Uint8Array(zstdDecompressSync(input)) }
    const files = await Array.fromAsync(await this.dataFilesOf(table, branch), ({ file_path }) =>
      parquetReadObjects({ file: new Uint8Array(this.#read(file_path)).buffer, compressors }),
    )
    return files.flat()
  }

  #read(location = ''): Buffer {
    const bytes = this.objects.get(location)
    if (bytes === undefined) throw new Error(`A snapshot references the missing file ${location}`)
    return bytes
  }
}

const isLive = ({ status }: ManifestEntry) => status !== entryStatus.deleted

function holds(requirement: Requirement, table: TableMetadata): boolean {
  switch (requirement.type) {
    case 'assert-table-uuid':
      return requirement.uuid === table['table-uuid']
    case 'assert-ref-snapshot-id':
      return requirement['snapshot-id'] === (table.refs[requirement.ref]?.['snapshot-id'] ?? null)
    case 'assert-current-schema-id':
      return requirement['current-schema-id'] === table['current-schema-id']
    case 'assert-last-assigned-field-id':
      return requirement['last-assigned-field-id'] === table['last-column-id']
  }
}

function applyUpdate(table: TableMetadata, update: Update): TableMetadata {
  switch (update.action) {
    case 'add-snapshot':
      return {
        ...table,
        snapshots: [...table.snapshots, update.snapshot],
        'last-sequence-number': Number(update.snapshot['sequence-number']),
        'last-updated-ms': update.snapshot['timestamp-ms'],
      }
    case 'set-snapshot-ref': {
      const { action: _, 'ref-name': name, ...ref } = update
      return { ...table, refs: { ...table.refs, [name]: ref } }
    }
    case 'remove-snapshot-ref': {
      const { [update['ref-name']]: _, ...refs } = table.refs
      return { ...table, refs }
    }
    case 'remove-snapshots': {
      const isKept = (each: { 'snapshot-id': number | bigint }) =>
        !update['snapshot-ids'].includes(each['snapshot-id'])
      const refs = Object.fromEntries(Object.entries(table.refs).filter(([, ref]) => isKept(ref)))
      return { ...table, snapshots: table.snapshots.filter(isKept), refs }
    }
    case 'set-properties':
      return { ...table, properties: { ...table.properties, ...update.updates } }
    case 'add-schema': {
      const schemas = [...table.schemas, update.schema]
      return { ...table, schemas, 'last-column-id': update['last-column-id'] }
    }
    case 'set-current-schema': {
      const { 'schema-id': id } =
        update['schema-id'] < 0 ? (table.schemas.at(-1) ?? update) : update
      return { ...table, 'current-schema-id': id }
    }
  }
}
