import type { TopicId } from '@naru/model'
import { compilePattern, expandedSize, type TopicPattern } from './topic-pattern.ts'

/** As the metadata has it. */
export interface GroupTopic {
  readonly topicId: TopicId
  readonly partitions: { readonly length: number }
}

/** Total expanded size of the cached patterns. Each counts as at least `minEntrySize`. */
const maxCacheSize = 500_000
const minEntrySize = 50

/** The topics of the cluster, for all groups of a broker. */
export class GroupTopics {
  readonly #all: () => ReadonlyMap<string, GroupTopic>
  readonly #matching = new Map<string, { pattern: TopicPattern; names: Set<string> }>()
  #cacheSize = 0
  #version = 0

  /** `all`: by name, as they are at the moment. */
  constructor(all: () => ReadonlyMap<string, GroupTopic>) {
    this.#all = all
  }

  /** Changes when topics are created, grow or are deleted. */
  get version(): number {
    return this.#version
  }

  get(name: string): GroupTopic | undefined {
    return this.#all().get(name)
  }

  /** These have come, grown or gone. */
  changed(names: Iterable<string>): void {
    this.#version++
    for (const name of names) {
      const isThere = this.get(name) !== undefined
      for (const { pattern, names: matching } of this.#matching.values()) {
        if (isThere && pattern.matches(name)) matching.add(name)
        else matching.delete(name)
      }
    }
  }

  /** Topics that match a pattern, including internal ones as in Kafka. */
  matching(text: string): ReadonlySet<string> {
    const known = this.#matching.get(text)
    if (known !== undefined) return known.names
    const pattern = compilePattern(text)
    const names = new Set<string>()
    for (const name of this.#all().keys()) {
      if (pattern.matches(name)) names.add(name)
    }
    if (this.#cacheSize >= maxCacheSize) {
      this.#matching.clear()
      this.#cacheSize = 0
    }
    this.#cacheSize += Math.max(minEntrySize, expandedSize(text))
    this.#matching.set(text, { pattern, names })
    return names
  }
}
