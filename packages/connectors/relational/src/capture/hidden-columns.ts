/**
 * Keeps the values of a hidden column from being published under another name.
 *
 * Column filters and transforms match names, and a migration can move values to a name that they
 * let through. No log tells a rename from a drop and an addition that copies the values. So a
 * hidden column that disappears is *lost*, and every column that appears from then on is a
 * *suspect*. A table with a suspect has a problem, and sends nothing until the config has decided
 * about it.
 */
import type { TableProblem } from '@naru/connect-api'
import type { ColumnFilter } from './column-filter.ts'

export interface LayoutColumn {
  readonly name: string
  /** Identifies the column within its table, whatever its name. */
  readonly number?: number | undefined
}

/** All columns of a table's rows, including the hidden ones. */
export interface Layout {
  /** Identifies the table, whatever its name. */
  readonly tableId?: number | undefined
  readonly columns: readonly LayoutColumn[]
  /** The columns that the catalog has now, which can be later than the rows. None if unknown. */
  readonly present?: readonly string[] | undefined
  /** The partitioned tables above the table. */
  readonly parents?: readonly string[] | undefined
  /** The partition that has the rows, if events have the name of a table above it. */
  readonly part?: string | undefined
}

/** What a table's state remembers about hidden columns. */
export interface Hiding {
  readonly tableId?: number | undefined
  /** Undefined until the table is first described. */
  readonly columns?: readonly LayoutColumn[] | undefined
  readonly lost: readonly string[]
  readonly suspects: readonly string[]
  /** Other names of the table, under which a column is hidden that is not under its own. */
  readonly aliases: readonly string[]
  /** The approvals of the transforms that a column has used. None holds for a second column. */
  readonly spent?: readonly string[] | undefined
}

export const noHiding: Hiding = { lost: [], suspects: [], aliases: [] }

export interface Review {
  readonly filter: ColumnFilter
  /** See `SourceTaskContext.fieldVisibility`. */
  readonly transforms?: ((table: string, column: string) => string | undefined) | undefined
  readonly table: string
  readonly layout: Layout
  /** The columns that the table has had at any earlier time. */
  readonly earlier: readonly string[]
}

const key = 'column.exclude.list'

/** The state after DDL has given these names, in lower case, to other columns. */
export function afterReassignment(hiding: Hiding, names: readonly string[]): Hiding {
  const isReassigned = ({ name }: LayoutColumn) => names.includes(name.toLowerCase())
  const departed = hiding.columns?.filter(isReassigned).map(({ name }) => name) ?? []
  const columns = hiding.columns?.filter((column) => !isReassigned(column))
  return { ...hiding, columns, lost: unique([...hiding.lost, ...departed]) }
}

/** Returns the state after a description of the table, and why it must send nothing, if so. */
export function reviewColumns(
  before: Hiding,
  review: Review,
): { hiding: Hiding; problem: TableProblem | undefined } {
  const { filter, transforms, table, layout, earlier } = review
  const isHidden = (name: string) =>
    filter.hides(table, name, layout.parents) || transforms?.(table, name) === 'hidden'
  const isApproved = (name: string) => transforms?.(table, name) === 'approved'
  const used = (before.spent ?? earlier).filter(isApproved)
  const names = layout.columns.map(({ name }) => name)
  const { columns, departed, arrived } = compareColumns(before, layout)
  const candidates = unique([...before.suspects, ...arrived]).filter((it) => names.includes(it))
  // An include list that spells out a name which the table has never had was written for it.
  const isAwaited = (name: string) =>
    (filter.approves(table, name) && !earlier.includes(name)) ||
    (isApproved(name) && !used.includes(name))
  const open = candidates.filter((name) => !isHidden(name) && !isAwaited(name))
  // A column that the config covers takes the place of a lost one, unless it came with others.
  const successors = candidates.filter(
    (name) => open.length === 0 || (isHidden(name) && before.suspects.includes(name)),
  )
  const lost = unique([...before.lost, ...departed])
    .filter(isHidden)
    .slice(successors.length)
  // A migration that copies a column and drops it has rows with both in the log.
  const doomed = layout.present?.length ? names.filter((it) => !layout.present?.includes(it)) : []
  const missing = unique([...lost, ...doomed.filter(isHidden)])
  const suspects = missing.length > 0 ? open : []
  const visible = names.filter((name) => !isHidden(name))
  const aliases = unique([...before.aliases, ...(layout.part ? [layout.part] : [])]).filter(
    (alias) => visible.some((name) => hidesAs(review, alias, name)),
  )
  const problem =
    suspectProblem(review, suspects, missing, used) ??
    aliasProblem(review, aliases, visible) ??
    misspellingProblem(review, [...names, ...before.lost, ...departed])
  const spent = transforms && unique([...used, ...names.filter(isApproved)]).sort()
  return { hiding: { tableId: layout.tableId, columns, lost, suspects, aliases, spent }, problem }
}

