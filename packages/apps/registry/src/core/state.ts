import type { CompatibilityLevel } from '@naru/schemas'
import {
  type Change,
  type Config,
  type ConfluentOnlyChange,
  fingerprintOf,
  type Mode,
  type SchemaContent,
  type SchemaVersion,
  type Scope,
  type SubjectVersion,
  versionKey,
} from './model.ts'

export interface StateOptions {
  /** Applies until a global level is configured. */
  readonly defaultLevel: CompatibilityLevel
  readonly maxBytes: number
}

/** A rough cost of the objects and index entries of one record or reference. */
const entryBytes = 1024

/** The contents of the topic, indexed. Lookups include soft-deleted versions. */
export class RegistryState {
  readonly options: StateOptions
  readonly #versions = new Map<string, SchemaVersion>()
  readonly #bySubject = new VersionIndex<string>()
  readonly #byId = new VersionIndex<number>()
  readonly #byFingerprint = new VersionIndex<string>()
  readonly #byReference = new VersionIndex<string>()
  readonly #configs = new Map<Scope, Config>()
  readonly #modes = new Map<Scope, Mode>()
  /** The fingerprints of permanently deleted schemas. */
  readonly #retiredIds = new Map<number, string>()
  /** Other registries have assigned ids twice. Such an id keeps the schema that it had first. */
  readonly #owners = new Map<number, SchemaVersion>()
  #maxId = 0
  #versionBytes = 0

  constructor(options: StateOptions) {
    this.options = options
  }

  /** The highest id that was ever assigned. */
  get maxId(): number {
    return this.#maxId
  }

  /** Estimated memory use. */
  get bytes(): number {
    const entries = this.#configs.size + this.#modes.size + this.#retiredIds.size
    return this.#versionBytes + entries * entryBytes
  }

  get configs(): ReadonlyMap<Scope, Config> {
    return this.#configs
  }

  get modes(): ReadonlyMap<Scope, Mode> {
    return this.#modes
  }

  subjects(): string[] {
    return [...this.#bySubject.keys()].sort()
  }

  /** Returns the versions of a scope in ascending order. */
  versions(scope: Scope): readonly SchemaVersion[] {
    if (scope !== null) return this.#bySubject.get(scope)
    return this.subjects().flatMap((subject) => this.versions(subject))
  }

  version(target: SubjectVersion): SchemaVersion | undefined {
    return this.#versions.get(versionKey(target))
  }

  withId(id: number): readonly SchemaVersion[] {
    return this.#byId.get(id)
  }

  withContent(content: SchemaContent): readonly SchemaVersion[] {
    return this.#byFingerprint.get(fingerprintOf(content)).filter((entry) => this.ownsId(entry))
  }

  /** The schema that is served for an id. */
  schemaOf(id: number): SchemaVersion | undefined {
    return this.#owners.get(id)
  }

  /** False if the id of this version stands for another schema, so that it must not be used. */
  ownsId({ id, schema }: SchemaVersion): boolean {
    return this.schemaOf(id)?.schema === schema
  }

  referrers(target: SubjectVersion): readonly SchemaVersion[] {
    return this.#byReference.get(versionKey(target))
  }

  /** The fingerprint of the schema that has, or once had, this id. */
  ownerOf(id: number): string | undefined {
    const current = this.schemaOf(id)
    return current === undefined ? this.#retiredIds.get(id) : fingerprintOf(current)
  }

  reserveId(id: number): void {
    this.#maxId = Math.max(this.#maxId, id)
  }

  apply(change: Change | ConfluentOnlyChange): void {
    switch (change.type) {
      case 'SCHEMA':
        this.#replace(change, change.value)
        break
      case 'CONFIG':
        setOrDelete(this.#configs, change.subject, change.value)
        break
      case 'MODE':
        setOrDelete(this.#modes, change.subject, change.value)
        break
      case 'RETIRED_ID':
        this.#retiredIds.set(change.id, change.fingerprint)
        this.reserveId(change.id)
        break
      case 'DELETE_SUBJECT':
        for (const entry of [...this.versions(change.subject)]) {
          if (entry.version <= change.version) this.#replace(entry, { ...entry, deleted: true })
        }
        break
      case 'CLEAR_SUBJECT':
        for (const entry of [...this.versions(change.subject)]) {
          if (entry.deleted) this.#replace(entry, null)
        }
    }
  }

  #replace(target: SubjectVersion, entry: SchemaVersion | null): void {
    const previous = this.version(target)
    if (previous !== undefined) this.#index('remove', previous)
    if (entry !== null) this.#index('add', entry)
    setOrDelete(this.#versions, versionKey(target), entry)
    this.reserveId(entry?.id ?? 0)
    if (entry !== null && !this.#owners.has(entry.id)) this.#owners.set(entry.id, entry)
    if (previous !== undefined && previous === this.schemaOf(previous.id)) {
      const uses = this.withId(previous.id)
      const successor = uses.find((use) => this.ownsId(use)) ?? uses[0]
      setOrDelete(this.#owners, previous.id, successor ?? null)
    }
  }

  #index(operation: 'add' | 'remove', entry: SchemaVersion): void {
    const { subject, id, schema, references } = entry
    this.#bySubject[operation](subject, entry)
    this.#byId[operation](id, entry)
    this.#byFingerprint[operation](fingerprintOf(entry), entry)
    for (const reference of references) this.#byReference[operation](versionKey(reference), entry)
    // The text is held a second time in the cached response for its id.
    const bytes = 2 * schema.length + (2 + references.length) * entryBytes
    this.#versionBytes += operation === 'add' ? bytes : -bytes
  }
}

/** A multimap whose values are ordered by version number. */
class VersionIndex<Key> {
  readonly #entries = new Map<Key, SchemaVersion[]>()

  keys(): Iterable<Key> {
    return this.#entries.keys()
  }

  get(key: Key): SchemaVersion[] {
    return this.#entries.get(key) ?? []
  }

  add(key: Key, entry: SchemaVersion): void {
    const entries = this.get(key)
    entries.splice(entries.findLastIndex(({ version }) => version <= entry.version) + 1, 0, entry)
    this.#entries.set(key, entries)
  }

  remove(key: Key, entry: SchemaVersion): void {
    const entries = this.get(key)
    entries.splice(entries.indexOf(entry), 1)
    if (entries.length === 0) this.#entries.delete(key)
  }
}

function setOrDelete<K, V>(map: Map<K, V>, key: K, value: V | null): void {
  if (value === null) map.delete(key)
  else map.set(key, value)
}
