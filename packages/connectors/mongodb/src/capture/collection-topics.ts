/**
 * Gives each collection a topic of its own, by the rule for tables (`TableTopics`). A collection
 * whose topic another could have *claims* it before its first record, in an offset of its own.
 */
import { abortable, type SourceBatch, type SourceTaskContext } from '@naru/connect-api'
import { inTopicOrder, TableTopics } from '@naru/relational'
import type { RawDocument } from '../bson/raw-document.ts'
import { type Namespace, nameOf, namespaceOf } from './capture.ts'

type Context = Pick<
  SourceTaskContext<unknown>,
  'offsets' | 'lastRecords' | 'requestCommit' | 'logger' | 'signal'
>

export interface TopicNaming {
  /** Identifies the source in its offsets. */
  readonly id: string
  readonly delimiter: string
  topicOf(ns: Namespace): string
  /** Whether the user has chosen the topic, which collections may then share. */
  isChosen?(ns: Namespace): boolean
}

export class CollectionTopics {
  readonly #context: Context
  readonly #naming: TopicNaming
  readonly #topics: TableTopics
  readonly #claimed = new Set<string>()

  static async open(context: Context, naming: TopicNaming): Promise<CollectionTopics> {
    const topics = new CollectionTopics(context, naming)
    for (const { partition, offset } of (await context.offsets?.()) ?? []) {
      if (partition['topics'] === naming.id && offset)
        topics.#note(String(partition['collection']), offset['hashed'] === true)
    }
    return topics
  }

  private constructor(context: Context, naming: TopicNaming) {
    this.#context = context
    this.#naming = naming
    this.#topics = new TableTopics((name) => naming.topicOf(parseName(name)))
  }

  topicOf(ns: Namespace): string {
    const moved = this.#isAmbiguous(ns) ? this.#topics.movedTo(nameOf(ns)) : undefined
    return moved ?? this.#naming.topicOf(ns)
  }

  /**
   * Claims the topics of the collections that exist at the task's start. If a source has a position
   * but no claims, its collections keep a topic that they already share.
   */
  claimExisting(all: readonly Namespace[], hasPosition: boolean): AsyncGenerator<SourceBatch> {
    return this.#claim(all, hasPosition && this.#claimed.size === 0)
  }

  claimFor(events: readonly RawDocument[]): AsyncGenerator<SourceBatch> {
    return this.#claim(
      events.flatMap((event) => namespaceOf(event) ?? []),
      false,
    )
  }

  /** Ends once the claims are durable, because a restart could otherwise decide differently. */
  async *#claim(namespaces: readonly Namespace[], mayShare: boolean): AsyncGenerator<SourceBatch> {
    const { lastRecords, logger, signal } = this.#context
    const names = namespaces.filter((ns) => this.#isAmbiguous(ns)).map(nameOf)
    const offsets = []
    for (const collection of inTopicOrder(names.filter((name) => !this.#claimed.has(name)))) {
      const ns = parseName(collection)
      const hashed =
        this.#topics.isContested(collection) &&
        !(mayShare && (await lastRecords?.(this.#naming.topicOf(ns))) !== undefined)
      this.#note(collection, hashed)
      if (hashed) logger.warn('topic-name-taken', { collection, topic: this.topicOf(ns) })
      offsets.push({ partition: { topics: this.#naming.id, collection }, offset: { hashed } })
    }
    if (offsets.length === 0) return
    const committed = Promise.withResolvers<void>()
    this.#context.requestCommit()
    yield { records: [], offsets, onCommit: () => committed.resolve() }
    await abortable(committed.promise, signal)
  }

  #note(collection: string, isHashed: boolean): void {
    this.#claimed.add(collection)
    if (isHashed) this.#topics.move(collection)
    else this.#topics.set(collection, undefined)
  }

  /** Two names of letters and digits, joined by punctuation, can be read in only one way. */
  #isAmbiguous(ns: Namespace): boolean {
    const isPlain = !/[^a-zA-Z\d]/.test(ns.db + ns.coll) && /[._-]/.test(this.#naming.delimiter)
    return !isPlain && ns.db !== '' && ns.coll !== '' && !this.#naming.isChosen?.(ns)
  }
}

/** The name of a database has no dot. */
function parseName(name: string): Namespace {
  const dot = name.indexOf('.')
  return { db: name.slice(0, dot), coll: name.slice(dot + 1) }
}
