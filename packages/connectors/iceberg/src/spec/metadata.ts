/** Table metadata (table spec, "Table Metadata"), and the changes that a catalog accepts. */
import { ConnectError } from '@naru/connect-api'
import type { PartitionSpec } from './partitioning.ts'
import type { Schema } from './schema.ts'

export type Properties = Readonly<Record<string, string>>

/** An int64 as `parseJson` returns it: a bigint only if a number would be inexact. */
export type SnapshotId = number | bigint

export interface Snapshot {
  readonly 'snapshot-id': SnapshotId
  readonly 'parent-snapshot-id'?: SnapshotId | undefined
  /** Absent if the snapshot was written in format version 1. */
  readonly 'sequence-number'?: number
  readonly 'timestamp-ms': number
  /** Absent only in early snapshots of format version 1. */
  readonly 'manifest-list'?: string
  readonly summary?: Properties
  readonly 'schema-id'?: number
}

export interface SnapshotRef {
  readonly 'snapshot-id': SnapshotId
  readonly type: 'branch' | 'tag'
  readonly 'min-snapshots-to-keep'?: number
  readonly 'max-snapshot-age-ms'?: number | bigint
  readonly 'max-ref-age-ms'?: number | bigint
}

export interface TableMetadata {
  readonly 'format-version': number
  readonly 'table-uuid': string
  readonly location: string
  readonly 'last-sequence-number': number
  readonly 'last-updated-ms': number
  readonly 'last-column-id': number
  readonly 'current-schema-id': number
  readonly schemas: readonly Schema[]
  readonly 'default-spec-id': number
  readonly 'partition-specs': readonly PartitionSpec[]
  readonly 'sort-orders'?: readonly { readonly fields: readonly { 'source-id': number }[] }[]
  readonly properties: Properties
  readonly snapshots: readonly Snapshot[]
  readonly refs: Readonly<Record<string, SnapshotRef>>
}

export type Requirement =
  | { readonly type: 'assert-table-uuid'; readonly uuid: string }
  | {
      readonly type: 'assert-ref-snapshot-id'
      readonly ref: string
      /** Null if the ref must not exist. */
      readonly 'snapshot-id': SnapshotId | null
    }
  | { readonly type: 'assert-current-schema-id'; readonly 'current-schema-id': number }
  | { readonly type: 'assert-last-assigned-field-id'; readonly 'last-assigned-field-id': number }

export type Update =
  | { readonly action: 'add-snapshot'; readonly snapshot: Snapshot }
  | ({ readonly action: 'set-snapshot-ref'; readonly 'ref-name': string } & SnapshotRef)
  | { readonly action: 'remove-snapshot-ref'; readonly 'ref-name': string }
  | { readonly action: 'remove-snapshots'; readonly 'snapshot-ids': readonly SnapshotId[] }
  | { readonly action: 'set-properties'; readonly updates: Properties }
  | { readonly action: 'add-schema'; readonly schema: Schema; readonly 'last-column-id': number }
  | { readonly action: 'set-current-schema'; readonly 'schema-id': number }

/** A catalog applies all updates atomically, and only if every requirement holds. */
export interface TableChange {
  readonly requirements: readonly Requirement[]
  readonly updates: readonly Update[]
}

/**
 * Fills in the optional members of the metadata that a catalog sent.
 * @throws ConnectError if the sink cannot write the table.
 */
export function checkMetadata(table: string, json: unknown): TableMetadata {
  const given: Partial<TableMetadata> & { 'current-snapshot-id'?: SnapshotId | null } = Object(json)
  const version = given['format-version']
  if (version !== 2)
    throw new ConnectError(`The format-version of table ${table} must be 2, got ${version}`)
  const current = given['current-snapshot-id'] ?? -1
  const main = { 'snapshot-id': current, type: 'branch' } as const
  const metadata = {
    ...(given as TableMetadata),
    properties: given.properties ?? {},
    snapshots: given.snapshots ?? [],
    refs: { ...(current !== -1 && { main }), ...given.refs },
  }
  if (metadata.properties['encryption.key-id'] !== undefined)
    throw new ConnectError(`The table ${table} is encrypted, which is not supported`)
  return metadata
}

export function currentSchema(table: TableMetadata): Schema {
  const id = table['current-schema-id']
  return table.schemas.find((schema) => schema['schema-id'] === id) ?? missing(`schema ${id}`)
}

export function defaultSpec(table: TableMetadata): PartitionSpec {
  const id = table['default-spec-id']
  return table['partition-specs'].find((spec) => spec['spec-id'] === id) ?? missing(`spec ${id}`)
}

export function refOf({ refs }: TableMetadata, name: string): SnapshotRef | undefined {
  return Object.hasOwn(refs, name) ? refs[name] : undefined
}

/** The snapshot that an append to a branch follows. A new branch starts from `main`. */
export function headOf(table: TableMetadata, branch: string): Snapshot | undefined {
  const ref = refOf(table, branch) ?? refOf(table, 'main')
  if (ref === undefined) return undefined
  if (ref.type !== 'branch') throw new ConnectError(`${branch} must be a branch, got a ${ref.type}`)
  const id = ref['snapshot-id']
  return table.snapshots.find((each) => each['snapshot-id'] === id) ?? missing(`snapshot ${id}`)
}

/** @throws ConnectError unless the property is absent or an integer >= 0. */
export function integerProperty(properties: Properties, name: string, fallback: number): number {
  const text = properties[name]?.trim()
  if (text === undefined) return fallback
  if (/^\d+$/.test(text)) return Number(text)
  throw new ConnectError(`The table property ${name} must be an integer >= 0, got ${text}`)
}

/** Whether a property that defaults to true is in effect. */
export function isEnabled(properties: Properties, name: string): boolean {
  return (properties[name] ?? 'true').toLowerCase() === 'true'
}

/** The directory of a table's data files, or of its manifests. */
export function directoryOf(table: TableMetadata, kind: 'data' | 'metadata'): string {
  const trim = (location: string) => location.replace(/\/$/, '')
  return trim(table.properties[`write.${kind}.path`] ?? `${trim(table.location)}/${kind}`)
}

function missing(subject: string): never {
  throw new ConnectError(`The catalog sent table metadata without its ${subject}`)
}
