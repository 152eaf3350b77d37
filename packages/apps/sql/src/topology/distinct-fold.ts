/**
 * Updates the state of a group for calls such as `COUNT(DISTINCT x)`. Such a call receives a value
 * only if it has not seen that value in the group. One set per group has the seen values of all
 * calls, each tagged with its call, in a separate store (distinct-sets.ts).
 */
import type { TypedCall } from '../analyzer/typed.ts'
import type { AggregateOverload, Aggregator } from '../functions/definition.ts'
import { arrayOf, DOUBLE } from '../types/sql-type.ts'
import type { Row } from '../types/value.ts'
import type { DistinctSets, SetReference } from './distinct-sets.ts'
import { rowDecoder, rowEncoder, typesOf } from './row-stores.ts'

/** A call, and where its arguments are among those of all calls. */
export interface FoldPart {
  readonly call: TypedCall
  readonly aggregator: Aggregator
  readonly start: number
  readonly end: number
}

/**
 * The last column of the state refers to the group's set. When session windows merge, `merge` has
 * no access to the store, so it only appends the references of the other sessions. The `add` that
 * always follows copies their values into the first set.
 */
export const setsIn = (state: Row) => state.at(-1) as readonly SetReference[]

/** @param retracts Whether rows are also removed, so that their values must be counted. */
export function distinctFold(foldParts: readonly FoldPart[], retracts: boolean) {
  const parts = foldParts.map((part) => {
    const { definition, overload, operands } = part.call
    const { isDistinct, isFiltered } = definition.overloads[overload] as AggregateOverload
    const types = typesOf(operands)
    return { ...part, isDistinct, isFiltered, encode: rowEncoder(types), decode: rowDecoder(types) }
  })
  const update =
    (method: 'add' | 'undo') =>
    (_key: unknown, values: Row | null, state: Row, given?: DistinctSets): Row => {
      const sets = given as DistinctSets
      const [own, ...others] = setsIn(state)
      let [id, size, dueAt] = sets.retain(own, others)
      const next = state.slice(0, -1)
      const apply = (index: number, args: Row) => {
        const { aggregator, isDistinct, isFiltered, encode } = parts[index] as (typeof parts)[0]
        if (isFiltered && args[0] !== true) return
        if (isDistinct) {
          const member = `${index} ${encode(args)}`
          if (!(method === 'add' ? sets.add(id, member, retracts) : sets.remove(id, member))) return
          size += method === 'add' ? 1 : -1
        }
        next[index] = aggregator[method]?.(next[index] ?? null, args) ?? null
      }
      for (const member of others.flatMap(([other]) => [...sets.membersOf(other)])) {
        const index = Number.parseInt(member, 10)
        apply(index, parts[index]?.decode(member.slice(member.indexOf(' ') + 1)) as Row)
      }
      for (const [index, { start, end }] of parts.entries())
        apply(index, values?.slice(start, end) as Row)
      return [...next, [[id, size, dueAt]]]
    }
  return {
    stateTypes: [...parts.map(({ aggregator }) => aggregator.stateType), arrayOf(arrayOf(DOUBLE))],
    initial: (): Row => [...parts.map(({ aggregator }) => aggregator.initial()), []],
    add: update('add'),
    undo: update('undo'),
    /** The larger set absorbs the smaller, so that a value moves at most log(n) times. */
    merge(_key: unknown, first: Row, second: Row): Row {
      const sizeOf = (state: Row) => setsIn(state)[0]?.[1] ?? -1
      const [larger, smaller] = sizeOf(first) > sizeOf(second) ? [first, second] : [second, first]
      const merged = parts.map(({ aggregator, isDistinct }, i) =>
        isDistinct ? (larger[i] ?? null) : aggregator.merge(first[i] ?? null, second[i] ?? null),
      )
      return [...merged, [...setsIn(larger), ...setsIn(smaller)]]
    },
  }
}
