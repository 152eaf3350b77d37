/** Why a table is set aside. */
export interface TableProblem {
  /** What has happened. */
  readonly reason: string
  /** What the operator should do. */
  readonly remedy: string
  /** The key of the row at fault, as in `id=7`, if the problem is that of one row. */
  readonly key?: string | undefined
  /** The column at fault, if it is known. */
  readonly column?: string | undefined
}

/**
 * What a task does with one table.
 *
 * - `LOADING`: a snapshot or a reload is in progress, so a copy may lack rows or have stale ones.
 * - `FOLLOWING`: the task passes on each change.
 * - `SET_ASIDE`: a problem keeps the table from being copied, while the task's other tables go on.
 */
export type TableStatus =
  | { readonly state: 'LOADING' | 'FOLLOWING' }
  | ({ readonly state: 'SET_ASIDE' } & TableProblem)
