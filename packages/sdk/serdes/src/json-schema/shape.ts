import { getOwn, isStruct, type Struct } from '../values/primitives.ts'
import { type LogicalType, logicalTypeOf } from './logical-types.ts'

/** Where a schema has logical types. */
export interface Shape {
  logicalType?: LogicalType | undefined
  items?: Shape | undefined
  properties?: ReadonlyMap<string, Shape | undefined>
  additionalProperties?: Shape | undefined
}

/**
 * Follows properties, items, references and nullable unions. Under other keywords, the subschema
 * that applies depends on the data, so values there remain plain JSON.
 */
export function shapeOf(
  root: unknown,
  references: ReadonlyMap<string, unknown>,
): Shape | undefined {
  const shapes = new Map<Struct, Shape | undefined>()

  function visit(schema: unknown, document: unknown): Shape | undefined {
    if (!isStruct(schema)) return undefined
    if (shapes.has(schema)) return shapes.get(schema)
    const { $ref, oneOf, anyOf, items, prefixItems, properties, patternProperties } = schema
    if (properties === undefined && typeof $ref === 'string') return follow($ref, document)
    const branches = [oneOf ?? anyOf ?? []]
      .flat()
      .filter((branch) => Object(branch).type !== 'null')
    if (properties === undefined && branches.length === 1) return visit(branches[0], document)
    const shape: Shape = { logicalType: logicalTypeOf(schema) }
    shapes.set(schema, shape)
    shape.properties = new Map(
      Object.entries(properties ?? {}).map(([name, child]) => [name, visit(child, document)]),
    )
    if (prefixItems === undefined) shape.items = visit(items, document)
    if (patternProperties === undefined) {
      shape.additionalProperties = visit(schema['additionalProperties'], document)
    }
    return shape
  }

  function follow(ref: string, current: unknown): Shape | undefined {
    const [name = '', pointer = ''] = ref.split('#')
    const document = name === '' ? current : references.get(name)
    const [anchor, ...tokens] = decodeURIComponent(pointer).split('/')
    if (anchor !== '') return undefined
    const keys = tokens.map((token) => token.replaceAll('~1', '/').replaceAll('~0', '~'))
    return visit(
      keys.reduce((parent, key) => getOwn(Object(parent), key), document),
      document,
    )
  }

  return visit(root, root)
}
