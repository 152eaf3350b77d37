import type { ConnectRecord, SourcePosition } from '@naru/connect-api'
import type { CapturedTable, Row } from './captured-table.ts'
import type { EventSource } from './envelope.ts'

export interface SnapshotTable<Raw> {
  readonly table: CapturedTable<Raw>
  readonly source: EventSource
  /** What the log's reader will compare the catalog with. */
  readonly facts?: unknown
  /** Whether `rows` has all rows of the table in `outboxOrder`. */
  readonly isSorted?: boolean
  /** After an error that concerns only this table, the other tables must remain readable. */
  rows(): AsyncIterable<readonly Row<Raw>[]>
}

/** The tables as of `position`: they contain every transaction before it. */
export interface Snapshot<Raw> {
  readonly position: SourcePosition
  readonly tables: readonly SnapshotTable<Raw>[]
  /** Records that describe the tables, and precede their rows. */
  readonly schemaChanges?: readonly ConnectRecord[]
  readonly monitor: { readonly hasTerminated: boolean }
  release(): Promise<void>
}

/** The events of a small batch become garbage before they are promoted to the old generation. */
const maxRecords = 128

/** Yields read events. Each row is held back until the next shows whether it is a last one. */
export async function* snapshotEvents<Raw>(
  tables: readonly SnapshotTable<Raw>[],
  onRows: (table: string) => void = () => {},
): AsyncGenerator<ConnectRecord[]> {
  let held: { from: SnapshotTable<Raw>; row: Row<Raw>; mark: string } | undefined
  const release = (out: ConnectRecord[], lastMark?: string) => {
    if (held === undefined) return
    const { from, row, mark } = held
    const snapshot = lastMark ?? mark
    const isMarked = from.source['snapshot'] === snapshot
    from.table.read(out, row, isMarked ? from.source : { ...from.source, snapshot })
  }
  for (const table of tables) {
    const from = { ...table, source: { ...table.source, snapshot: 'true' } }
    for await (const rows of table.rows()) {
      if (rows.length > 0) onRows(table.table.name)
      const records: ConnectRecord[] = []
      for (const row of rows) {
        const isSameTable = held?.from === from
        release(
          records,
          isSameTable || held?.mark === 'first' ? undefined : 'last_in_data_collection',
        )
        const firstMark = held === undefined ? 'first' : 'first_in_data_collection'
        held = { from, row, mark: isSameTable ? 'true' : firstMark }
        if (records.length === maxRecords) yield records.splice(0)
      }
      yield records
    }
  }
  const records: ConnectRecord[] = []
  release(records, 'last')
  yield records
}
