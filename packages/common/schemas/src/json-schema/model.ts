/**
 * A schema is split into nodes that each constrain one thing. A list of types becomes an `anyOf`,
 * and unrelated keywords in one object become an `allOf`. Confluent's rules apply to this shape.
 */
import type { JsonNumber, JsonObject } from '../json.ts'

export const combinators = ['allOf', 'anyOf', 'oneOf'] as const

export const boundKeywords = {
  string: ['maxLength', 'minLength'],
  number: ['maximum', 'minimum', 'exclusiveMaximum', 'exclusiveMinimum'],
  object: ['maxProperties', 'minProperties'],
  array: ['maxItems', 'minItems', 'maxContains', 'minContains'],
} as const

interface Bounded {
  readonly bounds: ReadonlyMap<string, JsonNumber>
}

/** What an object or array allows beyond its declared members. Undefined allows anything. */
interface Container extends Bounded {
  readonly additional: SchemaNode | undefined
  readonly unevaluated: SchemaNode | undefined
}

export interface ObjectNode extends Container {
  readonly kind: 'object'
  readonly properties: ReadonlyMap<string, SchemaNode>
  readonly patternProperties: ReadonlyMap<string, SchemaNode>
  readonly required: ReadonlySet<string>
  readonly dependentRequired: ReadonlyMap<string, ReadonlySet<string>>
  readonly dependentSchemas: ReadonlyMap<string, SchemaNode>
}

export interface ArrayNode extends Container {
  readonly kind: 'array'
  readonly items: SchemaNode | undefined
  readonly tuple: readonly SchemaNode[]
  readonly isUnique: boolean
}

export interface StringNode extends Bounded {
  readonly kind: 'string'
  readonly pattern: string | undefined
}

export interface NumberNode extends Bounded {
  readonly kind: 'number'
  readonly isInteger: boolean
  readonly multipleOf: JsonNumber | undefined
}

export interface CombinedNode {
  readonly kind: 'combined'
  readonly combinator: (typeof combinators)[number]
  readonly members: readonly SchemaNode[]
  /** Whether this joins the keywords of one schema object. */
  readonly isImplicit?: boolean
}

export interface RefNode {
  readonly kind: 'ref'
  target?: SchemaNode
}

export type SchemaNode = { source?: JsonObject } & (
  | ObjectNode
  | ArrayNode
  | StringNode
  | NumberNode
  | CombinedNode
  | RefNode
  | { readonly kind: 'enum' | 'const'; readonly values: ReadonlySet<string> }
  | { readonly kind: 'not'; readonly negated: SchemaNode }
  | { readonly kind: 'any' | 'false' | 'null' | 'boolean' | 'conditional' | 'meta-schema' }
)

/** The loader collapses chains of references, so one step is enough. */
export function dereference(node: SchemaNode): SchemaNode {
  return (node.kind === 'ref' && node.target) || node
}
