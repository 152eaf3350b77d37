import type { GroupTopics } from './group-topics.ts'

/**
 * The topics that match any pattern of a group. An update visits only the patterns and topics that
 * have changed, because all matches of all patterns may be as many as members times topics.
 */
export class PatternUnion {
  /** The number of `#counted` patterns that each topic matches, if any. */
  readonly #counts = new Map<string, number>()
  readonly #counted = new Set<string>()
  /** The `GroupTopics` version of `#counts`. */
  #version = 0

  /** Returns the names of the topics that match any key of `patterns`. */
  update(patterns: ReadonlyMap<string, unknown>, topics: GroupTopics): Iterable<string> {
    const changed = topics.changesSince(this.#version)
    this.#version = topics.version
    if (changed === undefined) this.#clear()
    else for (const name of changed) this.#recount(name, topics)
    for (const pattern of this.#counted) {
      if (patterns.has(pattern)) continue
      this.#counted.delete(pattern)
      this.#add(topics.matching(pattern).names, -1)
    }
    for (const pattern of patterns.keys()) {
      if (this.#counted.has(pattern)) continue
      this.#counted.add(pattern)
      this.#add(topics.matching(pattern).names, 1)
    }
    return this.#counts.keys()
  }

  #clear(): void {
    this.#counts.clear()
    this.#counted.clear()
  }

  #recount(name: string, topics: GroupTopics): void {
    let count = 0
    for (const pattern of this.#counted) if (topics.matching(pattern).names.has(name)) count++
    this.#setCount(name, count)
  }

  #add(names: Iterable<string>, delta: 1 | -1): void {
    for (const name of names) this.#setCount(name, (this.#counts.get(name) ?? 0) + delta)
  }

  #setCount(name: string, count: number): void {
    if (count > 0) this.#counts.set(name, count)
    else this.#counts.delete(name)
  }
}
