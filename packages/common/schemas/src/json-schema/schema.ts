import { parseJson, printJson, stringAt } from '../json.ts'
import type { Budget } from '../limits.ts'
import type { References } from '../references.ts'
import type { SchemaSource, SchemaText } from '../types.ts'
import { Loader } from './loader.ts'
import type { SchemaNode } from './model.ts'

export interface JsonSchema extends SchemaText {
  readonly schemaType: 'JSON'
  readonly root: SchemaNode
}

export function parseJsonSchema(
  source: SchemaSource,
  references: References,
  budget: Budget,
): JsonSchema {
  const json = parseJson(source.schema, budget)
  return {
    schemaType: 'JSON',
    root: new Loader(budget).load(json, references),
    name: stringAt(json, 'title'),
    canonical: printJson(json),
    normalized: printJson(json, { sortKeys: true }),
  }
}
