/** A system that has copies, which the fuzzer reads and changes without the connectors' code. */
import type { Settings } from '../connect-cluster.ts'

/** Values as the system prints them. Bytes are `\x` and hex digits. */
export type Row = ReadonlyMap<string, string | null>

export interface StoredTable {
  readonly columns: readonly string[]
  readonly key: readonly string[]
  readonly rows: readonly Row[]
}

/** A change of the row with the serial number `n`. */
export type Edit =
  | { readonly op: 'delete'; readonly n: string }
  | {
      /** `duplicate` changes a new row. */
      readonly op: 'update' | 'duplicate'
      readonly n: string
      readonly column: string
      readonly value: string | null
    }

export interface Store extends AsyncDisposable {
  readonly name: string
  /** A sink that copies the tables of these cases, each under its id. */
  sinkConfig(ids: readonly string[]): Settings
  read(table: string): Promise<StoredTable | undefined>
  /** Rejects if a sink has disturbed the other users of the system. */
  checkNeighbors?(): Promise<void>
  /** Omits the edits that the table's types or constraints forbid. */
  edit(table: string, edits: readonly Edit[], key: readonly string[]): Promise<void>
}
