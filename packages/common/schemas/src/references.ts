import { type Budget, checkNameLength, checkSize, invalid, limits } from './limits.ts'
import { InvalidSchemaError, type ResolvedReference, type SchemaSource } from './types.ts'

/** Schema texts by reference name, dependencies first. */
export type References = ReadonlyMap<string, string>

/** If several references have the same name, the first one wins, as in Confluent's registry. */
export function flattenReferences(source: SchemaSource, budget: Budget): References {
  const texts = new Map<string, string>()
  const visited = new Set<string>()
  let bytes = checkSize('Schema', source.schema)
  function visit({ name, schema, references }: ResolvedReference): void {
    if (texts.has(budget.text(checkNameLength(name)))) return
    if (visited.has(name)) invalid(`Reference ${name} is cyclic`)
    if (visited.add(name).size > limits.maxReferences) {
      invalid(`Schema must have at most ${limits.maxReferences} transitive references`)
    }
    bytes += checkSize(`Reference ${name}`, schema)
    if (bytes > limits.maxBytesWithReferences) {
      invalid(`Schema and its references must be at most ${limits.maxBytesWithReferences} bytes`)
    }
    budget.nested(() => references?.forEach(visit))
    texts.set(name, schema)
  }
  source.references?.forEach(visit)
  return texts
}

/** Attributes parse errors to a reference. */
export function inReference<T>(name: string, parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    if (error instanceof InvalidSchemaError) invalid(`${error.message} (in reference ${name})`)
    throw error
  }
}
