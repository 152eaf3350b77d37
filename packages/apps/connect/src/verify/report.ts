/** The lines of the response to `POST /connectors/NAME/verify`. */

export interface Difference {
  /** By field. */
  readonly key: Readonly<Record<string, string | null>>
  /** `missing` from the copy, `extra` in it, or `undecided` because the row kept changing. */
  readonly kind: 'missing' | 'extra' | 'changed' | 'undecided'
  /** The changed fields. None if the key is duplicated. */
  readonly columns: readonly string[]
  readonly repaired: boolean
}

export interface TableReport {
  readonly table: string
  readonly copy: string | null
  readonly result: 'equal' | 'repaired' | 'different' | 'incomplete' | 'undecided'
  /** What the copy lacks, and why some rows were not decided or not repaired. */
  readonly reason: string | null
  /** The rows of the source. */
  readonly rows: number
  /** These three include the `repaired` rows. */
  readonly missing: number
  readonly extra: number
  readonly changed: number
  readonly repaired: number
  /** The columns of the copy that do not come from the source's rows, and were not compared. */
  readonly ignoredColumns: readonly string[]
  /** The fields for which the copy has no column. They change every row, if there is one. */
  readonly missingColumns: readonly string[]
  readonly differences: readonly Difference[]
}

export interface Progress {
  readonly table: string | null
  readonly phase: 'waiting' | 'scanning' | 'locating' | 'confirming' | 'repairing'
  /** The source's rows that the phase has read, and those that it expects, or 0. */
  readonly rows: number
  readonly totalRows: number
  /** The completed tables, and all of them. */
  readonly tables: number
  readonly totalTables: number
}

/** The last line has `done` or `error`. */
export interface VerifyEvent {
  readonly progress?: Progress
  readonly warning?: string
  readonly table?: TableReport
  readonly error?: string
  readonly done?: true
}
