/** Follows the last committed record of each partition, which is as far as a sink commits. */
import type { Client } from '@naru/client'
import { seedIn } from './subject.ts'

export class TopicEnds {
  readonly #client: Client
  /** For each topic of a case, the offsets after its last records. */
  readonly #ends = new Map<string, Map<number, bigint>>()
  readonly #read = new Map<string, Map<number, bigint>>()

  constructor(client: Client) {
    this.#client = client
  }

  /** Returns the topics that have new records. */
  async update(): Promise<string[]> {
    const topics = await this.#client.admin.listTopics()
    const names = topics.flatMap(({ name }) => (seedIn(name) === undefined ? [] : name))
    return (await Promise.all(names.map((name) => this.#update(name)))).flat()
  }

  /** The topics that match, and have records that a group has not committed. */
  async unconsumed(groupId: string, pattern: RegExp): Promise<string[]> {
    const offsets = await this.#client.admin.groups.offsets(groupId)
    const committed = new Map(offsets.map((it) => [`${it.topic} ${it.partition}`, it.offset]))
    return [...this.#ends].flatMap(([topic, ends]) => {
      const lags = [...ends].some(([at, end]) => (committed.get(`${topic} ${at}`) ?? 0n) < end)
      return lags && pattern.test(topic) ? topic : []
    })
  }

  async #update(topic: string): Promise<string[]> {
    const isolationLevel = 'read_committed'
    const latest = await this.#client.offsets(topic, 'latest', undefined, isolationLevel)
    const from = this.#read.get(topic) ?? new Map([...latest.keys()].map((at) => [at, 0n]))
    if ([...latest].every(([at, offset]) => offset === from.get(at))) return []
    const ends = this.#ends.get(topic) ?? new Map<number, bigint>()
    let hasMoved = false
    const options = { from, untilEnd: true, isolationLevel } as const
    for await (const { partition, offset } of this.#client.consume(topic, options)) {
      hasMoved ||= offset >= (ends.get(partition) ?? 0n)
      ends.set(partition, offset + 1n)
    }
    this.#ends.set(topic, ends)
    this.#read.set(topic, latest)
    return hasMoved ? [topic] : []
  }
}
