/** Turns a planned subquery or `UNION ALL` into a relation that FROM can use like a source. */
import { convert, describe, isSame, type Typed } from '../analyzer/typed.ts'
import { SqlError } from '../errors.ts'
import { commonType } from '../types/coercion.ts'
import { BYTES, type Field, formatType, INTEGER, sameType } from '../types/sql-type.ts'
import type { Planning } from './planning.ts'
import { checkTyped } from './rules.ts'
import type { Selected } from './select-list.ts'
import * as steps from './steps.ts'

type Step = steps.Step

/** A query up to its projection. */
export interface Selection extends steps.Keyed {
  readonly selected: readonly Selected[]
  /** Each of `selected`, over the row of `step`. */
  readonly columns: readonly Typed[]
}

/** The result of a subquery. Its row is its columns. */
export interface Derived {
  readonly step: Step
  readonly columns: readonly Field[]
  /** For each key column, the positions of the row that hold it. */
  readonly keys: readonly (readonly number[])[]
}

/** @param branches The operands of `UNION ALL`, or a single query. */
export function derive(branches: readonly Selection[], { names }: Planning): Derived {
  const columns = commonColumns(branches)
  const projected = branches.map((branch) => {
    const converted = branch.columns.map((each, i) => convert(each, (columns[i] as Field).type))
    return steps.project(branch.step, converted.map(checkTyped))
  })
  const [first, second] = projected as [Step, ...Step[]]
  const result = (input: Step, keys: Derived['keys']): Derived => ({
    step: { ...steps.outputOf(input), kind: 'subquery', name: names.numbered('subquery'), input },
    columns,
    keys,
  })
  const keys = commonKeys(branches)
  if (first.isTable) {
    if (second === undefined) return result(first, keys ?? [])
    return result(unionOfTables(projected, names.numbered('union')), [[], []])
  }
  const isKeyed = keys?.every((positions) => positions.length > 0) ?? false
  const kept = isKeyed ? (keys as number[][]) : []
  if (second === undefined && isKeyed) return result(first, kept)
  // Without all of its key columns, a stream has no key.
  const types = kept.map(([position = 0]) => (columns[position] as Field).type)
  const key = steps.scattered(steps.internalKey(types, isKeyed ? first.key.window : undefined))
  const inputs = projected.map((input) => withKey(input, key))
  return result(second ? union(inputs, key, names.numbered('union')) : (inputs[0] as Step), kept)
}

/** The names are those of the first branch, and the types the narrowest that suit all. */
function commonColumns(branches: readonly Selection[]): Field[] {
  const [first, ...others] = branches as [Selection, ...Selection[]]
  for (const { step, selected } of others) {
    const at = selected[0]?.at
    if (step.isTable !== first.step.isTable) {
      throw new SqlError('WRONG_SOURCE_KIND', 'UNION ALL cannot combine a stream with a table', {
        at,
        hint: 'A table can change or delete its rows, which a stream cannot express.',
      })
    }
    if (selected.length !== first.selected.length) {
      const message = `Each query of UNION ALL must have ${first.selected.length} columns, got ${selected.length}`
      throw new SqlError('SCHEMA_MISMATCH', message, { at })
    }
  }
  return first.selected.map(({ name, expression }, index) => ({
    name,
    type: others.reduce((type, { selected }) => {
      const other = selected[index] as Selected
      const common = commonType(type, other.expression.type)
      if (common !== undefined) return common
      const message = `Column ${name} of UNION ALL is ${formatType(type)}, got ${describe(other.expression)}`
      throw new SqlError('TYPE_MISMATCH', message, { at: other.at, hint: 'Convert it with CAST.' })
    }, expression.type),
  }))
}

/** For each key column, the positions at which every branch selects it. */
function commonKeys(branches: readonly Selection[]): number[][] | undefined {
  const [first] = branches as [Selection]
  const shapeOf = ({ keys, step }: Selection) => JSON.stringify([keys.length, step.key.window])
  if (branches.some((branch) => shapeOf(branch) !== shapeOf(first))) return undefined
  const holds = ({ keys, selected }: Selection, column: number, position: number) =>
    keys[column]?.some((key) => isSame(key, (selected[position] as Selected).expression))
  return first.keys.map((_, column) =>
    [...first.selected.keys()].filter((position) =>
      branches.every((branch) => holds(branch, column, position)),
    ),
  )
}

/** Widens the columns of a stream's key to those of `key`, or removes the key. */
export function withKey(input: Step, key: steps.KeyLayout): Step {
  const { columns, window } = input.key
  const isUnchanged =
    columns.length === key.columns.length &&
    (window === undefined) === (key.window === undefined) &&
    columns.every(({ type }, index) => sameType(type, (key.columns[index] as Field).type))
  return isUnchanged ? input : steps.convertKey(input, key, [...key.columns.keys()])
}

function union(branches: readonly Step[], key: steps.KeyLayout, name: string): Step {
  const readsExchange = branches.flatMap(steps.localSteps).some(steps.isExchange)
  const inputs = branches.map((input, index) => {
    if (!readsExchange || !steps.readsSharedTopic(input)) return input
    const own = steps.internalKey(
      input.key.columns.map(({ type }) => type),
      input.key.window,
    )
    return steps.repartition(input, own, `${name}-${index + 1}`, true)
  })
  return { kind: 'union', name, inputs, isTable: false, key, types: (inputs[0] as Step).types }
}

/** The repartition lets the tables have different partition counts. */
function unionOfTables(branches: readonly Step[], name: string): Step {
  const key = steps.internalKey([INTEGER, BYTES])
  return { ...steps.repartition(union(branches, key, name), key, name, false), isTable: true }
}
