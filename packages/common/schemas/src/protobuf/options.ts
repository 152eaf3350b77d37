import { sortedBy } from '../collections.ts'
import type { Budget } from '../limits.ts'
import { normalizeLiteral } from './literals.ts'
import { listOf, type MessageValue, type Option, type Value } from './model.ts'
import type { Symbols } from './symbols.ts'
import { findMember } from './wire.ts'

export type OptionTarget =
  | 'File'
  | 'Message'
  | 'Field'
  | 'Oneof'
  | 'Enum'
  | 'EnumValue'
  | 'ExtensionRange'
  | 'Service'
  | 'Method'

/** Merges option statements into one value, with sorted, qualified keys and decimal numbers. */
export function mergeOptions(
  options: readonly Option[],
  target: OptionTarget,
  scope: string,
  { symbols, budget }: { symbols: Symbols; budget: Budget },
): MessageValue {
  function merge(parts: readonly MessageValue[], message: string): MessageValue {
    const entries = parts.flatMap((part) => [...part])
    const byKey = Map.groupBy(entries, ([key]) =>
      symbols.resolveKey(budget.text(key), scope, budget),
    )
    const merged: MessageValue = new Map()
    for (const [key, assignments] of sortedBy(byKey, ([name]) => name)) {
      const member = findMember(symbols, message, key, budget)
      const nested = (maps: MessageValue[]) =>
        budget.nested(() => merge(maps, member?.type?.fullName ?? ''))
      const values = assignments.flatMap(([, value]) => listOf(value))
      budget.spend(16 * (values.length + assignments.length))
      if (values.length === 0) continue
      if (member?.isRepeated === false && values.every((value) => value instanceof Map)) {
        merged.set(key, nested(values))
        continue
      }
      const items = values.map((value) => {
        if (value instanceof Map) return nested([value])
        return typeof value === 'string' ? normalizeLiteral(value) : value
      })
      merged.set(key, items.length === 1 ? (items[0] as Value) : items)
    }
    return merged
  }
  const parts = options.map(({ path: [name, ...rest], value }) => {
    const expanded = rest.reduceRight<Value>((inner, key) => new Map([[key, inner]]), value)
    return new Map([[name, expanded]])
  })
  return merge(parts, `google.protobuf.${target}Options`)
}

/** One statement for each value of each key. */
export function splitOptions(options: MessageValue): Option[] {
  return [...options].flatMap(([key, values]) =>
    listOf(values).map((value): Option => ({ path: [key], value })),
  )
}
