import type { ResolvedReference, SchemaSource } from '@naru/schemas'
import { errors } from './errors.ts'
import type { Reference, SchemaContent, SchemaVersion } from './model.ts'
import type { RegistryState } from './state.ts'

/** Bounds the work of one request, which may parse a long history with many references. */
const maxResolvedBytes = 16 << 20
const overheadBytes = 64

/** Collects the transitive references of the schemas for one task. */
export class ReferenceResolver {
  readonly #state: RegistryState
  #resolvedBytes = 0

  constructor(state: RegistryState) {
    this.#state = state
  }

  get resolvedBytes(): number {
    return this.#resolvedBytes
  }

  sourceOf(content: SchemaContent): SchemaSource {
    const { schemaType, schema } = content
    return { schemaType, schema, references: this.#resolve(content), validate: false }
  }

  /** Visits each version once, without recursion. The parser rejects cycles and long chains. */
  #resolve(root: SchemaContent): ResolvedReference[] {
    const resolved: ResolvedReference[] = []
    const graph = new Map([[root, resolved]])
    for (const [{ schema, references }, children] of graph) {
      this.#resolvedBytes += schema.length + (1 + references.length) * overheadBytes
      if (this.#resolvedBytes > maxResolvedBytes) {
        throw errors.tooLarge(
          `The versions and references to check exceed ${maxResolvedBytes} bytes`,
        )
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
