import { EvaluationError } from '../../errors.ts'
import { semanticsOf } from '../../semantics.ts'
import { formatJson } from '../../types/json-text.ts'
import { arrayOf, BOOLEAN, INTEGER, mapOf, type SqlType, STRING } from '../../types/sql-type.ts'
import { Decimal, type SqlValue } from '../../types/value.ts'
import { acceptingNull, fixed, memoizeLast, scalar, variadic } from '../builders.ts'
import { ANY, type BoundCall } from '../definition.ts'
import { checkStringLength } from '../limits.ts'

const { rawJSON, isRawJSON } = JSON as unknown as {
  rawJSON(text: string): unknown
  isRawJSON(value: unknown): value is { rawJSON: string }
}

/** Keeps the text of numbers. Undefined for a blank text. Several calls often share a document. */
const parse = memoizeLast((text): unknown => {
  if (text.trim() === '') return undefined
  return JSON.parse(text, (_, value, { source = '' }: { source?: string } = {}) =>
    typeof value === 'number' ? rawJSON(source) : value,
  )
})

function tryParse(text: string | null): unknown {
  try {
    return parse(text ?? '')
  } catch {
    return undefined
  }
}

function isObject(node: unknown): node is Record<string, unknown> {
  return typeof node === 'object' && node !== null && !Array.isArray(node) && !isRawJSON(node)
}

const textOf = (node: unknown) => (typeof node === 'string' ? node : JSON.stringify(node))

/** Parses `$.name[0]["other name"]`. */
function parsePath(path: string): string[] {
  const steps = [...path.slice(1).matchAll(/\.([^.[]+)|\.?\[(?:"([^"]*)"|'([^']*)'|([^\]]*))\]/gy)]
  if (`$${steps.map(([text]) => text).join('')}` !== path) {
    throw new EvaluationError(`'${path.slice(0, 100)}' is not a path such as $.name[0]`)
  }
  return steps.map((step) => step.slice(1).join(''))
}

function createExtractor() {
  const stepsOf = memoizeLast(parsePath)
  return (text: string, path: string) => {
    let node = parse(text)
    for (const step of stepsOf(path)) {
      if (Array.isArray(node)) node = node[Number(step)]
      else node = isObject(node) && Object.hasOwn(node, step) ? node[step] : undefined
    }
    return node === undefined || node === null ? null : textOf(node)
  }
}

function concat(...texts: (string | null)[]): string | null {
  checkStringLength(texts.reduce((sum, text) => sum + (text?.length ?? 0), 0))
  const nodes = texts.map((text) => parse(text ?? ''))
  if (nodes.includes(undefined)) return null
  const merged = nodes.every(isObject)
    ? Object.fromEntries(nodes.flatMap(Object.entries))
    : nodes.flat()
  return JSON.stringify(merged)
}

function arrayContains(text: string | null, value: SqlValue): boolean {
  const items = tryParse(text)
  const isNumber =
    typeof value === 'number' || typeof value === 'bigint' || Decimal.isDecimal(value)
  const matches = (item: unknown) =>
    isRawJSON(item) ? isNumber && new Decimal(item.rawJSON).equals(String(value)) : item === value
  return Array.isArray(items) && items.some(matches)
}

function createWriter({ types, properties }: BoundCall) {
  const semantics = semanticsOf(properties)
  return (value: SqlValue) => {
    const text = formatJson(value, types[0] as SqlType, semantics)
    checkStringLength(text.length)
    return text
  }
}

function ofArray(returns: SqlType, apply: (items: unknown[]) => SqlValue) {
  return fixed([STRING], returns, (text: string) => {
    const node = parse(text)
    return Array.isArray(node) ? apply(node) : null
  })
}

function ofObject(returns: SqlType, apply: (entries: [string, unknown][]) => SqlValue) {
  return fixed([STRING], returns, (text: string) => {
    const node = parse(text)
    return isObject(node) ? apply(Object.entries(node)) : null
  })
}

export const jsonFunctions = [
  scalar('EXTRACTJSONFIELD', 'The text of the element at a path such as `$.items[0].name`.', {
    parameters: [STRING, STRING],
    returns: STRING,
    create: createExtractor,
  }),
  scalar(
    'IS_JSON_STRING',
    'Whether a text is valid JSON.',
    acceptingNull(fixed([STRING], BOOLEAN, (text: string | null) => tryParse(text) !== undefined)),
  ),
  scalar(
    'JSON_ARRAY_CONTAINS',
    'Whether a JSON array contains a scalar.',
    acceptingNull(fixed([STRING, ANY], BOOLEAN, arrayContains)),
  ),
  scalar(
    'JSON_ARRAY_LENGTH',
    'The length of a JSON array.',
    ofArray(INTEGER, (items) => items.length),
  ),
  scalar(
    'JSON_ITEMS',
    'The elements of a JSON array, each as JSON.',
    ofArray(arrayOf(STRING), (items) => items.map((item) => JSON.stringify(item))),
  ),
  scalar(
    'JSON_KEYS',
    'The keys of a JSON object.',
    ofObject(arrayOf(STRING), (entries) => entries.map(([key]) => key)),
  ),
  scalar(
    'JSON_RECORDS',
    'The members of a JSON object, each as text.',
    ofObject(
      mapOf(STRING, STRING),
      (entries) => new Map(entries.map(([key, node]) => [key, textOf(node)])),
    ),
  ),
  scalar(
    'JSON_CONCAT',
    'Merges JSON objects. Other documents are concatenated as arrays.',
    variadic(fixed([STRING, STRING], STRING, concat)),
  ),
  scalar('TO_JSON_STRING', 'The JSON text of any value.', {
    parameters: [ANY],
    returns: STRING,
    acceptsNull: true,
    create: createWriter,
  }),
]
