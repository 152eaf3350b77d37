import type { TopicId } from '@naru/model'
import { compilePattern, expandedSize, type TopicPattern } from './topic-pattern.ts'

/** The subset of topic metadata that the coordinator needs. */
export interface GroupTopic {
  readonly topicId: TopicId
  readonly partitions: { readonly length: number }
}

/** Total expanded size of the cached patterns. Each counts as at least `minEntrySize`. */
const maxCacheSize = 500_000
const minEntrySize = 50

/** Cluster topic metadata and regex matches, shared by all groups on a broker. */
export class GroupTopics {
  readonly #getTopics: () => ReadonlyMap<string, GroupTopic>
  readonly #matching = new Map<string, { pattern: TopicPattern; names: Set<string> }>()
  #cacheSize = 0
  #version = 0

  /** `getTopics` returns the current topics by name. */
  constructor(getTopics: () => ReadonlyMap<string, GroupTopic>) {
    this.#getTopics = getTopics
  }

  /** Changes when topics are created, grow or are deleted. */
  get version(): number {
    return this.#version
  }

  get(name: string): GroupTopic | undefined {
    return this.#getTopics().get(name)
  }

  /** Called when topics are created, expanded or deleted. */
  onTopicsChanged(names: Iterable<string>): void {
    this.#version++
    for (const name of names) {
      const exists = this.get(name) !== undefined
      for (const { pattern, names: matching } of this.#matching.values()) {
        if (exists && pattern.matches(name)) matching.add(name)
        else matching.delete(name)
      }
    }
  }

  /** Topics that match a pattern, including internal ones as in Kafka. */
  matching(text: string): ReadonlySet<string> {
    const cached = this.#matching.get(text)
    if (cached !== undefined) return cached.names
    const pattern = compilePattern(text)
    const names = new Set<string>()
    for (const name of this.#getTopics().keys()) {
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
