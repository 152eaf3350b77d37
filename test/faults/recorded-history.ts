/** The history of a run while it is written: what has become of the records so far. */
import { once } from 'node:events'
import { createWriteStream, type WriteStream } from 'node:fs'
import type { HistoryLine, Poll, Send } from './checker/history.ts'

export class RecordedHistory implements AsyncDisposable {
  readonly #file: WriteStream
  readonly #partitions: readonly number[]
  /** By writer and partition: when the newest record that is acknowledged was sent. */
  readonly #sentMs = new Map<string, number>()
  /** By reader, or by group, and partition: the offset that it wants next. */
  readonly #positions = new Map<string, number>()
  /** By group and partition: when a member was given something the last time. */
  readonly #readMs = new Map<string, number>()
  /** By partition: the offset behind all that is acknowledged or read. */
  readonly #ends = new Map<number, number>()
  #acknowledged = 0
  #acknowledgedMs = Date.now()
  #silenceMs = 0
  #pauseMs = 0
  #isOver = false

  constructor(path: string, partitions: number) {
    this.#file = createWriteStream(path)
    this.#partitions = Array.from({ length: partitions }, (_, partition) => partition)
  }

  /** From now on it is missed where nothing of it is acknowledged. */
  expectWriter(client: string): void {
    for (const partition of this.#partitions) this.#sentMs.set(`${client}/${partition}`, 0)
  }

  /** From now on it is missed where it reads nothing. */
  expectReader(client: string): void {
    for (const partition of this.#partitions) this.#positions.set(`${client}/${partition}`, 0)
  }

  /** A group goes on where its members were before. */
  expectGroup(name: string): void {
    this.expectReader(name)
    for (const partition of this.#partitions) this.#readMs.set(`${name}/${partition}`, 0)
  }

  add(line: HistoryLine): void {
    if (this.#isOver) return
    this.#file.write(`${JSON.stringify(line)}\n`)
    switch (line.kind) {
      case 'send':
        this.#sent(line)
        break
      case 'poll':
        this.#polled(line)
        break
      case 'assign':
        if (line.group === undefined) this.expectReader(line.client)
        break
      case 'healed':
        this.#isOver = true
        break
      case 'leave':
        this.#sentMs.delete(`${line.client}/${line.partition}`)
        break
      case 'commit':
      case 'committed':
      case 'note':
        break
    }
  }

  /** By partition: the end of what has been acknowledged or read so far. */
  get endOffsets(): number[] {
    return this.#partitions.map((partition) => this.#ends.get(partition) ?? 0)
  }

  /** Records. */
  get acknowledged(): number {
    return this.#acknowledged
  }

  /** The longest time without an acknowledgement since this was asked last. */
  takeSilenceMs(): number {
    const longest = Math.max(this.#silenceMs, Date.now() - this.#acknowledgedMs)
    this.#silenceMs = 0
    return longest
  }

  /** The longest time in which a group was given nothing of a partition. */
  get pauseMs(): number {
    return this.#pauseMs
  }

  /** The groups that were given nothing since, and of which partition. */
  unreadSince(ms: number): string[] {
    return [...this.#readMs].filter(([, readMs]) => readMs <= ms).map(([place]) => place)
  }

  /** Who has no acknowledgement, and in which partition, of anything that was sent after `ms`. */
  unansweredSince(ms: number): string[] {
    return [...this.#sentMs].filter(([, sentMs]) => sentMs <= ms).map(([place]) => place)
  }

  /** Who has not read all that is acknowledged, or that others have read, and where. */
  behind(): string[] {
    const isBehind = ([place, position]: [string, number]) =>
      position < (this.#ends.get(Number(place.split('/')[1])) ?? 0)
    return [...this.#positions].filter(isBehind).map(([place]) => place)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true
    const finished = once(this.#file, 'finish')
    this.#file.end()
    await finished
  }

  #sent({ client, partition, beginMs, count, result, offset = -1 }: Send): void {
    const place = `${client}/${partition}`
    const isAcknowledged = result === 'acknowledged'
    this.#sentMs.set(place, Math.max(this.#sentMs.get(place) ?? 0, isAcknowledged ? beginMs : 0))
    if (!isAcknowledged) return
    const nowMs = Date.now()
    this.#silenceMs = Math.max(this.#silenceMs, nowMs - this.#acknowledgedMs)
    this.#acknowledgedMs = nowMs
    this.#acknowledged += count
    if (offset >= 0) this.#reached(partition, offset + count)
  }

  #polled({ client, group, partition, records }: Poll): void {
    const last = records.at(-1)
    if (last === undefined) return
    const place = `${group ?? client}/${partition}`
    this.#positions.set(place, Math.max(this.#positions.get(place) ?? 0, last[0] + 1))
    if (group !== undefined) {
      const nowMs = Date.now()
      const beforeMs = this.#readMs.get(place) || nowMs
      this.#pauseMs = Math.max(this.#pauseMs, nowMs - beforeMs)
      this.#readMs.set(place, nowMs)
    }
    this.#reached(partition, last[0] + 1)
  }

  #reached(partition: number, end: number): void {
    this.#ends.set(partition, Math.max(this.#ends.get(partition) ?? 0, end))
  }
}
