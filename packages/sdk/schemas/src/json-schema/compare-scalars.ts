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
  for (const [keyword, written, read] of join(writer, reader)) {
    const [prefix, path] = [kindPrefix(keyword), `/${keyword}`]
    const problem = read && tightened(keyword, written?.text, read.text)
    if (!written || !read) {
      report.add(`${prefix}_${read ? 'ADDED' : 'REMOVED'}`, path, problem)
      continue
    }
    const [before, after] = onCommonScale(written, read, budget)
    const isUpper = prefix.includes('MAX')
    if (after > before) report.add(`${prefix}_INCREASED`, path, isUpper ? undefined : problem)
    if (after < before) report.add(`${prefix}_DECREASED`, path, isUpper ? problem : undefined)
  }
}

export function compareStrings(
  { pattern: written }: StringNode,
  { pattern: read }: StringNode,
  { report }: Context,
): void {
  if (written === read) return
  const kind = written === undefined ? 'PATTERN_ADDED' : 'PATTERN_CHANGED'
  if (read === undefined) report.add('PATTERN_REMOVED', '/pattern')
  else report.add(kind, '/pattern', tightened('pattern', written, read))
}

export function compareNumbers(writer: NumberNode, reader: NumberNode, context: Context): void {
  compareMultiples(writer.multipleOf, reader.multipleOf, context)
  if (writer.isInteger === reader.isInteger) return
  if (writer.isInteger) context.report.add('TYPE_EXTENDED', '')
  else context.report.add('TYPE_NARROWED', '', tightened('type', 'number', 'integer'))
}

function compareMultiples(
  written: JsonNumber | undefined,
  read: JsonNumber | undefined,
  { report, budget }: Context,
): void {
  const path = '/multipleOf'
  const problem = read && tightened('multipleOf', written?.text, read.text)
  if (!written || !read) {
    if (written !== read) report.add(`MULTIPLE_OF_${read ? 'ADDED' : 'REMOVED'}`, path, problem)
    return
  }
  const [before, after] = onCommonScale(written, read, budget)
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
  const hasGained = reader.size > writer.size - missing.length
  if (missing.length > 0) {
    const values = abbreviate(missing.join(', '))
    report.add(hasGained ? 'ENUM_ARRAY_CHANGED' : 'ENUM_ARRAY_NARROWED', `/${keyword}`, {
      reason: `the reader's ${keyword} does not allow ${values}`,
      readerFix: `Keep allowing ${values}`,
      writerFix: `Remove ${values}`,
    })
  } else if (hasGained) {
    report.add('ENUM_ARRAY_EXTENDED', `/${keyword}`)
  }
}
