/** `column.include.list` and `column.exclude.list`, and what their patterns spell out. */
import { splitPatterns } from '@naru/patterns'
import { anchored } from './filters.ts'

interface Lists {
  readonly 'column.include.list': string
  readonly 'column.exclude.list': string
}

/** A pattern, split after the names with which it begins, as in `shop.users.(ssn|dob)`. */
interface Pattern {
  readonly text: string
  readonly whole: RegExp
  /** In lower case. */
  readonly qualifiers: readonly string[]
  readonly rest: string
}

const plainName = /^[\p{L}\p{N}_ -]+$/u
const leadingNames = /^(?:[\p{L}\p{N}_ -]+\\?\.(?![*+?{]))*/u

function parse(text: string): Pattern {
  const [prefix = ''] = leadingNames.exec(text) ?? []
  const qualifiers = prefix.toLowerCase().split(/\\?\./).slice(0, -1)
  return { text, whole: anchored(text), qualifiers, rest: text.slice(prefix.length) }
}

/** @throws Error if a pattern spells out too few names to match any column. */
export function requireQualified(list: string, level: string): void {
  for (const { text, qualifiers, rest } of splitPatterns(list).map(parse)) {
    if (qualifiers.length < 2 && plainName.test(rest))
      throw new Error(`expected ${level.toUpperCase()}.TABLE.COLUMN, got ${text}`)
  }
}

const filters = new WeakMap<Lists, ColumnFilter>()

/** A table is given by its qualified name. */
export class ColumnFilter {
  readonly #included: readonly Pattern[]
  readonly #excluded: readonly Pattern[]

  static of(config: Lists): ColumnFilter {
    return filters.getOrInsertComputed(config, () => new ColumnFilter(config))
  }

  private constructor(config: Lists) {
    this.#included = splitPatterns(config['column.include.list']).map(parse)
    this.#excluded = splitPatterns(config['column.exclude.list']).map(parse)
  }

  get isEmpty(): boolean {
    return this.#included.length + this.#excluded.length === 0
  }

  /** `parents` are the partitioned tables above `table`, whose exclusions apply to it too. */
  hides(table: string, column: string, parents: readonly string[] = []): boolean {
    if (this.#included.length > 0)
      return !this.#included.some(({ whole }) => whole.test(`${table}.${column}`))
    return [table, ...parents].some((name) => this.excludes(name, column))
  }

  excludes(table: string, column: string): boolean {
    return this.#excluded.some(({ whole }) => whole.test(`${table}.${column}`))
  }

  /** Whether the include list has the column without the help of a wildcard. */
  approves(table: string, column: string): boolean {
    return this.#included.some(
      ({ whole, rest }) => !/[*+?[{]/.test(rest) && whole.test(`${table}.${column}`),
    )
  }

  /**
   * The columns of the table that exclusions spell out, alone or as in `shop.users.(ssn|dob)`. Each
   * is in lower case, and comes with its pattern.
   */
  spelledOut(table: string): { text: string; column: string }[] {
    return this.#excluded.flatMap(({ text, qualifiers, rest }) => {
      if (qualifiers.join('.') !== table.toLowerCase()) return []
      const names = /^\((?:\?:)?(.*)\)$/.exec(rest)?.[1]?.split('|') ?? [rest]
      if (!names.every((name) => plainName.test(name))) return []
      return names.map((name) => ({ text, column: name.toLowerCase() }))
    })
  }
}
