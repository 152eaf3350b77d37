/**
 * A *redefinition* is DDL that changes what the log says about a table without waiting for the
 * table's writers: the rename of an enum label, or another row filter or column list. The server
 * decodes a change with the catalog of the moment when it was written. A transaction that was open
 * at a redefinition can therefore deliver the old label, or a row that is no longer published,
 * after the table has got its new version. Such an event would supersede the row of a reload, or
 * outlast the reload under its old key.
 *
 * The facts therefore keep the LSN at which each redefinition was seen. A change that was written
 * before it puts the facts in doubt again, so that another version and reload follow that change.
 */
import {
  type ColumnFacts,
  hasLostLabel,
  isRepublished,
  type Redefinition,
  type TableFacts,
} from './table-facts.ts'
import { compareXids } from './visibility.ts'

/** The columns with a label that a later transaction than `xid` has added or renamed. */
export function relabeledAfter({ columns }: TableFacts, xid: number): string[] {
  const isLater = (label: string) => compareXids(Number(label.split(':')[1]), xid) > 0
  return columns.flatMap((it) => (it.hasAlteredLabels && it.labels?.some(isLater) ? it.name : []))
}

/** Returns the facts to store for a reading that was taken at `lsn`, and has been compared. */
export function withRedefinitions(
  before: TableFacts | undefined,
  after: TableFacts,
  lsn: bigint,
): TableFacts {
  if (before === undefined) return after
  const isRelabeled = (column: ColumnFacts) => {
    const old = before.columns.find(({ name }) => name === column.name)
    return old ? hasLostLabel(old, column) : column.hasAlteredLabels
  }
  const added: Redefinition[] = [
    ...after.columns.filter(isRelabeled).map(({ name }) => ({ lsn: String(lsn), column: name })),
    ...(isRepublished(before, after) ? [{ lsn: String(lsn) }] : []),
  ]
  const kept = (before.redefinitions ?? []).filter(({ column }) =>
    added.every((it) => it.column !== column),
  )
  const redefinitions = [...kept, ...added]
  return redefinitions.length > 0 ? { ...after, redefinitions } : after
}

/** Returns `facts` itself, unless a change that was written at `lsn` adds a doubt. */
export function afterChange(facts: TableFacts, lsn: bigint): TableFacts {
  let result = facts
  for (const { lsn: seenAt, column } of facts.redefinitions ?? []) {
    if (lsn >= BigInt(seenAt)) continue
    const { oid, doubtful = [] } = result
    if (column === undefined) result = oid === 0 ? result : { ...result, oid: 0 }
    else if (!doubtful.includes(column)) result = { ...result, doubtful: [...doubtful, column] }
  }
  return result
}
