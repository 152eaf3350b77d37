import { fingerprintOf, type RetiredId, type SchemaContent, type SchemaVersion } from './model.ts'
import { setOrDelete, VersionIndex } from './version-index.ts'

/**
 * The schema ids of one context, a namespace of subjects (contexts.ts). Lookups include
 * soft-deleted versions. Records carry only the id of their schema, so an id must never change its
 * meaning. After a permanent deletion it is *retired*: only a hash of the schema (its fingerprint)
 * remains, so that no other schema can be imported with that id.
 */
export class ContextIds {
  readonly #byId = new VersionIndex<number>()
  readonly #byFingerprint = new VersionIndex<string>()
  readonly #retired = new Map<number, RetiredId>()
  /**
   * The version that defines each id. A topic that another registry wrote may have one id for two
   * schemas, of which the first one counts.
   */
  readonly #owners = new Map<number, SchemaVersion>()
  #maxId = 0
  /** The cluster's history when an id was last assigned. See `RegistryState.nextId`. */
  history = 0

  /** The highest id that was ever assigned. */
  get maxId(): number {
    return this.#maxId
  }

  /** The schema that is served for an id. */
  schemaOf(id: number): SchemaVersion | undefined {
    return this.#owners.get(id)
  }

  uses(id: number): readonly SchemaVersion[] {
    return this.#byId.get(id)
  }

  /** False if the id of this version stands for another schema, so that it must not be used. */
  owns({ id, schema }: SchemaVersion): boolean {
    return this.schemaOf(id)?.schema === schema
  }

  /** The id that stands for this content. */
  find(content: SchemaContent): number | undefined {
    const fingerprint = fingerprintOf(content)
    return this.#byFingerprint.get(fingerprint).find(({ id }) => this.admits(id, content))?.id
  }

  /** False if a different schema has, or once had, this id. */
  admits(id: number, content: SchemaContent): boolean {
    const current = this.schemaOf(id)
    if (current !== undefined) return fingerprintOf(current) === fingerprintOf(content)
    const retired = this.#retired.get(id)
    if (retired === undefined || retired.fingerprint === fingerprintOf(content)) return true
    const bare = { ...content, metadata: undefined, ruleSet: undefined }
    return !retired.coversContract && retired.fingerprint === fingerprintOf(bare)
  }

  reserve(id: number): void {
    this.#maxId = Math.max(this.#maxId, id)
  }

  /** Returns false if the id was already retired. */
  retire(retired: RetiredId): boolean {
    const { id } = retired
    const isNew = !this.#retired.has(id)
    this.#retired.set(id, retired)
    this.reserve(id)
    return isNew
  }

  replace(previous: SchemaVersion | undefined, entry: SchemaVersion | null): void {
    if (previous !== undefined) this.#index('remove', previous)
    if (entry !== null) {
      this.#index('add', entry)
      this.reserve(entry.id)
      if (!this.#owners.has(entry.id)) this.#owners.set(entry.id, entry)
    }
    if (previous !== undefined && previous === this.schemaOf(previous.id)) {
      const uses = this.uses(previous.id)
      const fingerprint = fingerprintOf(previous)
      const successor =
        uses.find((use) => fingerprintOf(use) === fingerprint) ??
        uses.find((use) => this.owns(use)) ??
        uses[0]
      setOrDelete(this.#owners, previous.id, successor ?? null)
    }
  }

  #index(operation: 'add' | 'remove', entry: SchemaVersion): void {
    this.#byId[operation](entry.id, entry)
    this.#byFingerprint[operation](fingerprintOf(entry), entry)
  }
}
