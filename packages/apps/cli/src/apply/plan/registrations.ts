/**
 * Finds the version number that each schema of a resource file has in the registry, or predicts the
 * one that it will get. Nothing is registered here. A schema's references contain version numbers,
 * so the entries that it refers to are resolved first, depth first.
 */
import { isDeepStrictEqual } from 'node:util'
import type { Schema, SchemaReference } from '@naru/serdes'
import { qualifySubject } from '@naru/serdes/internal'
import type { Problem, Reference, Registration, SchemaVersion, Subject } from '../state.ts'

export interface RegistryView {
  readonly subjects: ReadonlyMap<string, Subject>
  /** By subject, the highest version number, which may belong to a soft-deleted version. */
  readonly lastVersions: ReadonlyMap<string, number>
  /** The version that the registry considers equal to a schema. */
  lookup(subject: string, schema: Schema): Promise<number | undefined>
}

/** The full name of the subject that a reference names. The default context has no prefix. */
export function targetOf({ subject }: Pick<Reference, 'subject'>, parent: string): string {
  return qualifySubject(subject, parent).replace(/^:\.:/, '')
}

export async function findRegistrations(
  declared: ReadonlyMap<string, Subject>,
  registry: RegistryView,
): Promise<{ registrations: Registration[]; problems: Problem[] }> {
  const search = new Search(declared, registry)
  for (const subject of declared.keys()) await search.resolve(subject, () => false)
  return search
}

class Search {
  readonly registrations: Registration[] = []
  readonly problems: Problem[] = []
  readonly #declared: ReadonlyMap<string, Subject>
  readonly #registry: RegistryView
  readonly #resolved = new Map<string, Registration[]>()
  /** The subjects on the current path of the search. Reaching one again may mean a cycle. */
  readonly #waiting = new Set<string>()

  constructor(declared: ReadonlyMap<string, Subject>, registry: RegistryView) {
    this.#declared = declared
    this.#registry = registry
  }

  /** Resolves the entries of a subject in order, up to the one that is wanted. */
  async resolve(subject: string, isWanted: (registration: Registration) => boolean) {
    const entries = this.#declared.get(subject)?.versions ?? []
    const resolved = this.#resolved.get(subject) ?? []
    this.#resolved.set(subject, resolved)
    let found = resolved.find(isWanted)
    while (!found && resolved.length < entries.length && !this.#waiting.has(subject)) {
      this.#waiting.add(subject)
      const next = await this.#register(
        subject,
        entries[resolved.length] as SchemaVersion,
        resolved,
      )
      this.#waiting.delete(subject)
      resolved.push(next)
      this.registrations.push(next)
      if (isWanted(next)) found = next
    }
    return found
  }

  async #register(subject: string, entry: SchemaVersion, earlier: readonly Registration[]) {
    const index = earlier.length
    const references: SchemaReference[] = []
    let hasNewReference = false
    for (const [position, reference] of entry.references.entries()) {
      const target = await this.#findTarget(targetOf(reference, subject), reference.version)
      if (target === undefined) {
        this.problems.push({
          path: ['schemas', subject, 'versions', index, 'references', position],
          message: `${reference.subject} has no version ${reference.version ?? 'yet'}, or the references form a cycle`,
        })
      }
      references.push({ ...reference, version: target?.version ?? 0 })
      hasNewReference ||= target?.isNew ?? true
    }
    const { schemaType, metadata, ruleSet } = entry
    const schema = { schemaType, schema: entry.schema, references, metadata, ruleSet }
    const existing = hasNewReference ? undefined : await this.#find(subject, schema)
    const last = earlier.findLast(({ isNew }) => isNew)?.version
    const version = existing ?? (last ?? this.#registry.lastVersions.get(subject) ?? 0) + 1
    return { subject, index, version, isNew: existing === undefined, schema }
  }

  async #find(subject: string, schema: Schema): Promise<number | undefined> {
    const versions = this.#registry.subjects.get(subject)?.versions ?? []
    if (versions.length === 0) return undefined
    const same = versions.findLast(({ version: _, ...other }) => isDeepStrictEqual(other, schema))
    return same?.version ?? this.#registry.lookup(subject, schema)
  }

  async #findTarget(subject: string, version: number | undefined) {
    const entries = this.#declared.get(subject)?.versions ?? []
    const index =
      version === undefined ? entries.length - 1 : entries.findIndex((it) => it.version === version)
    if (index >= 0) return this.resolve(subject, (each) => each.index === index)
    const stored = this.#registry.subjects.get(subject)?.versions ?? []
    const found = stored.findLast((each) => each.version === (version ?? each.version))
    if (found !== undefined) return { version: found.version as number, isNew: false }
    return this.resolve(subject, (each) => each.version === version)
  }
}
