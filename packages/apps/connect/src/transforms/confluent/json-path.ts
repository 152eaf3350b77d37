/**
 * A subset of Jayway's JSONPath, for the options `filter.condition` and `field` of Confluent's
 * transformations Filter and ExtractTopic. The libraries on npm either evaluate code or have
 * another syntax for regular expressions, and none compares bigints and decimals.
 */

import { Decimal, isStruct, parseJson, type Value } from '@naru/data'
import { getOwn } from '@naru/data/internal'
import { compilePattern, type Pattern } from '@naru/patterns'

/** Returns the selected values, or undefined if the path leads through a missing or null value. */
export interface JsonPath {
  (root: Value): readonly Value[] | undefined
  /** The fields that it reads or tests, except those behind a wildcard. Arrays add no name. */
  readonly fields: readonly (readonly string[])[]
}

type Operand = (current: Value, root: Value) => Value | undefined
type Condition = (current: Value, root: Value) => boolean

interface Step {
  /** Whether the step selects at most one value. */
  readonly isDefinite: boolean
  /** The names that it adds to a path. Undefined for a wildcard. */
  readonly names?: readonly string[]
  select(value: Value, root: Value): readonly Value[]
}

const maxPathLength = 2000
const maxDepth = 32

/** @throws SyntaxError for a malformed path, or one with an unsupported construct. */
export function compileJsonPath(text: string): JsonPath {
  if (text.length > maxPathLength) {
    throw new SyntaxError(`a path must have at most ${maxPathLength} characters`)
  }
  const parser = new Parser(text)
  const steps = parser.path()
  const select = (root: Value) => {
    let values: readonly Value[] = [root]
    let isDefinite = true
    for (const step of steps) {
      values = values.flatMap((value) => step.select(value, root))
      isDefinite &&= step.isDefinite
      if (isDefinite && (values[0] ?? null) === null) return undefined
    }
    return values
  }
  return Object.assign(select, { fields: parser.fields })
}

const isNumber = (value: unknown): value is number | bigint | Decimal =>
  typeof value === 'number' || typeof value === 'bigint' || value instanceof Decimal

/** NaN unless both are numbers or both are strings. */
function compare(a: Value | undefined, b: Value | undefined): number {
  if (typeof a === 'string' && typeof b === 'string') return a < b ? -1 : Number(a > b)
  return isNumber(a) && isNumber(b) ? new Decimal(`${a}`).comparedTo(`${b}`) : Number.NaN
}

/** As in Jayway, a number equals a string that spells it. */
function equals(a: Value | undefined, b: Value | undefined): boolean {
  if (typeof a === 'string' && isNumber(b)) return equals(b, a)
  if (isNumber(a) && typeof b === 'string') {
    return /^-?\d{1,100}(\.\d{1,100})?$/.test(b) && compare(a, new Decimal(b)) === 0
  }
  return a !== undefined && (a === b || compare(a, b) === 0)
}

const has = (list: Value | undefined, item: Value | undefined) =>
  Array.isArray(list) && list.some((each) => equals(each, item))

const operators: Readonly<Record<string, (a: Value | undefined, b: Value | undefined) => boolean>> =
  {
    '==': equals,
    '!=': (a, b) => !equals(a, b),
    '<': (a, b) => compare(a, b) < 0,
    '<=': (a, b) => compare(a, b) <= 0,
    '>': (a, b) => compare(a, b) > 0,
    '>=': (a, b) => compare(a, b) >= 0,
    in: (a, b) => has(b, a),
    nin: (a, b) => !has(b, a),
    contains: (a, b) =>
      typeof a === 'string' && typeof b === 'string' ? a.includes(b) : has(a, b),
  }

