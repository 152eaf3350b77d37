import { join } from '../collections.ts'
import type { JsonNumber } from '../json.ts'
import { abbreviate } from '../limits.ts'
import { type Context, tightened } from './context.ts'
import type { NumberNode, StringNode } from './model.ts'
import { onCommonScale } from './values.ts'

type Bounds = ReadonlyMap<string, JsonNumber>

/** `maxLength` becomes `MAX_LENGTH`. */
export const kindPrefix = (keyword: string) => keyword.replace(/[A-Z]/g, '_$&').toUpperCase()

export function compareBounds(writer: Bounds, reader: Bounds, { report, budget }: Context): void {
  for (const [keyword, writerValue, readerValue] of join(writer, reader)) {
    const [prefix, path] = [kindPrefix(keyword), `/${keyword}`]
    const problem = readerValue && tightened(keyword, writerValue?.text, readerValue.text)
    if (!writerValue || !readerValue) {
      report.add(`${prefix}_${readerValue ? 'ADDED' : 'REMOVED'}`, path, problem)
      continue
    }
    const [before, after] = onCommonScale(writerValue, readerValue, budget)
    const isUpper = prefix.includes('MAX')
    if (after > before) report.add(`${prefix}_INCREASED`, path, isUpper ? undefined : problem)
    if (after < before) report.add(`${prefix}_DECREASED`, path, isUpper ? problem : undefined)
  }
}

export function compareStrings(
  { pattern: writerValue }: StringNode,
  { pattern: readerValue }: StringNode,
  { report }: Context,
): void {
  if (writerValue === readerValue) return
  const kind = writerValue === undefined ? 'PATTERN_ADDED' : 'PATTERN_CHANGED'
  if (readerValue === undefined) report.add('PATTERN_REMOVED', '/pattern')
  else report.add(kind, '/pattern', tightened('pattern', writerValue, readerValue))
}

export function compareNumbers(writer: NumberNode, reader: NumberNode, context: Context): void {
  compareMultiples(writer.multipleOf, reader.multipleOf, context)
  if (writer.isInteger === reader.isInteger) return
  if (writer.isInteger) context.report.add('TYPE_EXTENDED', '')
  else context.report.add('TYPE_NARROWED', '', tightened('type', 'number', 'integer'))
}

function compareMultiples(
  writerValue: JsonNumber | undefined,
  readerValue: JsonNumber | undefined,
  { report, budget }: Context,
): void {
  const path = '/multipleOf'
  const problem = readerValue && tightened('multipleOf', writerValue?.text, readerValue.text)
  if (!writerValue || !readerValue) {
    if (writerValue !== readerValue)
      report.add(`MULTIPLE_OF_${readerValue ? 'ADDED' : 'REMOVED'}`, path, problem)
    return
  }
  const [before, after] = onCommonScale(writerValue, readerValue, budget)
  if (before === after) return
  if (before !== 0n && after % before === 0n) report.add('MULTIPLE_OF_EXPANDED', path, problem)
  else if (after !== 0n && before % after === 0n) report.add('MULTIPLE_OF_REDUCED', path)
  else report.add('MULTIPLE_OF_CHANGED', path, problem)
}

export function compareValues(
  keyword: string,
  writer: ReadonlySet<string>,
  reader: ReadonlySet<string>,
  { report, budget }: Context,
): void {
  const missing = [...writer].filter((value) => !reader.has(budget.text(value)))
  const hasAddedValues = reader.size > writer.size - missing.length
  if (missing.length > 0) {
    const values = abbreviate(missing.join(', '))
    report.add(hasAddedValues ? 'ENUM_ARRAY_CHANGED' : 'ENUM_ARRAY_NARROWED', `/${keyword}`, {
      reason: `the reader's ${keyword} does not allow ${values}`,
      readerFix: `Keep allowing ${values}`,
      writerFix: `Remove ${values}`,
    })
  } else if (hasAddedValues) {
    report.add('ENUM_ARRAY_EXTENDED', `/${keyword}`)
  }
}