const hidesAs = ({ filter, transforms }: Review, alias: string, column: string): boolean =>
  filter.excludes(alias, column) || transforms?.(alias, column) === 'hidden'

function compareColumns(before: Hiding, layout: Layout) {
  const known = before.columns ?? layout.columns
  const isSameTable = before.tableId === layout.tableId
  const isSame = (a: LayoutColumn, b: LayoutColumn) =>
    a.name === b.name && (!isSameTable || (a.number ?? b.number) === (b.number ?? a.number))
  const lacking = (from: readonly LayoutColumn[], among: readonly LayoutColumn[]) =>
    from.flatMap((a) => (among.some((b) => isSame(a, b)) ? [] : a.name))
  const numberOf = (name: string) =>
    isSameTable ? known.find((it) => it.name === name)?.number : undefined
  return {
    // Sorted, because the partitions of a table can have their columns in different orders.
    columns: layout.columns
      .map(({ name, number = numberOf(name) }) => ({ name, number }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    departed: lacking(known, layout.columns),
    arrived: lacking(layout.columns, known),
  }
}

function suspectProblem(
  { filter, table, layout }: Review,
  suspects: readonly string[],
  missing: readonly string[],
  spent: readonly string[],
): TableProblem | undefined {
  const [column] = suspects
  if (column === undefined) return undefined
  const [name, gone] = [`${table}.${column}`, missing.join(', ')]
  const reason = `${table} has lost the hidden column ${gone}, whose values may be in the new column ${suspects.join(', ')}`
  if (!missing.some((it) => filter.hides(table, it, layout.parents))) {
    const approval = spent.includes(column) ? '' : `, or add ${column} to its naru.visible.fields`
    const remedy = `To hide them, make the transformation that hides ${gone} hide ${column} too. To publish the new column, stop hiding ${gone} in this table${approval}.`
    return { reason, remedy, column }
  }
  const remedy = missing.some((it) => filter.excludes(table, it))
    ? `To hide them, add ${name} to ${key}. To publish the new column, remove ${gone} from that list.`
    : `To hide them, remove ${name} from column.include.list. To publish the new column, add ${gone} to that list.`
  return { reason, remedy, column }
}

function aliasProblem(
  review: Review,
  [alias]: readonly string[],
  visible: readonly string[],
): TableProblem | undefined {
  if (alias === undefined) return undefined
  const { filter, table } = review
  const column = visible.find((name) => hidesAs(review, alias, name)) as string
  const isExcluded = filter.excludes(alias, column)
  return {
    reason: `${isExcluded ? key : 'A transformation'} hides ${alias}.${column}, but that table's events now have the name ${table}`,
    remedy: isExcluded
      ? `To hide the column, add ${table}.${column} to that list. To publish it, remove ${alias}.${column}.`
      : `To hide the column, make the transformation's predicate match the topic of ${table}. To publish it, remove the topic of ${alias} from that predicate.`,
    column,
  }
}

function misspellingProblem(
  { filter, table, layout, earlier }: Review,
  names: readonly string[],
): TableProblem | undefined {
  const all = [...names, ...(layout.present ?? []), ...earlier].map((it) => it.toLowerCase())
  const wrong = [table, ...(layout.parents ?? [])]
    .flatMap((name) => filter.spelledOut(name))
    .find(({ column }) => !all.includes(column))
  return (
    wrong && {
      reason: `${key} has ${wrong.text}, but ${table} has no column ${wrong.column}`,
      remedy: `Correct the name. For a column that will be added later, put the pattern in parentheses: (${wrong.text})`,
    }
  )
}

const unique = (names: readonly string[]): string[] => [...new Set(names)]