const escapes: Readonly<Record<string, string>> = { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' }

function child(key: string | number): Step {
  return {
    isDefinite: true,
    names: typeof key === 'string' ? [key] : [],
    select(value) {
      const found =
        typeof key === 'number'
          ? Array.isArray(value)
            ? value.at(key)
            : undefined
          : isStruct(value)
            ? (getOwn(value, key) as Value | undefined)
            : undefined
      return found === undefined ? [] : [found]
    },
  }
}

const wildcard: Step = {
  isDefinite: false,
  select: (value) =>
    Array.isArray(value) || isStruct(value) ? Object.values<Value>(value as Value[]) : [],
}

/** A filter tests the items of an array, and any other value itself. */
function filter(condition: Condition): Step {
  return {
    isDefinite: false,
    names: [],
    select: (value, root) =>
      (Array.isArray(value) ? value : [value]).filter((item) => condition(item, root)),
  }
}

class Parser {
  readonly fields: string[][] = []
  readonly #text: string
  /** The steps that lead to `@`. */
  #current: readonly Step[] = []
  #position = 0
  #depth = 0

  constructor(text: string) {
    this.#text = text
  }

  path(): Step[] {
    this.#expect(/\$/y, '$')
    const steps = this.#steps(true)
    this.#expect(/$/y, 'a field, an index, a filter or the end')
    this.#noteField(steps)
    return steps
  }

  #noteField(steps: readonly Step[]): void {
    const names = steps.flatMap((step) => step.names ?? [])
    if (names.length > 0 && steps.every((step) => step.names !== undefined)) this.fields.push(names)
  }

  /** The operands of a condition are definite, which keeps its cost linear in the record. */
  #steps(allowsMany: boolean): Step[] {
    const steps: Step[] = []
    for (;;) {
      const name = this.#accept(/\.([\p{L}\p{N}_-]+)/uy)
      if (name !== undefined) steps.push(child(name))
      else if (allowsMany && this.#accept(/\.\*|\.?\[\s*\*\s*\]/y)) steps.push(wildcard)
      else if (allowsMany && this.#accept(/\.?\[\s*\?\s*\(/y)) {
        this.#current = [...steps]
        steps.push(filter(this.#or()))
        this.#expect(/\)\s*\]/y, 'an operator or )]')
      } else if (this.#accept(/\.?\[/y)) {
        steps.push(child(this.#string() ?? Number(this.#expect(/-?\d+/y, 'a name or an index'))))
        this.#expect(/\]/y, ']')
      } else return steps
    }
  }

  #or(): Condition {
    const alternatives = [this.#and()]
    while (this.#accept(/\|\|/y)) alternatives.push(this.#and())
    return (current, root) => alternatives.some((each) => each(current, root))
  }

  #and(): Condition {
    const terms = [this.#term()]
    while (this.#accept(/&&/y)) terms.push(this.#term())
    return (current, root) => terms.every((each) => each(current, root))
  }

  #term(): Condition {
    const isNegated = this.#accept(/!/y) !== undefined
    const term = this.#accept(/\(/y) ? this.#group() : this.#comparison()
    return isNegated ? (current, root) => !term(current, root) : term
  }

  #group(): Condition {
    if (++this.#depth > maxDepth) this.#fail(`at most ${maxDepth} levels of parentheses`)
    const condition = this.#or()
    this.#expect(/\)/y, 'an operator or )')
    this.#depth--
    return condition
  }

  #comparison(): Condition {
    const left = this.#operand()
    if (this.#accept(/=~/y)) {
      const regex = this.#regex()
      return (current, root) => {
        const value = left(current, root)
        const isScalar = typeof value === 'string' || typeof value === 'boolean' || isNumber(value)
        return isScalar && regex.matches(String(value))
      }
    }
    const name = this.#accept(/[=!]=|[<>]=?|(?:n?in|contains)\b/iy)
    const test = operators[name?.toLowerCase() ?? '']
    if (test === undefined) return (current, root) => left(current, root) !== undefined
    const right = this.#operand()
    return (current, root) => test(left(current, root), right(current, root))
  }

  #operand(): Operand {
    const start = this.#accept(/[@$]/y)
    if (start === undefined) {
      const constant = this.#accept(/\[/y) ? this.#list() : this.#scalar()
      return () => constant
    }
    const steps = this.#steps(false)
    this.#noteField(start === '@' ? [...this.#current, ...steps] : steps)
    return (current, root) =>
      steps.reduce<Value | undefined>(
        (value, step) => (value === undefined ? value : step.select(value, root)[0]),
        start === '@' ? current : root,
      )
  }

  #list(): Value[] {
    const items = [this.#scalar()]
    while (this.#accept(/,/y)) items.push(this.#scalar())
    this.#expect(/\]/y, ']')
    return items
  }

  #scalar(): Value {
    const literal = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d{1,3})?/y
    return this.#string() ?? parseJson(this.#expect(literal, 'a path or a literal'))
  }

  #string(): string | undefined {
    return this.#accept(/'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"/sy)
      ?.slice(1, -1)
      .replace(/\\(?:u([\da-fA-F]{4})|(.))/gs, (_, code: string | undefined, character: string) =>
        code ? String.fromCharCode(Number.parseInt(code, 16)) : (escapes[character] ?? character),
      )
  }

  #regex(): Pattern {
    const literal = this.#expect(/\/(?:[^/\\]|\\.)*\/[ims]*/sy, 'a regular expression in slashes')
    const end = literal.lastIndexOf('/')
    const flags = literal.slice(end + 1)
    return compilePattern(literal.slice(1, end), {
      ignoresCase: flags.includes('i'),
      isMultiline: flags.includes('m'),
      isDotAll: flags.includes('s'),
    })
  }

  /** Returns the first group of a sticky pattern, or else its match. Skips spaces before it. */
  #accept(pattern: RegExp): string | undefined {
    while (/\s/.test(this.#text[this.#position] ?? '')) this.#position++
    pattern.lastIndex = this.#position
    const match = pattern.exec(this.#text)
    if (match !== null) this.#position = pattern.lastIndex
    return match?.[1] ?? match?.[0]
  }

  #expect(pattern: RegExp, expected: string): string {
    return this.#accept(pattern) ?? this.#fail(expected)
  }

  #fail(expected: string): never {
    throw new SyntaxError(`expected ${expected} at character ${this.#position + 1}`)
  }
}
