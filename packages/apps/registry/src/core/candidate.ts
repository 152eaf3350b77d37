import type { SchemaSource, SchemaType } from '@naru/schemas'
import { type Contract, propertyOf, reservedFields } from './contract.ts'
import { errors } from './errors.ts'
import type { Reference, SchemaContent, SchemaVersion } from './model.ts'
import { findVersion, latestVersion, type Visibility, visible } from './queries.ts'
import {
  ReferenceResolver,
  referenceKey,
  rejectAliases,
  requireReferenced,
  targetOf,
} from './references.ts'
import { type Analyze, digestOf, type Forms } from './schema-tasks.ts'
import { effectiveConfig, effectiveMode } from './settings.ts'
import type { RegistryState } from './state.ts'

export interface SchemaRequest extends Contract {
  readonly subject: string
  /** If undefined, the text, type and references are those of the latest version. */
  readonly schema: string | undefined
  readonly schemaType: SchemaType
  readonly references: readonly Reference[]
  readonly normalize?: boolean | undefined
  readonly id?: number | undefined
  /** `latestVersion` asks for a new version unless the latest one has this schema. */
  readonly version?: number | undefined
}

/** With the rest of its record, a schema fits into Kafka's default `max.message.bytes`. */
const maxSchemaBytes = 1_000_000
/** How much schema text one request parses to find a version in another spelling. */
const maxSearchBytes = 1 << 20

/** Each stored version is parsed for comparison at most once. */
const storedForms = new WeakMap<SchemaVersion, Forms>()

/**
 * A schema that a client has submitted for a subject. The methods find it among the subject's
 * versions, validate it and check its compatibility, and parse it only if they must. Its contract
 * is passed separately. An instance is valid until the state changes.
 */
export class Candidate {
  readonly #state: RegistryState
  readonly #subject: string
  readonly #submitted: SchemaContent
  readonly #analyze: Analyze
  readonly #isImport: boolean
  readonly #isNormalized: boolean
  /** Whether the subject has this very text, which is then exempt from the rules for new ones. */
  readonly #isStored: boolean
  #content: SchemaContent | undefined
  #equivalents: SchemaVersion[] | undefined

  /** Throws if the schema is missing or too large, or a reference does not exist. */
  constructor(state: RegistryState, analyze: Analyze, request: SchemaRequest) {
    const { subject } = request
    this.#state = state
    this.#subject = subject
    this.#analyze = analyze
    this.#isImport = effectiveMode(state, subject) === 'IMPORT'
    const isInherited = request.schema === undefined && !this.#isImport
    const latest = findVersion(state, { subject, version: latestVersion })
    const { schemaType, schema, references } = isInherited ? (latest ?? request) : request
    if (schema === undefined) throw errors.invalidSchema('schema must not be empty')
    const pinned = references.map((reference) => {
      const target = targetOf(reference, subject)
      const found = findVersion(state, target, { deleted: target.version !== latestVersion })
      return { ...reference, version: requireReferenced(reference, found).version }
    })
    this.#submitted = checkSize({ schemaType, references: pinned, schema })
    this.#isStored = visible(state.versions(subject)).some((entry) => this.#hasText(entry))
    this.#isNormalized =
      request.normalize === true ||
      (!this.#isImport && effectiveConfig(state, subject).normalize === true)
    if (isInherited) this.#content = this.#submitted
  }

  /** The form to store, without a contract. Throws if the text cannot be parsed. */
  get content(): SchemaContent {
    const { schemaType, references } = this.#submitted
    this.#content ??= {
      schemaType,
      references: this.#isNormalized ? sorted(references) : references,
      schema: this.#analyze('print', { source: this.#source(), normalize: this.#isNormalized }),
    }
    return this.#content
  }

