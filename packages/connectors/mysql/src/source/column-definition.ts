import type { AddedValue } from './added-columns.ts'

export interface ColumnDefinition {
  readonly name: string
  /** The full column type, such as `decimal(10,2) unsigned`. */
  readonly type: string
  readonly optional: boolean
  /** The text of the default. Null if there is none, and undefined if it is unknown. */
  readonly default: string | null | undefined
  /** Whether the column is generated, or its default is an expression. */
  readonly isComputed: boolean
  /** Only the catalog has this and `generation`. */
  readonly charset?: string | null
  /** The expression of a generated column, or `auto_increment`. */
  readonly generation?: string | undefined
  /** What ADD COLUMN gave the existing rows, where that may not be the default. */
  readonly added?: { readonly value: AddedValue } | undefined
}

export function parseColumnType(type: string) {
  const [, base = '', parameters = '', attributes = ''] =
    /^(\w+)(?:\((.*)\))?(.*)$/s.exec(type) ?? []
  return { base, parameters, isUnsigned: attributes.includes('unsigned') }
}

const escapes: Readonly<Record<string, string>> = { n: '\n', r: '\r', 0: '\0' }

/** Parses the members of an ENUM or SET. */
export function labelsOf(parameters: string): string[] {
  return [...parameters.matchAll(/'((?:[^']|'')*)'/g)].map(([, label = '']) =>
    label.replace(/['\\](.)/g, (_, escaped) => escapes[escaped] ?? escaped),
  )
}
