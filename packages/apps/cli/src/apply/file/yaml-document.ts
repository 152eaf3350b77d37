/** Reads untrusted YAML into plain data, and remembers where each value came from. */
import { isAlias, isMap, isScalar, Lexer, LineCounter, type ParsedNode, parseDocument } from 'yaml'
import type { Path } from '../state.ts'

export interface Location {
  readonly file: string
  readonly line: number
  readonly column: number
}

export interface LocatedProblem extends Location {
  readonly message: string
}

export const maxFileBytes = 16 << 20
/**
 * Nested aliases can make a small file expand exponentially. The *weight* of a document is its size
 * in characters after expansion, where each value counts as at least `nodeWeight`.
 */
const maxWeight = 2 * maxFileBytes
const nodeWeight = 32
const maxDepth = 32
/** The parser needs hundreds of bytes for each token. The entry of a topic has about 40. */
const maxTokens = 1_000_000

interface Tree {
  readonly value: unknown
  /** Where the entry starts: at its key, if it has one. */
  readonly offset: number
  readonly weight: number
  readonly children?: ReadonlyMap<string, Tree>
}

/** The library's own messages quote the source, which may be a password that was pasted there. */
const syntaxProblems: Partial<Record<string, string>> = {
  BAD_DQ_ESCAPE: 'invalid escape sequence; in single quotes, a backslash needs none',
  BAD_INDENT: 'wrong indentation, or a bracket that is not closed',
  BAD_SCALAR_START: 'a value that starts with this character must be quoted',
  BLOCK_AS_IMPLICIT_KEY: 'wrong indentation, or a value with ": " that must be quoted',
  MISSING_CHAR: 'a quote, bracket, comma or colon is missing',
  MULTILINE_IMPLICIT_KEY: 'a key must be followed by ": " on the same line',
  MULTIPLE_DOCS: 'a file must have one document; pass several files instead',
  RESOURCE_EXHAUSTION: 'the values are nested too deeply',
  TAB_AS_INDENT: 'indentation must not contain tabs',
  TAG_RESOLVE_FAILED: 'tags are not supported; a value that starts with ! must be quoted',
  UNEXPECTED_TOKEN: 'unexpected text; within braces or brackets, a reference must be quoted',
}

export class YamlDocument {
  readonly file: string
  /** If there are any, `value` is incomplete. */
  readonly problems: LocatedProblem[] = []
  readonly #lines = new LineCounter()
  readonly #anchors = new Map<string, Tree>()
  readonly #root: Tree
  #weight = 0

  constructor(file: string, text: string) {
    this.file = file
    if (!new Lexer().lex(text).drop(maxTokens).next().done) {
      this.#root = this.#reject(0, `A file must have at most ${maxTokens} tokens; split it`)
      return
    }
    // The library's check of unique keys takes quadratic time.
    const options = { lineCounter: this.#lines, prettyErrors: false, uniqueKeys: false }
    const { contents, errors, warnings } = parseDocument(text, { ...options, schema: 'core' })
    const unknownTags = warnings.filter(({ code }) => code === 'TAG_RESOLVE_FAILED')
    for (const { code, pos } of [...errors, ...unknownTags]) {
      const reason = syntaxProblems[code] ?? code.toLowerCase().replaceAll('_', ' ')
      this.#reject(pos[0], `Invalid YAML: ${reason}`)
    }
    this.#root = this.#read(this.problems.length > 0 ? null : contents, 0)
  }

  get value(): unknown {
    return this.#root.value
  }

  /** The location of the value at `path`, or of its nearest ancestor. */
  locate(path: Path): Location {
    let tree = this.#root
    for (const segment of path) {
      const child = tree.children?.get(String(segment))
      if (child === undefined) break
      tree = child
    }
    return this.#at(tree.offset)
  }

  #at(offset: number): Location {
    const { line, col } = this.#lines.linePos(offset)
    return { file: this.file, line: Math.max(line, 1), column: Math.max(col, 1) }
  }

  #reject(offset: number, message: string): Tree {
    this.problems.push({ ...this.#at(offset), message })
    return { value: null, offset, weight: 0 }
  }

  #read(node: ParsedNode | null, depth: number): Tree {
    const offset = node?.range[0] ?? 0
    if (node === null || this.#weight > maxWeight) return { value: null, offset, weight: 0 }
    if (depth > maxDepth) return this.#reject(offset, `Values must be at most ${maxDepth} deep`)
    const start = this.#weight
    const tree = this.#convert(node, depth)
    this.#weight += tree.weight
    if (this.#weight > maxWeight && this.problems.length === 0)
      return this.#reject(offset, 'The file is too large, with its aliases expanded')
    if (isAlias(node)) return { ...tree, offset }
    const weighed = { ...tree, weight: this.#weight - start }
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, weighed)
    return weighed
  }

  /** The weight of the result excludes the children that were read for it. */
  #convert(node: ParsedNode, depth: number): Tree {
    const [offset] = node.range
    if (isAlias(node)) {
      const message = 'The alias has no anchor; a value that starts with * must be quoted'
      const target = this.#anchors.get(node.source) ?? this.#reject(offset, message)
      if (this.#weight + target.weight <= maxWeight) return target
      return { value: null, offset, weight: target.weight }
    }
    if (isScalar(node)) {
      const { value, source } = node
      // A number such as 1.10, 007 or 2^63-1 keeps its spelling.
      const isExact = typeof value !== 'number' || String(value) === source
      const isPlain = isExact && (typeof value !== 'object' || value === null)
      return { value: isPlain ? value : source, offset, weight: nodeWeight + source.length }
    }
    const children = isMap(node)
      ? this.#readEntries(node.items, depth + 1)
      : new Map(node.items.map((item, index) => [`${index}`, this.#read(item, depth + 1)]))
    const entries = [...children].map(([key, { value }]) => [key, value] as const)
    const value = isMap(node) ? Object.fromEntries(entries) : entries.map(([, item]) => item)
    return { value, offset, weight: nodeWeight, children }
  }

  #readEntries(pairs: readonly { key: ParsedNode; value: ParsedNode | null }[], depth: number) {
    const entries = new Map<string, Tree>()
    const merged: Tree[] = []
    for (const pair of pairs) {
      const { value: name, offset, children } = this.#read(pair.key, depth)
      const tree = { ...this.#read(pair.value, depth), offset }
      if (this.#weight > maxWeight) break
      if (children !== undefined || name === null) this.#reject(offset, 'A key must be a name')
      else if (name === '<<' && isScalar(pair.key) && pair.key.type === 'PLAIN')
        merged.push(...(Array.isArray(tree.value) ? (tree.children?.values() ?? []) : [tree]))
      else if (entries.has(String(name))) this.#reject(offset, 'The key is repeated')
      else entries.set(String(name), tree)
    }
    for (const { value, children, offset } of merged) {
      if (children === undefined || Array.isArray(value)) this.#reject(offset, '<< needs a map')
      else for (const [key, tree] of children) if (!entries.has(key)) entries.set(key, tree)
    }
    return entries
  }
}