  /** Applies the rules for new schemas. */
  validate(): void {
    if (this.#isStored) return
    rejectAliases(this.#state, this.#submitted.references, this.#subject)
    const { validateNewSchemas = true } = effectiveConfig(this.#state, this.#subject)
    const validate = validateNewSchemas && !this.#isImport
    this.#analyze('validate', { source: { ...this.#source(), validate } })
    if (this.#isImport) return
    for (const reference of this.#submitted.references) {
      requireReferenced(reference, findVersion(this.#state, targetOf(reference, this.#subject)))
    }
  }

  /**
   * The newest version of the subject that has this schema and satisfies `accepts`. A version with
   * the very same text is found without parsing, even if it is invalid.
   */
  find(
    accepts: (entry: SchemaVersion) => boolean,
    visibility?: Visibility,
  ): SchemaVersion | undefined {
    const state = this.#state
    const eligible = visible(state.versions(this.#subject), visibility).filter(
      (entry) => state.ownsId(entry) && accepts(entry),
    )
    if (eligible.length === 0) return undefined
    const exact =
      eligible.findLast((entry) => this.#hasText(entry)) ??
      eligible.findLast((entry) => this.#hasText(entry, this.content))
    if (exact !== undefined) return exact
    this.#equivalents ??= this.#findEquivalents()
    const candidates = new Set(eligible)
    return this.#equivalents.find((entry) => candidates.has(entry))
  }

  /** Describes each violation of the subject's config. `priorVersions` is oldest first. */
  incompatibilities(
    contract: Contract,
    priorVersions = visible(this.#state.versions(this.#subject)),
  ): string[] {
    const config = effectiveConfig(this.#state, this.#subject)
    const { compatibilityLevel: level, compatibilityPolicy: policy, compatibilityGroup } = config
    const problems = config.validateFields ? this.#reservations(contract, priorVersions.at(-1)) : []
    const groupOf = (of: Contract) => compatibilityGroup && propertyOf(of, compatibilityGroup)
    const versions = priorVersions
      .filter((entry) => groupOf(entry) === groupOf(contract))
      .slice(level.endsWith('_TRANSITIVE') ? 0 : -1)
      .filter((entry) => !this.#hasText(entry))
    if (level === 'NONE' || versions.length === 0) return problems
    const resolver = new ReferenceResolver(this.#state)
    const conflicts = this.#analyze('check', {
      config: { level, policy },
      source: this.#source(),
      priorVersions: versions.map((entry) => ({
        ...resolver.storedSource(entry),
        version: entry.version,
      })),
    }).map(
      ({ kind, path, reason, fix, previousIndex }) =>
        `${kind} at ${path} (${level}, against version ${versions[previousIndex]?.version}). ${reason}. Fix: ${fix}.`,
    )
    return [...problems, ...conflicts]
  }

  #reservations(contract: Contract, previous: Contract = {}): string[] {
    const reserved = new Set(reservedFields(contract))
    const released = reservedFields(previous).filter((name) => !reserved.has(name))
    const fields = reserved.size > 0 ? this.#analyze('fields', { source: this.#source() }) : []
    return [
      ...released.map((name) => `The reserved field ${name} was removed from confluent:reserved.`),
      ...fields
        .filter((name) => reserved.has(name))
        .map((name) => `The field ${name} is reserved.`),
    ]
  }

  #source(): SchemaSource {
    const source = new ReferenceResolver(this.#state).sourceOf(this.#submitted, this.#subject)
    return { ...source, isStored: this.#isStored }
  }

  #hasText(entry: SchemaVersion, content = this.#submitted): boolean {
    return (
      entry.schema === content.schema &&
      entry.schemaType === content.schemaType &&
      this.#keyOf(entry.references) === this.#keyOf(content.references)
    )
  }

  #keyOf(references: readonly Reference[]): string {
    return referenceKey(references, this.#subject)
  }

  /**
   * The versions, newest first, that parse to this schema. Another registry may have spelled them
   * differently, and a client may have inlined their references, as Java's Avro classes do.
   */
  #findEquivalents(): SchemaVersion[] {
    const { schemaType, references, schema } = this.content
    const keyOf = (of: readonly Reference[]) => this.#keyOf(this.#isNormalized ? sorted(of) : of)
    const key = keyOf(references)
    const similar = this.#state
      .versions(this.#subject)
      .filter((entry) => entry.schemaType === schemaType)
      .filter((entry) => references.length === 0 || keyOf(entry.references) === key)
      .reverse()
    this.#parse(similar.filter((entry) => !storedForms.has(entry)))
    const digest = digestOf(schema)
    const form = this.#isNormalized ? 'normalized' : 'canonical'
    return similar.filter((entry) => storedForms.get(entry)?.[form].includes(digest))
  }

  #parse(entries: readonly SchemaVersion[]): void {
    const resolver = new ReferenceResolver(this.#state)
    const batch = entries.flatMap((entry) =>
      resolver.resolvedBytes < maxSearchBytes && resolver.isResolvable(entry)
        ? { entry, source: resolver.storedSource(entry) }
        : [],
    )
    if (batch.length === 0) return
    const forms = this.#analyze('forms', { priorVersions: batch.map(({ source }) => source) })
    for (const [index, { entry }] of batch.entries()) storedForms.set(entry, forms[index] as Forms)
  }
}

function sorted(references: readonly Reference[]): Reference[] {
  return references.toSorted((a, b) => Number(a.name > b.name) - Number(a.name < b.name))
}

export function checkSize(content: SchemaContent): SchemaContent {
  const bytes = Buffer.byteLength(JSON.stringify(content))
  if (bytes <= maxSchemaBytes) return content
  throw errors.tooLarge(`Schema must be at most ${maxSchemaBytes} bytes as JSON, got ${bytes}`)
}
