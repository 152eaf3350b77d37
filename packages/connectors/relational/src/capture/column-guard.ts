import { type CaptureConfig, type CaptureContext, isSignalTable } from './capture-config.ts'
import { ColumnFilter } from './column-filter.ts'
import type { FilteredTable } from './filters.ts'
import {
  afterReassignment,
  type Hiding,
  noHiding,
  type Review,
  reviewColumns,
} from './hidden-columns.ts'
import { adjustName, changeTopic } from './names.ts'
import type { TableShape, TableState } from './table-state.ts'
import type { TableTopics } from './table-topics.ts'
import { UnmatchedExclusions } from './unmatched-exclusions.ts'

/** What DDL has done to names, for a database whose tables and columns have no ids. */
export interface Renaming {
  /** The name that the table had before. */
  readonly formerName?: string
  /** The names, in lower case, that now belong to other columns. */
  readonly reassigned?: readonly string[]
}

/** Calls `SourceTaskContext.reportColumns` with the tables of the catalog. */
export function reportCapturedColumns(
  { config, reportColumns }: Pick<CaptureContext, 'config' | 'reportColumns'>,
  tables: readonly FilteredTable[],
): void {
  reportColumns?.(
    tables
      .filter(({ isCaptured }) => isCaptured)
      .map(({ namespace, name, columns }) => ({
        topic: changeTopic(config, `${namespace}.${name}`),
        fields: columns.map((column) => adjustName(column, config['field.name.adjustment.mode'])),
      })),
  )
}

/** Applies hidden-columns.ts to the tables of one run of a task. */
export class ColumnGuard {
  readonly unmatched: UnmatchedExclusions
  readonly #config: CaptureConfig
  readonly #transforms: Review['transforms']
  /** By table id, the last name under which the table had no problem. */
  readonly #names = new Map<number, string>()

  constructor(
    { config, fieldVisibility }: Pick<CaptureContext, 'config' | 'fieldVisibility'>,
    topics: TableTopics,
  ) {
    this.#config = config
    this.#transforms =
      fieldVisibility &&
      ((table, column) =>
        fieldVisibility(
          topics.movedTo(table) ?? changeTopic(config, table),
          adjustName(column, config['field.name.adjustment.mode']),
        ))
    this.unmatched = new UnmatchedExclusions(ColumnFilter.of(config))
  }

  /** Learns the stored state of a table, which may have been renamed while the task did not run. */
  remember(state: TableState): void {
    const { table, hiding, shape, isDropped } = state
    const columns = hiding?.columns?.map(({ name }) => name) ?? []
    this.unmatched.onColumns(table, [...namesIn(shape), ...columns, ...(hiding?.lost ?? [])])
    const tableId = hiding?.tableId
    if (tableId === undefined || (isDropped && this.#names.has(tableId))) return
    this.#names.set(tableId, table)
  }

  /** Returns the shape to store, which has a problem if it could reveal a hidden column. */
  review(
    table: string,
    previous: TableState | undefined,
    {
      shape: described,
      formerName,
      reassigned = [],
    }: Renaming & { shape?: TableShape | undefined },
  ): { shape: TableShape | undefined; hiding: Hiding | undefined } {
    const filter = ColumnFilter.of(this.#config)
    const { layout, ...rest } = described ?? {}
    const shape = described && (rest as TableShape)
    const transforms = this.#transforms
    if ((filter.isEmpty && !transforms) || isSignalTable(this.#config, table))
      return { shape, hiding: undefined }
    const stored = afterReassignment(hidingOf(previous), reassigned)
    const alias = formerName ?? this.#names.get(layout?.tableId ?? -1) ?? table
    const isNews = alias !== table && !stored.aliases.includes(alias)
    const before = isNews ? { ...stored, aliases: [...stored.aliases, alias] } : stored
    if (shape === undefined || layout === undefined) return { shape, hiding: before }
    const earlier = namesIn(previous?.shape)
    this.unmatched.onTable(table, layout)
    const { hiding, problem } = reviewColumns(before, {
      filter,
      transforms,
      table,
      layout,
      earlier,
    })
    if (problem !== undefined && shape.problem === undefined)
      return { shape: { ...shape, isReadable: false, problem }, hiding }
    if (layout.tableId !== undefined) this.#names.set(layout.tableId, table)
    return { shape, hiding }
  }
}

/** A state that was stored while nothing was hidden has the names of its columns in its shape. */
function hidingOf({ hiding, shape }: Partial<TableState> = {}): Hiding {
  if (hiding !== undefined || shape === undefined) return hiding ?? noHiding
  return { ...noHiding, columns: namesIn(shape).map((name) => ({ name })) }
}

function namesIn(shape: TableShape | undefined): string[] {
  return shape ? [...shape.columns.map(({ name }) => name), ...shape.omitted] : []
}
