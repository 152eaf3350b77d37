/**
 * Computes what a foreign key's action does to the child rows of deleted and updated rows, because
 * the binlog omits those changes (see cascades.ts). If the rows are unknown, *effects* tell which
 * tables may have changed.
 */
import { isDeepStrictEqual } from 'node:util'
import type { ForeignKey, LinkedTable } from './foreign-keys.ts'
import { pick, type Row } from './recent-rows.ts'

export interface RowChange {
  readonly before: Row | null
  readonly after: Row | null
}

/** What a key does to the children of `parents`, which are values of its referenced columns. */
export interface Action {
  readonly key: ForeignKey
  readonly parents: readonly Row[]
  /** Undefined if it deletes them. Otherwise the values that they get; `undefined` keeps one. */
  readonly assigned: Row | undefined
}

/** The changes must be all deletes, or all updates. */
export function actionsOf({ referrers }: LinkedTable, changes: readonly RowChange[]): Action[] {
  return referrers.flatMap((key): Action[] => {
    const { referenced, onDelete, onUpdate } = key
    const nulls = referenced.map(() => null)
    const deleted: Row[] = []
    const updates: Action[] = []
    for (const { before, after } of changes) {
      const old = before && pick(before, referenced)
      if (old === null || old.includes(null)) continue
      if (after === null) deleted.push(old)
      if (after === null || onUpdate === undefined) continue
      const values = pick(after, referenced).map((value, at) =>
        isDeepStrictEqual(value, old[at]) ? undefined : value,
      )
      if (values.every((value) => value === undefined)) continue
      updates.push({ key, parents: [old], assigned: onUpdate === 'CASCADE' ? values : nulls })
    }
    if (deleted.length === 0 || onDelete === undefined) return updates
    return [{ key, parents: deleted, assigned: onDelete === 'CASCADE' ? undefined : nulls }]
  })
}

export function changeOf({ key, assigned }: Action, before: Row): RowChange {
  const after = assigned && [...before]
  for (const [at, value] of assigned?.entries() ?? []) {
    if (after && value !== undefined) after[key.columns[at] as number] = value
  }
  return { before, after: after ?? null }
}

/** That a key may have deleted or updated some of its children. */
export interface Effect {
  readonly key: ForeignKey
  readonly deletes: boolean
}

/** The effects of unknown deletes, or of unknown updates of some columns. */
export function effectsOn(
  { referrers }: LinkedTable,
  op: 'd' | 'u',
  columns?: readonly number[],
): Effect[] {
  return referrers.flatMap((key) => {
    const isTouched = columns?.some((at) => key.referenced.includes(at)) ?? true
    const action = op === 'd' ? key.onDelete : isTouched && key.onUpdate
    return action ? { key, deletes: op === 'd' && action === 'CASCADE' } : []
  })
}

/** Adds the effects that these may have in turn. */
export function withConsequences(effects: readonly Effect[]): Effect[] {
  const all = [...effects]
  for (const { key, deletes } of all) {
    for (const next of effectsOn(key.child, deletes ? 'd' : 'u', key.columns)) {
      if (!all.some((it) => it.key === next.key && it.deletes === next.deletes)) all.push(next)
    }
  }
  return all
}
