/**
 * Checks the validity and compatibility of planned schemas locally, with the library that the
 * registry uses. Asking the registry is not enough: it knows only the versions and references that
 * it already has, and a plan may add several that build on each other.
 */
import {
  checkCompatibility,
  InvalidSchemaError,
  type ParsedSchema,
  parseSchema,
  type ResolvedReference,
} from '@naru/schemas'
import type { RegistryConfig } from '@naru/serdes'
import { contextOf } from '@naru/serdes/internal'
import { entriesOf, type Registration, type SchemaVersion, type State } from '../state.ts'
import { targetOf } from './registrations.ts'

export class SubjectVersions {
  readonly #declared: State
  readonly #observed: State
  /** By subject, the stored versions and then those that have been added. */
  readonly #versions: Map<string, SchemaVersion[]>
  readonly #references = new Map<SchemaVersion, ResolvedReference[]>()
  readonly #parsed = new Map<SchemaVersion, ParsedSchema>()

  constructor(declared: State, observed: State) {
    this.#declared = declared
    this.#observed = observed
    const subjects = entriesOf(observed.schemas)
    this.#versions = new Map(subjects.map(([name, { versions }]) => [name, [...versions]]))
  }

  /** Appends a version, and returns why the registry would reject it. */
  add({ subject, version, schema }: Registration, { skipsCheck = false } = {}): string[] {
    const entry = { ...schema, references: schema.references ?? [], version }
    const earlier = this.#versions.get(subject) ?? []
    this.#versions.set(subject, [...earlier, entry])
    try {
      const config = this.#configOf(subject)
      const parsed = this.#parse(subject, entry, config.validateNewSchemas ?? true)
      const form = config.normalize ? 'normalized' : 'canonical'
      const partsOf = (it: SchemaVersion) =>
        JSON.stringify([it.references, it.metadata ?? {}, it.ruleSet ?? {}])
      const twin = earlier.find(
        (other) =>
          partsOf(other) === partsOf(entry) &&
          this.#tryParse(subject, other)?.[form] === parsed[form],
      )
      if (twin !== undefined) return [`The schema repeats version ${twin.version} of ${subject}`]
      return skipsCheck ? [] : this.#conflicts(subject, entry, earlier)
    } catch (error) {
      if (!(error instanceof InvalidSchemaError)) throw error
      return [`Invalid schema for ${subject}: ${error.message}`]
    }
  }

  /** Whether a stored version would be accepted today. The level may have been lower before. */
  isCompatible(subject: string, index: number): boolean {
    const versions = this.#versions.get(subject) ?? []
    const entry = versions[index] as SchemaVersion
    try {
      return this.#conflicts(subject, entry, versions.slice(0, index)).length === 0
    } catch (error) {
      if (!(error instanceof InvalidSchemaError)) throw error
      return false
    }
  }

  /** The settings in force after the plan. */
  #configOf(subject: string): RegistryConfig {
    const of = (name: string) =>
      (this.#declared.schemas?.get(name) ?? this.#observed.schemas?.get(name))?.config
    const context = contextOf(subject)
    const layers =
      context === undefined
        ? [this.#observed.registry, this.#declared.registry]
        : [of(':.__GLOBAL:'), of(`:${context}:`)]
    const entries = [...layers, of(subject)].flatMap((layer) => Object.entries(layer ?? {}))
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined))
  }

  #conflicts(subject: string, entry: SchemaVersion, earlier: readonly SchemaVersion[]): string[] {
    const config = this.#configOf(subject)
    const { compatibility: level = 'BACKWARD', compatibilityGroup: group } = config
    const groupOf = ({ metadata }: SchemaVersion) => group && metadata?.properties?.[group]
    const others = earlier
      .filter((other) => groupOf(other) === groupOf(entry))
      .slice(level.endsWith('_TRANSITIVE') ? 0 : -1)
    if (level === 'NONE' || others.length === 0) return []
    return checkCompatibility(
      { level, policy: config.compatibilityPolicy },
      this.#parse(subject, entry),
      others.map((other) => this.#parse(subject, other)),
    ).map(
      ({ path, reason, fix, previousIndex }) =>
        `Incompatible with version ${others[previousIndex]?.version} of ${subject} (${level}) at ${path}. ${reason}. Fix: ${fix}`,
    )
  }

  #parse(subject: string, entry: SchemaVersion, validate?: boolean): ParsedSchema {
    const { schemaType, schema } = entry
    const references = this.#resolve(subject, entry)
    const strictness = { validate: validate ?? false, isStored: validate === undefined }
    const parsed =
      this.#parsed.get(entry) ?? parseSchema({ schemaType, schema, references, ...strictness })
    this.#parsed.set(entry, parsed)
    return parsed
  }

  #tryParse(subject: string, entry: SchemaVersion): ParsedSchema | undefined {
    try {
      return this.#parse(subject, entry)
    } catch (error) {
      if (!(error instanceof InvalidSchemaError)) throw error
      return undefined
    }
  }

  #resolve(subject: string, entry: SchemaVersion): ResolvedReference[] {
    const known = this.#references.get(entry)
    if (known !== undefined) return known
    // Ends a cycle, which an import can create.
    this.#references.set(entry, [])
    const resolved = entry.references.flatMap((reference) => {
      const name = targetOf(reference, subject)
      const target = this.#versions.get(name)?.find(({ version }) => version === reference.version)
      if (target === undefined) return []
      return {
        name: reference.name,
        schema: target.schema,
        references: this.#resolve(name, target),
      }
    })
    this.#references.set(entry, resolved)
    return resolved
  }
}
