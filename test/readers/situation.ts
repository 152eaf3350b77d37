/** One reader on a topic of its own, with the steps of which the situations consist. */
import { randomBytes } from 'node:crypto'
import type { Gap, Transaction } from '@naru/client'
import { expect } from 'vitest'
import { eventually } from '../support/eventually.ts'
import type { Environment, ReaderKind, RunningReader, Subscription } from './reader.ts'

/** Some readers look for new partitions only every 30 s. */
const timeoutMs = 150_000

export class Situation implements AsyncDisposable {
  readonly kind: ReaderKind
  readonly topic = `t${randomBytes(6).toString('hex')}`
  readonly admin
  readonly #environment: Environment
  #reader: RunningReader | undefined

  constructor(environment: Environment, kind: ReaderKind) {
    this.kind = kind
    this.admin = environment.client.admin
    this.#environment = environment
  }

  async createTopic(configs: Record<string, string> = {}): Promise<void> {
    await this.admin.createTopic(this.topic, { partitions: 1, configs })
  }

  async open(options: Partial<Subscription> = {}): Promise<void> {
    const subscription = { name: `r${this.topic.slice(1)}`, topic: this.topic, ...options }
    this.#reader = await this.kind.open(this.#environment, subscription)
  }

  /** Creates the topic, and starts a reader that has received the record `first`, at offset 0. */
  async begin(configs?: Record<string, string>): Promise<void> {
    await this.createTopic(configs)
    await this.open()
    await this.write(['first'])
    await this.expectRead(['first'])
  }

  async stop(): Promise<void> {
    const reader = this.#reader
    this.#reader = undefined
    await reader?.[Symbol.asyncDispose]()
  }

  /** Writes each record as a batch of its own. `padding` adds that many bytes to each value. */
  async write(
    ids: readonly string[],
    { partition = 0, key = '', padding = 0, timestamp = BigInt(Date.now()) } = {},
  ): Promise<void> {
    await using producer = this.#environment.client.producer({ compression: 'none' })
    for (const id of ids) {
      const value = `{"id":${' '.repeat(padding)}"${id}"}`
      await producer.send({ topic: this.topic, partition, key: key || id, value, timestamp })
    }
  }

  /** Writes a record in a transaction, which it leaves open. */
  async transact(id: string): Promise<Transaction> {
    const { topic } = this
    const options = { transactionalId: `${topic}-${id}`, transactionTimeoutMs: 2 * timeoutMs }
    const transaction = await this.#environment.client.producer(options).beginTransaction()
    await transaction.send({ topic, partition: 0, key: id, value: JSON.stringify({ id }) })
    return transaction
  }

  /** The offsets of the committed records that the log has now. */
  storedOffsets(): Promise<bigint[]> {
    const options = { from: 'earliest', untilEnd: true, onGap() {} } as const
    const records = this.#environment.client.consume(this.topic, options)
    return Array.fromAsync(records, ({ offset }) => offset)
  }

  /** Waits for the last record and gap, and expects exactly these since the reader's last start. */
  async expectRead(ids: readonly string[], gaps: readonly Gap[] = []): Promise<void> {
    let seen = await this.#seen()
    const last = ids.at(-1)
    const isComplete = async () => {
      seen = await this.#seen()
      if (seen.gaps.length !== gaps.length) return seen.gaps.length > gaps.length || undefined
      return last === undefined || seen.ids.includes(last) || undefined
    }
    const describe = () =>
      `${this.kind.name} reads [${ids}] and ${gaps.length} gaps; got [${seen.ids}] and ${seen.gaps.length}`
    await eventually(describe, isComplete, timeoutMs)
    expect(seen, this.kind.name).toEqual({ ids, gaps })
  }

  /**
   * Expects the records `before` a gap, its notice, and those `after` it unless the reader stops.
   */
  expectGap(before: string[], gap: Omit<Gap, 'topic' | 'partition'>, after: string[]) {
    const { atGap } = this.kind
    const also = gap.kind === 'deleted' ? 'stops at deletions' : 'continues after deletions'
    const stops = atGap === 'stops' || atGap === also
    const ids = stops ? before : [...before, ...after]
    return this.expectRead(ids, [{ topic: this.topic, partition: 0, ...gap }])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #seen() {
    const reader = this.#reader as RunningReader
    const ids = [...(await reader.ids())]
    const gaps = (await reader.gaps()).map(({ topic, partition, kind, offset, nextOffset }) => {
      return { topic, partition, kind, offset, nextOffset }
    })
    return { ids, gaps }
  }
}
