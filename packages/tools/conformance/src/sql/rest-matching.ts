import { type Json, Numeral } from './cases.ts'
import { isObject } from './matching.ts'

/** Whether `actual` has what `expected` names. */
function contains(expected: Json, actual: Json | undefined): boolean {
  if (!isObject(expected)) return equals(expected, actual)
  return (
    isObject(actual) &&
    Object.entries(expected).every(([field, item]) => {
      const [name = '', operator] = field.split('|')
      return operator === 'starts_with'
        ? String(actual[name]).startsWith(String(item))
        : contains(item, actual[name])
    })
  )
}

function equals(expected: Json, actual: Json | undefined): boolean {
  if (expected instanceof Numeral) {
    if (!(actual instanceof Numeral) || expected.kind !== actual.kind) return false
    return (
      expected.text === actual.text ||
      (actual.kind !== 'integer' && Number(expected) === Number(actual))
    )
  }
  if (typeof expected !== 'object' || expected === null) return expected === (actual ?? null)
  if (typeof actual !== 'object' || actual === null) return false
  const [wanted, found] = [expected, actual] as [Record<string, Json>, Record<string, Json>]
  return (
    Object.keys(wanted).length === Object.keys(found).length &&
    Object.entries(wanted).every(([key, item]) => equals(item, found[key]))
  )
}

const rowOf = (element: Json) =>
  isObject(element) && isObject(element['row']) ? element['row'] : undefined

/** The columns of the rows of a query may be in any order. */
export function responseMatches(expected: Json, actual: Json | undefined): boolean {
  if (!isObject(expected) || !Array.isArray(expected['query'])) return contains(expected, actual)
  const elements = isObject(actual) ? actual['query'] : undefined
  if (!Array.isArray(elements) || elements.length !== expected['query'].length) return false
  const unmatched = elements.map(rowOf).filter((row) => row !== undefined)
  return expected['query'].every((element, index) => {
    const { columns, ...rest } = rowOf(element) ?? {}
    if (columns === undefined) return contains(element, elements[index])
    const match = unmatched.findIndex((row) => equals(columns, row['columns']))
    return (
      match >= 0 &&
      unmatched.splice(match, 1).length > 0 &&
      contains({ row: rest }, elements[index])
    )
  })
}
