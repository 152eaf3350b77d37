import type { TopicId } from '@naru/model'

/** The subset of topic metadata that the coordinator needs. */
export interface GroupTopic {
  readonly topicId: TopicId
  readonly partitions: { readonly length: number }
}

/** How many of the latest topic changes `changesSince` can tell. */
const maxRecentChanges = 1_000

/** Cluster topic metadata and its recent changes, shared by all groups on a broker. */
export class GroupTopics {
  readonly #getTopics: () => ReadonlyMap<string, GroupTopic>
  /**
   * Names of the matched topics. A deletion carries only the id, which the metadata has dropped.
   */
  readonly #matchedNames = new Map<TopicId, string>()
  readonly #recentChanges: { readonly name: string; readonly version: number }[] = []
  /** The version of the latest change that has left `#recentChanges`. */
  #forgottenVersion = 0
  #version = 0
  /** The ids of all topics, if they have been needed since the last change. */
  #ids: ReadonlySet<TopicId> | undefined

  /** `getTopics` returns the current topics by name. */
  constructor(getTopics: () => ReadonlyMap<string, GroupTopic>) {
    this.#getTopics = getTopics
  }

  /** Changes when topics are created, grow or are deleted. */
  get version(): number {
    return this.#version
  }

  get count(): number {
    return this.#getTopics().size
  }

  get(name: string): GroupTopic | undefined {
    return this.#getTopics().get(name)
  }

  has(topicId: TopicId): boolean {
    this.#ids ??= new Set(Array.from(this.#getTopics().values(), (topic) => topic.topicId))
    return this.#ids.has(topicId)
  }

  /** Includes internal topics, which patterns match as in Kafka. */
  names(): Iterable<string> {
    return this.#getTopics().keys()
  }

  /** Called when topics are created or expanded. */
  onTopicsChanged(names: Iterable<string>): void {
    this.#version++
    this.#ids = undefined
    for (const name of names) this.#recordChange(name)
  }

  onTopicDeleted(topicId: TopicId): void {
    const name = this.#matchedNames.get(topicId)
    this.#matchedNames.delete(topicId)
    this.onTopicsChanged(name === undefined ? [] : [name])
  }

  /** Called when a pattern matches a topic, so that `changesSince` will include its deletion. */
  onMatched(name: string, { topicId }: GroupTopic): void {
    this.#matchedNames.set(topicId, name)
  }

  /** The names of the topics that have changed after `version`, or undefined if it is too old. */
  changesSince(version: number): ReadonlySet<string> | undefined {
    if (version < this.#forgottenVersion) return undefined
    const start = this.#recentChanges.findLastIndex((change) => change.version <= version) + 1
    return new Set(this.#recentChanges.slice(start).map(({ name }) => name))
  }

  #recordChange(name: string): void {
    if (this.#recentChanges.push({ name, version: this.#version }) <= maxRecentChanges) return
    this.#forgottenVersion = this.#recentChanges.shift()?.version ?? 0
  }
}
