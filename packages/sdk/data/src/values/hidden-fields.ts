/**
 * Tells a record that lacks a hidden field from one in which a mask or an exclusion misses it.
 *
 * A path is followed for as long as its names exist. If it ends early, the record *exposes* any
 * field below that point with the same name at another depth, in another case, flattened, or inside
 * JSON text.
 */
import { getOwn, isStruct } from '@naru/serdes/internal'

type Path = readonly string[]

/** Returns the fields of a struct or a document, and undefined for any other value. */
export type FieldsOf = (value: unknown) => Iterable<readonly [string, unknown]> | undefined

export interface HidingOptions {
  /** Fields that may stay visible, with all that they contain, as names joined by dots. */
  readonly visible?: readonly string[]
  /** What joins the names of a flattened field, besides a dot. */
  readonly delimiters?: readonly string[] | undefined
  /** Whether a path applies to each item of an array. */
  readonly entersArrays?: boolean
  /** Default: those of a plain object. */
  readonly fieldsOf?: FieldsOf
}

const plainFields: FieldsOf = (value) => (isStruct(value) ? Object.entries(value) : undefined)

const foldedNames = new Map<string, string>()
const maxFoldedNames = 10_000
const maxCachedLength = 200

/** Equates `taxId`, `tax_id` and `TAX-ID`. A leading underscore counts, so `_id` is not `id`. */
export function foldName(name: string): string {
  const fold = () => name.toLowerCase().replace(/(?<=[^_])[-_. ]+/g, '')
  if (name.length > maxCachedLength) return fold()
  if (foldedNames.size >= maxFoldedNames) foldedNames.clear()
  return foldedNames.get(name) ?? foldedNames.getOrInsertComputed(name, fold)
}

export class HiddenFields {
  readonly #options: HidingOptions
  readonly #paths: readonly Path[]
  /** By path, and then by the number of its names that exist: the folded rest. */
  readonly #rests = new Map<Path, readonly Path[]>()

  /** `paths` are all that are hidden, so that one does not expose what another hides. */
  constructor(paths: readonly Path[], options: HidingOptions = {}) {
    this.#paths = paths
    this.#options = options
  }

  /** The path of a field with a value that `path` misses in `root`. Arrays add no name. */
  exposedBy(path: Path, root: unknown): Path | undefined {
    return this.#follow(path, 0, root)
  }

  /** The path of a visible field with a value and with this name, at any depth and in any case. */
  find(name: string, root: unknown): Path | undefined {
    const search = { wanted: [foldName(name)], depth: 0, trail: [] }
    return this.#search(root, search, this.#options.fieldsOf ?? plainFields)
  }

  /**
   * Whether a field is hidden, or declared as visible.
   * @param reach How many of its names precede the text or the array that no path enters.
   */
  accountsFor(field: Path, reach = field.length): boolean {
    const text = `${field.join('.')}.`
    return (
      this.#paths.some((path) => path.length <= reach && startsWith(field, path)) ||
      (this.#options.visible ?? []).some((name) => text.startsWith(`${name}.`))
    )
  }

  #follow(path: Path, depth: number, value: unknown): Path | undefined {
    const name = path[depth]
    if (name === undefined || value === null) return undefined
    if (Array.isArray(value) && this.#options.entersArrays)
      return firstOf(value, (item) => this.#follow(path, depth, item))
    const child = this.#childOf(value, name)
    if (child !== undefined) return this.#follow(path, depth + 1, child)
    const rests = this.#rests.getOrInsertComputed(path, restsOf)
    const search = { wanted: rests[depth] as Path, depth, trail: path.slice(0, depth) }
    return this.#search(value, search, this.#options.fieldsOf ?? plainFields)
  }

  #childOf(value: unknown, name: string): unknown {
    const { fieldsOf } = this.#options
    if (fieldsOf === undefined) return isStruct(value) ? getOwn(value, name) : undefined
    return firstOf(fieldsOf(value) ?? [], ([field, item]) => (field === name ? item : undefined))
  }

  #search(value: unknown, search: Search, fieldsOf: FieldsOf, reach?: number): Path | undefined {
    const { trail } = search
    if (typeof value === 'string')
      return this.#search(jsonIn(value), search, plainFields, reach ?? trail.length)
    if (typeof value !== 'object' || value === null) return undefined
    if (Array.isArray(value)) {
      const limit = this.#options.entersArrays ? reach : (reach ?? trail.length)
      return firstOf(value, (item) => this.#search(item, search, fieldsOf, limit))
    }
    for (const [name, item] of fieldsOf(value) ?? []) {
      if (item === null) continue
      trail.push(name)
      const isExposed = this.#resembles(search) && !this.accountsFor(trail, reach)
      const found = isExposed ? [...trail] : this.#search(item, search, fieldsOf, reach)
      trail.pop()
      if (found !== undefined) return found
    }
    return undefined
  }

  #resembles({ wanted, depth, trail }: Search): boolean {
    const [name, leaf] = [foldName(trail.at(-1) as string), wanted.at(-1) as string]
    if (!name.endsWith(leaf) && !leaf.endsWith(name)) return false
    const words = ['.', ...(this.#options.delimiters ?? [])]
      .reduce((parts, delimiter) => parts.flatMap((it) => it.split(delimiter)), trail.slice(depth))
      .map(foldName)
    if (words.join('') === wanted.join('')) return true
    // The leaf may itself contain a delimiter.
    const start = words.findIndex((_, index) => words.slice(index).join('') === leaf)
    if (start < 0 && name !== leaf) return false
    const [parents, wantedParents] = [words.slice(0, start), wanted.slice(0, -1)]
    return isSubsequence(parents, wantedParents) || isSubsequence(wantedParents, parents)
  }
}

interface Search {
  /** The folded names that the path has left after `depth`. */
  readonly wanted: Path
  readonly depth: number
  /** The path of the current value. */
  readonly trail: string[]
}

const restsOf = (path: Path): Path[] =>
  path.map((_, depth) => path.slice(depth).join('.').split('.').map(foldName))

const startsWith = (field: Path, prefix: Path): boolean =>
  prefix.every((name, index) => name === field[index])

function isSubsequence(part: Path, whole: Path): boolean {
  return whole.reduce((count, name) => count + Number(name === part[count]), 0) === part.length
}

function firstOf<T, R>(items: Iterable<T>, find: (item: T) => R | undefined): R | undefined {
  for (const item of items) {
    const found = find(item)
    if (found !== undefined) return found
  }
  return undefined
}

function jsonIn(text: string): unknown {
  if (!/^[\s[]*\{\s*"/.test(text)) return undefined
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
