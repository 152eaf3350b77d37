/** Writes the operation log of a run to a file and tracks the progress of its clients. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createWriteStream, type WriteStream } from 'node:fs'
import { join } from 'node:path'
import type { OperationLine, Poll, Send } from './checker/operation-log.ts'

export class OperationRecorder implements AsyncDisposable {
  readonly #file: WriteStream
  readonly #partitions: readonly number[]
  /** By producer and partition: the send time of the latest acknowledged record. */
  readonly #sentMs = new Map<string, number>()
  /** By consumer (or group) and partition: the next offset to consume. */
  readonly #positions = new Map<string, number>()
  /** By group and partition: when a member last received records. */
  readonly #readMs = new Map<string, number>()
  /** By partition: the offset after the last acknowledged or consumed record. */
  readonly #endOffsets = new Map<number, number>()
  #acknowledged = 0
  #lastAckMs = Date.now()
  #maxAckGapMs = 0
  #maxConsumeGapMs = 0
  #isClosed = false

  constructor(path: string, partitions: number) {
    this.#file = createWriteStream(path)
    this.#partitions = Array.from({ length: partitions }, (_, partition) => partition)
  }

  /** Registers a producer that must make progress on every partition. */
  expectProducer(client: string): void {
    for (const partition of this.#partitions) this.#sentMs.set(`${client}/${partition}`, 0)
  }

  /** Registers a consumer that must make progress on every partition. */
  expectConsumer(client: string): void {
    for (const partition of this.#partitions) this.#positions.set(`${client}/${partition}`, 0)
  }

  /** Registers a group, whose positions persist across its members. */
  expectGroup(name: string): void {
    this.expectConsumer(name)
    for (const partition of this.#partitions) this.#readMs.set(`${name}/${partition}`, 0)
  }

  add(line: OperationLine): void {
    if (this.#isClosed) return
    this.#file.write(`${JSON.stringify(line)}\n`)
    switch (line.kind) {
      case 'send':
        this.#onSend(line)
        break
      case 'poll':
        this.#onPoll(line)
        break
      case 'assign':
        if (line.group === undefined) this.expectConsumer(line.client)
        break
      case 'healed':
        this.#isClosed = true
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

  /** By partition: the offset after the last acknowledged or consumed record. */
  get endOffsets(): number[] {
    return this.#partitions.map((partition) => this.#endOffsets.get(partition) ?? 0)
  }

  /** The number of acknowledged records. */
  get acknowledged(): number {
    return this.#acknowledged
  }

  /** Returns the longest period without an acknowledgement since the previous call. */
  takeMaxAckGapMs(): number {
    const longest = Math.max(this.#maxAckGapMs, Date.now() - this.#lastAckMs)
    this.#maxAckGapMs = 0
    return longest
  }

  /** The longest period in which a group received no records from a partition. */
  get maxConsumeGapMs(): number {
    return this.#maxConsumeGapMs
  }

  /** The `group/partition` keys that have received no records since `ms`. */
  unreadSince(ms: number): string[] {
    return [...this.#readMs].filter(([, readMs]) => readMs <= ms).map(([key]) => key)
  }

  /** The `producer/partition` keys with no acknowledged record sent after `ms`. */
  unacknowledgedSince(ms: number): string[] {
    return [...this.#sentMs].filter(([, sentMs]) => sentMs <= ms).map(([key]) => key)
  }

  /** The `consumer/partition` keys whose position is below the end offset. */
  lagging(): string[] {
    const isLagging = ([key, position]: [string, number]) =>
      position < (this.#endOffsets.get(Number(key.split('/')[1])) ?? 0)
    return [...this.#positions].filter(isLagging).map(([key]) => key)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    const finished = once(this.#file, 'finish')
    this.#file.end()
    await finished
  }

  #onSend({ client, partition, beginMs, count, result, offset = -1 }: Send): void {
    const key = `${client}/${partition}`
    const isAcknowledged = result === 'acknowledged'
    this.#sentMs.set(key, Math.max(this.#sentMs.get(key) ?? 0, isAcknowledged ? beginMs : 0))
    if (!isAcknowledged) return
    const nowMs = Date.now()
    this.#maxAckGapMs = Math.max(this.#maxAckGapMs, nowMs - this.#lastAckMs)
    this.#lastAckMs = nowMs
    this.#acknowledged += count
    if (offset >= 0) this.#advanceEndOffset(partition, offset + count)
  }

  #onPoll({ client, group, partition, records }: Poll): void {
    const last = records.at(-1)
    if (last === undefined) return
    const key = `${group ?? client}/${partition}`
    this.#positions.set(key, Math.max(this.#positions.get(key) ?? 0, last[0] + 1))
    if (group !== undefined) {
      const nowMs = Date.now()
      const previousMs = this.#readMs.get(key) || nowMs
      this.#maxConsumeGapMs = Math.max(this.#maxConsumeGapMs, nowMs - previousMs)
      this.#readMs.set(key, nowMs)
    }
    this.#advanceEndOffset(partition, last[0] + 1)
  }

  #advanceEndOffset(partition: number, end: number): void {
    this.#endOffsets.set(partition, Math.max(this.#endOffsets.get(partition) ?? 0, end))
  }
}

/** Runs the checker in a separate process that sees only the operation log. */
export async function runChecker(file: string): Promise<string> {
  const program = join(import.meta.dirname, 'checker/main.ts')
  const checker = spawn(process.execPath, [program, file], { stdio: ['ignore', 'pipe', 'inherit'] })
  const stdout = checker.stdout.setEncoding('utf8').toArray()
  const [code] = await once(checker, 'close')
  const findings = (await stdout).join('')
  return code === 0 || findings !== '' ? findings : `the checker exited with code ${code}`
}
