import { isDeepStrictEqual } from 'node:util'
import type { SchemaSource } from '@naru/schemas'
import { errors } from './errors.ts'
import type { Reference, SchemaContent, SchemaVersion } from './model.ts'
import { findVersion, type Visibility, visible } from './queries.ts'
import { ReferenceResolver, requireReferenced } from './references.ts'
import type { Analyze } from './schema-tasks.ts'
import { effectiveConfig, effectiveMode } from './settings.ts'
import type { RegistryState } from './state.ts'

export interface SchemaRequest extends SchemaContent {
  readonly subject: string
  readonly normalize?: boolean | undefined
  readonly id?: number | undefined
  readonly version?: number | undefined
}

/** With the rest of its record, a schema fits into Kafka's default `max.message.bytes`. */
const maxSchemaBytes = 1_000_000
/** How much of a subject's history is parsed to find a version that was stored unnormalized. */
const maxSearchBytes = 1 << 20

/** A schema that a client submitted for a subject. Valid until the state changes. */
export class Candidate {
  /** The form to store. */
  readonly content: SchemaContent
  readonly #state: RegistryState
  readonly #subject: string
  readonly #submitted: SchemaContent
  readonly #source: SchemaSource
  readonly #analyze: Analyze
  readonly #isNormalized: boolean

  /** Throws if the schema is invalid or too large. */
  constructor(
    state: RegistryState,
    analyze: Analyze,
    request: SchemaRequest,
    options: Visibility & { readonly validate?: boolean } = {},
  ) {
    const { subject, schemaType, schema } = request
    const isImport = effectiveMode(state, subject) === 'IMPORT'
    const references = request.references.map((reference) => {
      const target = findVersion(state, reference, isImport ? { deleted: true } : options)
      const { subject, version } = requireReferenced(reference, target)
      return { name: reference.name, subject, version }
    })
    this.#state = state
    this.#subject = subject
    this.#submitted = checkSize({ schemaType, references, schema })
    this.#source = new ReferenceResolver(state).sourceOf(this.#submitted)
    this.#analyze = analyze
    this.#isNormalized =
      request.normalize === true ||
      (!isImport && effectiveConfig(state, subject).normalize === true)
    const source = { ...this.#source, validate: !isImport && options.validate === true }
    this.content = checkSize({
      schemaType,
      references: this.#isNormalized ? sorted(references) : references,
      schema: analyze('print', { source, normalize: this.#isNormalized }),
    })
  }

  /** The newest version of the subject that has this schema. */
  find(visibility?: Visibility): SchemaVersion | undefined {
    const state = this.#state
    // Another registry may have stored the text in a different canonical form.
    const matches = [...state.withContent(this.#submitted), ...state.withContent(this.content)]
    const exact = visible(matches, visibility).findLast(({ subject }) => subject === this.#subject)
    if (exact !== undefined || !this.#isNormalized) return exact
    const similar = visible(state.versions(this.#subject), visibility)
      .filter(
        (entry) =>
          entry.schemaType === this.content.schemaType &&
          state.ownsId(entry) &&
          isDeepStrictEqual(sorted(entry.references), this.content.references),
      )
      .reverse()
    const resolver = new ReferenceResolver(state)
    const history = similar.flatMap((entry) =>
      resolver.resolvedBytes < maxSearchBytes ? resolver.sourceOf(entry) : [],
    )
    return similar[this.#analyze('findNormalized', { history, text: this.content.schema })]
  }

  /** Describes each violation of the subject's compatibility level. `history` is oldest first. */
  incompatibilities(history = visible(this.#state.versions(this.#subject))): string[] {
    const { compatibilityLevel: level, compatibilityPolicy: policy } = effectiveConfig(
      this.#state,
      this.#subject,
    )
    if (level === 'NONE' || history.length === 0) return []
    const versions = level.endsWith('_TRANSITIVE') ? history : history.slice(-1)
    const resolver = new ReferenceResolver(this.#state)
    return this.#analyze('check', {
      config: { level, policy },
      source: this.#source,
      history: versions.map((entry) => ({ ...resolver.sourceOf(entry), version: entry.version })),
    }).map(
      ({ kind, path, reason, fix, previousIndex }) =>
        `${kind} at ${path} (${level}, against version ${versions[previousIndex]?.version}). ${reason}. Fix: ${fix}.`,
    )
  }
}

function sorted(references: readonly Reference[]): Reference[] {
  return references.toSorted((a, b) => Number(a.name > b.name) - Number(a.name < b.name))
}

function checkSize(content: SchemaContent): SchemaContent {
  const bytes = Buffer.byteLength(JSON.stringify(content))
  if (bytes <= maxSchemaBytes) return content
  throw errors.tooLarge(`Schema must be at most ${maxSchemaBytes} bytes as JSON, got ${bytes}`)
}
