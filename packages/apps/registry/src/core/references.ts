import { createHash } from 'node:crypto'
import type { ResolvedReference, SchemaSource } from '@naru/schemas'
import { resolveSubject } from './contexts.ts'
import { errors } from './errors.ts'
import type { Reference, SchemaContent, SchemaVersion, SubjectVersion } from './model.ts'
import { resolveAlias } from './queries.ts'
import type { RegistryState } from './state.ts'

/** Bounds the work of one request, which may parse many versions with many references. */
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

  sourceOf(content: SchemaContent, subject: string): SchemaSource {
    const { schemaType, schema } = content
    const references = this.#resolve({ ...content, subject })
    return { schemaType, schema, references, validate: false }
  }

  storedSource(entry: SchemaVersion): SchemaSource {
    return { ...this.sourceOf(entry, entry.subject), isStored: true }
  }

  /** False if a direct or indirect reference is gone, which other registries allow. */
  isResolvable(root: SchemaVersion): boolean {
    const visited = new Set([root])
    for (const { subject, references } of visited) {
      for (const reference of references) {
        const target = this.#state.version(targetOf(reference, subject))
        if (target === undefined) return false
        visited.add(target)
      }
    }
    return true
  }

  /** Visits each version once, without recursion. The parser rejects cycles and long chains. */
  #resolve(root: SchemaContent & { readonly subject: string }): ResolvedReference[] {
    const resolved: ResolvedReference[] = []
    const graph = new Map([[root, resolved]])
    for (const [{ subject, schema, references }, children] of graph) {
      this.#resolvedBytes += schema.length + (1 + references.length) * overheadBytes
      if (this.#resolvedBytes > maxResolvedBytes) {
        throw errors.tooLarge(
          `The versions and references to check exceed ${maxResolvedBytes} bytes`,
        )
      }
      for (const reference of references) {
        const target = requireReferenced(
          reference,
          this.#state.version(targetOf(reference, subject)),
        )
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

/** Identifies the texts of a version's direct and indirect references, wherever they are stored. */
export function referencedDigest(state: RegistryState, root: SchemaVersion): string {
  const digest = createHash('sha256')
  const positions = new Map([[root, 0]])
  for (const { subject, schema, references } of positions.keys()) {
    const edges = references.map((reference) => {
      const target = state.version(targetOf(reference, subject))
      if (target !== undefined && !positions.has(target)) positions.set(target, positions.size)
      return [reference.name, target && positions.get(target)]
    })
    digest.update(JSON.stringify([schema, edges]))
  }
  return digest.digest('base64')
}

/** The version that a schema of the subject `parent` references. */
export function targetOf({ subject, version }: Reference, parent: string): SubjectVersion {
  return { subject: resolveSubject(subject, parent), version }
}

/** Equal for references to the same versions, whether or not they name their context. */
export function referenceKey(references: readonly Reference[], parent: string): string {
  return JSON.stringify(
    references.map((reference) => [reference.name, targetOf(reference, parent)]),
  )
}

/**
 * Rejects a reference to a subject that is an alias of another. Clients would follow the alias and
 * the registry would not, so they would use different schemas.
 */
export function rejectAliases(
  state: RegistryState,
  references: readonly Reference[],
  parent: string,
): void {
  for (const reference of references) {
    const { subject } = targetOf(reference, parent)
    const target = resolveAlias(state, subject)
    if (target === subject) continue
    throw errors.invalidSchema(
      `Reference ${reference.name} names subject ${subject}, which is an alias of ${target}`,
    )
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
