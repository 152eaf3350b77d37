import type { Json, JsonObject, Links } from '@naru/schemas/json-schema'
import { memoize } from '../memoize.ts'
import { itemSchemasOf } from './applicators.ts'
import { type LogicalType, logicalTypeOf } from './logical-types.ts'

/**
 * Tells which parts of a JSON value have a logical type, such as a date or a decimal, and so must
 * be converted. A shape mirrors the value: it leads to the shapes of its items and properties.
 */
export interface Shape {
  readonly logicalType: LogicalType | undefined
  item(index: number): Shape | undefined
  property(name: string): Shape | undefined
}

/** Another registry may have accepted references that form a cycle. */
const maxHops = 100

/**
 * Follows properties, items, references and nullable unions. Under other keywords, the subschema
 * that applies depends on the data, so values there remain plain JSON.
 */
export function shapeOf(root: Json, links: Links): Shape | undefined {
  const visit = (json: Json | undefined) => (json instanceof Map ? shapes(json) : undefined)
  const shapes = memoize((start: JsonObject): Shape | undefined => {
    let json: Json = start
    for (let hops = 0; json instanceof Map && hops < maxHops; hops++) {
      const next = delegateOf(json, links)
      if (next === undefined) return ownShape(json)
      json = next
    }
    return undefined
  })

  function ownShape(json: JsonObject): Shape {
    const [tuple, rest] = itemSchemasOf({ json, isModern: links.get(json)?.isModern ?? false })
    const properties = json.get('properties') as JsonObject | undefined
    const additional = json.has('patternProperties') ? undefined : json.get('additionalProperties')
    return {
      logicalType: logicalTypeOf(json),
      item: (index) => visit(tuple[index] ?? rest),
      property: (name) => visit(properties?.get(name) ?? additional),
    }
  }

  return visit(root)
}

/** The schema that stands in for a reference or a nullable union. */
function delegateOf(json: JsonObject, links: Links): Json | undefined {
  const { isModern, targets } = links.get(json) ?? {}
  const target = targets?.get('$ref')
  if (json.has('properties') && (isModern || target === undefined)) return undefined
  const branches = ((json.get('oneOf') ?? json.get('anyOf') ?? []) as Json[]).filter(
    (branch) => !(branch instanceof Map && branch.get('type') === 'null'),
  )
  return target ?? (branches.length === 1 ? branches[0] : undefined)
}
