/** What the sink needs from a catalog and from an object store. */
import type { Properties, TableChange, TableMetadata } from '../spec/metadata.ts'
import type { PartitionSpec } from '../spec/partitioning.ts'
import type { Schema } from '../spec/schema.ts'

export interface TableDefinition {
  readonly schema: Schema
  readonly spec: PartitionSpec
  readonly properties: Properties
}

/** After `unknown`, the change may have been applied, or may still be applied later. */
export type CommitOutcome = 'committed' | 'conflict' | 'unknown'

/** Tables are named `namespace.table`. Transient failures are `RetriableError`s. */
export interface Catalog {
  /** Returns undefined if the table does not exist. */
  load(table: string): Promise<TableMetadata | undefined>
  /** Creates a table and its namespace. Does nothing if the table exists. */
  create(table: string, definition: TableDefinition): Promise<void>
  commit(table: string, change: TableChange): Promise<CommitOutcome>
  /** Opens the store of a table, with the credentials that the catalog has for it. */
  filesOf(table: string): FileIo
}

/** The end is exclusive. */
export type ByteRange = readonly [start: number, end: number]

/** Locations are URLs, such as `s3://bucket/key`. */
export interface FileIo extends Disposable {
  /** The minimum size of each part of an upload, except the last. */
  readonly partBytes: number
  /** Returns undefined if the file does not exist. */
  read(location: string, range?: ByteRange): Promise<Buffer | undefined>
  write(location: string, content: Buffer): Promise<void>
  /** Starts a file that is written in parts. */
  upload(location: string): Promise<FileUpload>
  /** Idempotent. */
  delete(location: string): Promise<void>
}

export interface FileUpload {
  write(part: Buffer): Promise<void>
  complete(): Promise<void>
  abort(): Promise<void>
}
