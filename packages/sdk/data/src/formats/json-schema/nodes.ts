/** Reduces the keywords of a JSON Schema that only combine other schemas. */
import type { ResolvedReference } from '@naru/schemas'
import { parseJson, SchemaError } from '@naru/serdes'
import { flattenReferences, getOwn, isStruct } from '@naru/serdes/internal'

export type Keywords = Readonly<Record<string, unknown>>

/** A subschema, and the document that its references are relative to. */
export interface SchemaNode {
  readonly json: unknown
  readonly document: unknown
}

export class Documents {
  readonly #byName: ReadonlyMap<string, unknown>

  constructor(references: readonly ResolvedReference[]) {
    const texts = flattenReferences(references)
    this.#byName = new Map([...texts].map(([name, text]) => [name, parseJson(text)]))
  }

  resolve(ref: string, current: unknown): SchemaNode {
    const [name = '', pointer = ''] = ref.split('#')
    const isLocal = name === '' || name === Object(current).$id
    const document = isLocal ? current : this.#byName.get(name)
    const [anchor, ...tokens] = decodeURIComponent(pointer).split('/')
    const json = tokens
      .map((token) => token.replaceAll('~1', '/').replaceAll('~0', '~'))
      .reduce((parent, key) => getOwn(Object(parent), key), document)
    if (anchor === '' && json !== undefined) return { json, document }
    throw new SchemaError(`$ref must be a reference name or a JSON pointer, got ${ref}`)
  }
}

export const listOf = (json: unknown): unknown[] => (Array.isArray(json) ? json : [])

/** The alternatives of a schema, or undefined if it is not a union. */
export function branchesOf(json: Keywords): unknown[] | undefined {
  const { type, oneOf, anyOf, properties } = json
  if (Array.isArray(type)) return type.map((single) => ({ ...json, type: single }))
  // Next to a type, alternatives only add constraints.
  if (properties !== undefined || (type !== undefined && type !== 'object')) return undefined
  return Array.isArray(oneOf ?? anyOf) ? listOf(oneOf ?? anyOf) : undefined
}

export const isNullType = (json: unknown) => isStruct(json) && json['type'] === 'null'

/** The declared type, or the one that the other keywords imply. */
export function typeOf(json: Keywords): unknown {
  if (json['type'] !== undefined) return json['type']
  if (json['properties'] !== undefined) return 'object'
  if (json['items'] !== undefined) return 'array'
  const values = 'const' in json ? [json['const']] : listOf(json['enum'])
  const types = new Set(values.flatMap((value) => (value === null ? [] : typeof value)))
  return types.size === 1 && !types.has('object') ? [...types][0] : undefined
}
