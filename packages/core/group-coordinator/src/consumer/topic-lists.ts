import { crc32c } from '@naru/base'
import { Tally } from '../tally.ts'

/** Sorted topic names without duplicates. */
export type TopicList = readonly string[]

export const noTopics: TopicList = []

interface Entry {
  readonly checksum: number
  readonly characters: number
  references: number
}

/**
 * Interns the topic lists of a group. Its members usually have the same few lists, so memory and
 * work are in proportion to the distinct lists rather than to members times topics.
 */
export class TopicLists {
  readonly #onNamesChanged: () => void
  readonly #entries = new Map<TopicList, Entry>()
  /**
   * One list per checksum. A different list with the same checksum is simply not shared, so a
   * client cannot slow down joins by forging collisions.
   */
  readonly #byChecksum = new Map<number, TopicList>()
  readonly #names = new Tally<string>()
  readonly #size = { names: 0, characters: 0 }

  /** `onNamesChanged` is called when `names` changes. */
  constructor(onNamesChanged: () => void) {
    this.#onNamesChanged = onNamesChanged
  }

  /** The union of the lists. */
  names(): Iterable<string> {
    return this.#names.counts.keys()
  }

  /** The total size of the lists, in which a shared list counts once. */
  get size(): { readonly names: number; readonly characters: number } {
    return this.#size
  }

  /** Whether an acquired list has several holders. */
  isShared(list: TopicList): boolean {
    return (this.#entries.get(list)?.references ?? 0) > 1
  }

  /** Returns the group's instance of `list`, which the caller must release. */
  acquire(list: TopicList): TopicList {
    if (list.length === 0) return noTopics
    const entry = this.#entries.get(list)
    if (entry !== undefined) {
      entry.references++
      return list
    }
    const text = list.join()
    const checksum = crc32c(Buffer.from(text))
    const existing = this.#byChecksum.get(checksum)
    if (existing === undefined) this.#byChecksum.set(checksum, list)
    else if (topicListsEqual(existing, list)) return this.acquire(existing)
    const added = { checksum, characters: text.length, references: 1 }
    this.#entries.set(list, added)
    this.#count(list, added, 1)
    return list
  }

  release(list: TopicList): void {
    const entry = this.#entries.get(list)
    if (entry === undefined || --entry.references > 0) return
    this.#entries.delete(list)
    if (this.#byChecksum.get(entry.checksum) === list) this.#byChecksum.delete(entry.checksum)
    this.#count(list, entry, -1)
  }

  #count(list: TopicList, { characters }: Entry, delta: 1 | -1): void {
    this.#size.names += delta * list.length
    this.#size.characters += delta * characters
    for (const name of list) if (this.#names.add(name, delta)) this.#onNamesChanged()
  }
}

/** Returns `before` if it has the same names, so that callers can compare by reference. */
export function toTopicList(names: readonly string[], before = noTopics): TopicList {
  const list = names.toSorted().filter((name, i, sorted) => i === 0 || name !== sorted[i - 1])
  return topicListsEqual(list, before) ? before : list
}

function topicListsEqual(left: TopicList, right: TopicList): boolean {
  return left.length === right.length && left.every((name, i) => name === right[i])
}
