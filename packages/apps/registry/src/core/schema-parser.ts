import {
  InvalidSchemaError,
  type ParsedSchema,
  parseSchema,
  type ResolvedReference,
} from '@naru/schemas'
import { errors } from './errors.ts'
import type { Reference, SchemaContent, SchemaVersion } from './model.ts'
import type { RegistryState } from './state.ts'

/** Bounds the work of one request, which may parse a long history with many references. */
const maxParsedBytes = 16 << 20
const overheadBytes = 64

/** Parses schemas with their transitive references, for one request. */
export class SchemaParser {
  readonly #state: RegistryState
  #parsedBytes = 0

  constructor(state: RegistryState) {
    this.#state = state
  }

  get parsedBytes(): number {
    return this.#parsedBytes
  }

  parse(content: SchemaContent, { validate = false } = {}): ParsedSchema {
    const { schemaType, schema } = content
    const references = this.#resolve(content)
    return rejectingInvalid(() => parseSchema({ schemaType, schema, references, validate }))
  }

  /** Visits each version once, without recursion. The parser rejects cycles and long chains. */
  #resolve(root: SchemaContent): ResolvedReference[] {
    const resolved: ResolvedReference[] = []
    const graph = new Map([[root, resolved]])
    for (const [{ schema, references }, children] of graph) {
      this.#parsedBytes += schema.length + (1 + references.length) * overheadBytes
      if (this.#parsedBytes > maxParsedBytes) {
        throw errors.tooLarge(`The versions and references to check exceed ${maxParsedBytes} bytes`)
      }
      for (const reference of references) {
        const target = requireReferenced(reference, this.#state.version(reference))
        if (!graph.has(target)) graph.set(target, [])
        children.push({
          name: reference.name,
          schema: target.schema,
          references: graph.get(target),
        })
      }
    }
    return resolved
  }
}

export function requireReferenced(
  { name, subject, version }: Reference,
  target: SchemaVersion | undefined,
): SchemaVersion {
  if (target !== undefined) return target
  throw errors.invalidSchema(
    `Reference ${name} names version ${version} of subject ${subject}, which does not exist`,
  )
}

export function rejectingInvalid<T>(operation: () => T): T {
  try {
    return operation()
  } catch (error) {
    throw error instanceof InvalidSchemaError ? errors.invalidSchema(error.message) : error
  }
}
