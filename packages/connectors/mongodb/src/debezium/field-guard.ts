/** Makes `field.exclude.list` fail closed, by the rule of `HiddenFields`. */
import { ConnectError } from '@naru/connect-api'
import {
  type Bson,
  type BsonField,
  bsonDocument,
  bsonField,
  HiddenFields,
  isBson,
} from '@naru/data/internal'
import { type Namespace, nameOf } from '../capture/capture.ts'
import { documentFields, ExposureError, pathOfChange } from '../capture/exposure.ts'
import { type CdcConfig, scopeOf } from './config.ts'
import { type FieldRule, parseFieldRules } from './field-rules.ts'
import { CollectionFilter } from './filters.ts'

/** The decoded parts of an event. */
export interface Images {
  readonly before: Bson | undefined
  readonly after: Bson | undefined
  readonly updatedFields: Bson | undefined
}

export class FieldGuard {
  readonly #config: CdcConfig
  readonly #filter: CollectionFilter
  readonly #excludedIn: (ns: Namespace) => readonly FieldRule[]
  readonly #visibleIn: (ns: Namespace) => readonly FieldRule[]
  /**
   * The entries whose collection does not exist. It may be created later, but it may also be
   * misspelled or renamed, so until then no other collection may have their field.
   */
  readonly #strays = new Set<string>()

  constructor(config: CdcConfig) {
    this.#config = config
    this.#filter = new CollectionFilter(config)
    this.#excludedIn = parseFieldRules(config['field.exclude.list'], '')
    this.#visibleIn = parseFieldRules(config['naru.visible.fields'], '')
  }

  /** Throws if an entry can match no captured collection. `collections` are those that exist. */
  start(collections: readonly Namespace[] | undefined): void {
    const captured = collections?.filter((ns) => this.#filter.includes(ns)) ?? []
    const matched = new Set(captured.flatMap(this.#excludedIn).map(({ entry }) => entry))
    for (const entry of this.#config['field.exclude.list'].split(',').map((it) => it.trim())) {
      if (entry === '' || matched.has(entry)) continue
      if (!this.#canMatch(entry)) {
        throw new ConnectError(
          `field.exclude.list has ${entry}, whose collection is not captured`,
          {
            hint: 'Write DATABASE.COLLECTION.PATH, or remove the entry',
          },
        )
      }
      if (collections !== undefined) this.#strays.add(entry)
    }
  }

  /** Throws if a captured collection has left its exclusions behind with its old name. */
  checkRename(from: Namespace, to: Namespace): void {
    if (!this.#filter.includes(to)) return
    const kept = new Set([...this.#excludedIn(to), ...this.#visibleIn(to)].map(nameOfRule))
    const lost = this.#excludedIn(from).find((rule) => !kept.has(nameOfRule(rule)))
    if (lost !== undefined) throw exposure(lost.entry, lost.path, to)
  }

  /** Returns a function that throws if an event would show an excluded field. */
  checkOf(ns: Namespace): (images: Images) => void {
    const rules = this.#excludedIn(ns)
    for (const { entry } of rules) this.#strays.delete(entry)
    const visible = this.#visibleIn(ns).map(nameOfRule)
    const hidden = new HiddenFields(
      rules.map(({ path }) => path),
      { visible, entersArrays: true, fieldsOf: documentFields },
    )
    // The key has the `_id`, whatever the value has.
    const inKey = rules.find(({ path }) => path[0] === '_id' && !visible.includes('_id'))
    if (rules.length + this.#strays.size === 0) return () => {}
    return ({ before, after, updatedFields }) => {
      if (inKey !== undefined) throw exposure(inKey.entry, ['_id'], ns)
      const changes = isBson('document', updatedFields) ? nested(updatedFields.fields) : null
      for (const { entry, path } of rules) {
        // An update has only some fields, so the document decides whether the path exists.
        const documents = [before, after, hasPath(after ?? before, path) ? null : changes]
        for (const document of documents) {
          const field = hidden.exposedBy(path, document ?? null)
          if (field !== undefined) throw exposure(entry, field, ns)
        }
      }
      for (const entry of this.#strays) {
        const field = hidden.find(entry.slice(entry.lastIndexOf('.') + 1), [before, after, changes])
        if (field !== undefined) throw exposure(entry, field, ns)
      }
    }
  }

  #canMatch(entry: string): boolean {
    const [db = '', ...parts] = entry.split('.')
    const scope = scopeOf(this.#config)
    const isWithin = (name: string, scoped: string) => scoped === '' || name === scoped
    if (db.includes('*')) return true
    if (!isWithin(db, scope.db) || !this.#filter.includesDatabase(db)) return false
    // The name of a collection may itself have dots.
    return parts.slice(1).some((_, index) => {
      const coll = parts.slice(0, index + 1).join('.')
      return (
        coll.includes('*') || (isWithin(coll, scope.coll) && this.#filter.includes({ db, coll }))
      )
    })
  }
}

const nameOfRule = ({ path }: FieldRule): string => path.join('.')

function exposure(entry: string, field: readonly string[], ns: Namespace): ExposureError {
  const name = field.join('.')
  const remedy = name === '_id' ? 'The key has it' : `Exclude ${nameOf(ns)}.${name}`
  const hint = `${remedy}. If it may stay visible, add ${nameOf(ns)}.${name} to naru.visible.fields`
  return new ExposureError(`field.exclude.list has ${entry}`, name, ns, hint)
}

function hasPath(value: Bson | undefined, [first, ...rest]: readonly string[]): boolean {
  if (first === undefined || value === undefined) return value !== undefined
  if (Array.isArray(value)) return value.some((item) => hasPath(item, [first, ...rest]))
  return hasPath(bsonField(value, first), rest)
}

/** Each change as a document of its own. */
function nested(changes: readonly BsonField[]): Bson[] {
  return changes.map(([name, value]) =>
    pathOfChange(name).reduceRight<Bson>((inner, step) => bsonDocument([[step, inner]]), value),
  )
}
