/**
 * Stops a task once offsets no longer order the writes of a key. A document's version is the offset
 * of its record. After partitions are added or the topic is recreated, a key's next record can have
 * a lower offset, and the index would ignore it. The `_meta` of each index therefore has the id and
 * the number of partitions of the topics whose offsets are its versions.
 */
import { ConnectError, type SinkTaskContext } from '@naru/connect-api'
import type { Cluster } from './cluster.ts'
import type { Operation } from './operations.ts'

type Context = Pick<SinkTaskContext<unknown>, 'topicId' | 'partitionCount' | 'logger'>

/** Transforms can derive any number of index names from the data. */
const maxChecked = 10_000

export class TopicGuard {
  readonly #context: Context
  readonly #cluster: Pick<Cluster, 'readMeta' | 'writeMeta'>
  /** By index and topic, what the topic was like when this task first wrote to the index. */
  readonly #checked = new Map<string, string>()

  constructor(context: Context, cluster: Pick<Cluster, 'readMeta' | 'writeMeta'>) {
    this.#context = context
    this.#cluster = cluster
  }

  /**
   * Call this after the records were fetched, and before they are written.
   * @throws ConnectError
   */
  async check(operations: readonly Operation[]): Promise<void> {
    const { topicId, partitionCount } = this.#context
    for (const [topic, group] of Map.groupBy(operations, (it) => it.record.originalTopic)) {
      const [id, count] = await Promise.all([topicId(topic), partitionCount(topic)])
      if (id === undefined || count === 0) continue
      const current = `id ${id} and ${count} partitions`
      for (const index of new Set(group.map((it) => it.index))) {
        const known =
          this.#checked.get(`${index} ${topic}`) ?? (await this.#claim(index, topic, current))
        if (known === current) continue
        throw new ConnectError(
          `The versions in index ${index} are offsets of topic ${topic} with ${known}, but that topic now has ${current}`,
          {
            hint: 'The index would ignore newer records with lower offsets. Set write.method=upsert or external.version.header, or write to a new index with topic.index.map.',
          },
        )
      }
    }
  }

  /** Returns what the index knows of the topic. Stores `current` if it knows nothing. */
  async #claim(index: string, topic: string, current: string): Promise<string> {
    const meta = await this.#cluster.readMeta(index)
    // A tombstone is about to create the index.
    if (meta === undefined) return current
    const key = `naru.topic.${topic}`
    if (
      meta[key] === undefined &&
      !(await this.#cluster.writeMeta(index, { ...meta, [key]: current }))
    )
      this.#context.logger.warn('index-meta-denied', { index, topic })
    const known = String(meta[key] ?? current)
    if (this.#checked.size >= maxChecked) this.#checked.clear()
    this.#checked.set(`${index} ${topic}`, known)
    return known
  }
}
