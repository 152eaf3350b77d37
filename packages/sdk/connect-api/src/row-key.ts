import { isStruct, stringifyJson, type Value } from '@naru/data'

/** Formats the key of a record for a `TableProblem`, as in `id=7 region="eu"`. */
export function formatRowKey(key: Value): string | undefined {
  if (key === null) return undefined
  if (!isStruct(key)) return stringifyJson(key)
  return Object.entries(key)
    .map(([name, value]) => `${name}=${stringifyJson(value)}`)
    .join(' ')
}
