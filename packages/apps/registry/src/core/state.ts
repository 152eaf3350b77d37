import { firstLeaderEpochOf, historyOf } from '@naru/model'
import type { CompatibilityLevel } from '@naru/schemas'
import { ContextIds } from './context-ids.ts'
import { contextOf, defaultContext, encloses, isContext, resolveSubject } from './contexts.ts'
import { guidOf } from './guid.ts'
import {
  type Change,
  type Config,
  type ConfluentOnlyChange,
  type Mode,
  type SchemaVersion,
  type Scope,
  type SubjectVersion,
  versionKey,
} from './model.ts'
import { setOrDelete, VersionIndex } from './version-index.ts'

export interface StateOptions {
  /** Applies until a level is configured. */
  readonly defaultLevel: CompatibilityLevel
  readonly maxBytes: number
}

export type ReadonlyIds = Readonly<Omit<ContextIds, 'reserve' | 'retire' | 'replace'>>

/** A rough cost of the objects and index entries of one record or reference. */
const entryBytes = 1024
const noIds: ReadonlyIds = new ContextIds()

/** The contents of the schemas topic, indexed. Lookups include soft-deleted versions. */
export class RegistryState {
  readonly options: StateOptions
  readonly #versions = new Map<string, SchemaVersion>()
  readonly #bySubject = new VersionIndex<string>()
  readonly #byGuid = new VersionIndex<string>()
  readonly #byReference = new VersionIndex<string>()
  readonly #ids = new Map<string, ContextIds>()
  readonly #configs = new Map<Scope, Config>()
  readonly #modes = new Map<Scope, Mode>()
  readonly #declaredContexts = new Set<string>()
  #bytes = 0
  #leaderEpoch = 0

  constructor(options: StateOptions) {
    this.options = options
  }

  /** Estimated memory use. */
  get bytes(): number {
    return this.#bytes + (this.#modes.size + this.#declaredContexts.size) * entryBytes
  }

  get configs(): ReadonlyMap<Scope, Config> {
    return this.#configs
  }

  get modes(): ReadonlyMap<Scope, Mode> {
    return this.#modes
  }

  /** The contexts that have a record of their own, which outlives their subjects. */
  get declaredContexts(): ReadonlySet<string> {
    return this.#declaredContexts
  }

  /** The contexts other than the default in which an id was ever assigned, sorted. */
  contextsWithIds(): string[] {
    return [...this.#ids.keys()].filter((context) => context !== defaultContext).sort()
  }

  /** The subjects of all contexts. */
  subjects(): string[] {
    return [...this.#bySubject.keys()].sort()
  }

  /** Returns the versions of a subject in ascending order. */
  versions(subject: string): readonly SchemaVersion[] {
    return this.#bySubject.get(subject)
  }

  versionsIn(scope: Scope): readonly SchemaVersion[] {
    if (scope !== null && !isContext(scope)) return [...this.versions(scope)]
    return this.subjects().flatMap((subject) =>
      encloses(scope, subject) ? this.versions(subject) : [],
    )
  }

  version(target: SubjectVersion): SchemaVersion | undefined {
    return this.#versions.get(versionKey(target))
  }

  /** The ids of the context that has this scope. */
  idsOf(scope: Scope): ReadonlyIds {
    return this.#ids.get(contextOf(scope)) ?? noIds
  }

  ownsId(entry: SchemaVersion): boolean {
    return this.idsOf(entry.subject).owns(entry)
  }

  withGuid(guid: string): readonly SchemaVersion[] {
    return this.#byGuid.get(guid).filter((entry) => this.ownsId(entry))
  }

  /** The versions, of any context, that reference `target`. */
  referrers(target: SubjectVersion): readonly SchemaVersion[] {
    return this.#byReference.get(versionKey(target))
  }

  /** Increases with each restore or quorum recovery of the cluster. */
  get history(): number {
    return historyOf(this.#leaderEpoch)
  }

  /**
   * The id for a new schema in the context that has this scope.
   *
   * A restore may have lost the newest schemas, while records and clients still have their ids.
   * Reusing such an id would decode those records with the wrong schema, so the first id after a
   * restore (in a new history) leaves a gap. The gap is the distance between the leader epochs of
   * the two histories. A later restore starts at a higher epoch, so a second restore from the same
   * backup also skips the ids that were assigned after the first.
   */
  nextId(scope: Scope): number {
    const { maxId, history } = this.idsOf(scope)
    if (history === this.history) return maxId + 1
    // A topic that was copied from another cluster may have a later history.
    return maxId + Math.abs(this.#leaderEpoch - firstLeaderEpochOf(history)) + 1
  }

  /** Takes a leader epoch that the topic has reached. */
  observeEpoch(leaderEpoch: number): void {
    this.#leaderEpoch = Math.max(this.#leaderEpoch, leaderEpoch)
  }

  reserveId(scope: Scope, id: number): void {
    this.#mutableIds(contextOf(scope)).reserve(id)
  }

  apply(change: Change | ConfluentOnlyChange): void {
    switch (change.type) {
      case 'SCHEMA':
        this.#replace(change, change.value)
        break
      case 'CONFIG':
        this.#bytes += configBytes(change.value) - configBytes(this.#configs.get(change.subject))
        setOrDelete(this.#configs, change.subject, change.value)
        break
      case 'MODE':
        setOrDelete(this.#modes, change.subject, change.value)
        break
      case 'CONTEXT':
        this.#declaredContexts[change.value ? 'add' : 'delete'](change.context)
        break
      case 'RETIRED_ID':
        if (this.#mutableIds(change.context).retire(change)) {
          this.#bytes += entryBytes
        }
        break
      case 'HISTORY':
        this.#mutableIds(change.context).history = change.value
        break
      case 'DELETE_SUBJECT':
        for (const entry of [...this.versions(change.subject)]) {
          if (entry.version <= change.version) this.#replace(entry, { ...entry, deleted: true })
        }
        break
      case 'CLEAR_SUBJECT': {
        const { subject } = change
        for (const entry of subject === null ? this.#versions.values() : this.versionsIn(subject)) {
          if (entry.deleted) this.#replace(entry, null)
        }
      }
    }
  }

  #mutableIds(context: string): ContextIds {
    const ids = this.#ids.get(context) ?? new ContextIds()
    this.#ids.set(context, ids)
    return ids
  }

  #replace(target: SubjectVersion, entry: SchemaVersion | null): void {
    const previous = this.version(target)
    if (previous !== undefined) this.#index('remove', previous)
    if (entry !== null) this.#index('add', entry)
    setOrDelete(this.#versions, versionKey(target), entry)
    this.#mutableIds(contextOf(target.subject)).replace(previous, entry)
  }

  #index(operation: 'add' | 'remove', entry: SchemaVersion): void {
    const { subject, schema, references, metadata, ruleSet } = entry
    this.#bySubject[operation](subject, entry)
    this.#byGuid[operation](guidOf(entry), entry)
    for (const { subject: target, version } of references) {
      const key = versionKey({ subject: resolveSubject(target, subject), version })
      this.#byReference[operation](key, entry)
    }
    // The text is held a second time in the cached response for its id.
    const bytes =
      2 * schema.length +
      objectBytes(metadata) +
      objectBytes(ruleSet) +
      (2 + references.length) * entryBytes
    this.#bytes += operation === 'add' ? bytes : -bytes
  }
}

function configBytes(config: Config | null | undefined): number {
  return config ? entryBytes + objectBytes(config) : 0
}

/** Small objects and strings take several times the length of their JSON. */
function objectBytes(value: object | undefined): number {
  return value === undefined ? 0 : 8 * JSON.stringify(value).length
}
