/** Writes numbered records with `acks=all`, and checks that every acknowledged one is stored. */
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { expect } from 'vitest'
import { eventually } from '../support/eventually.ts'
import type { ClientPod } from './client-pod.ts'
import { stepTimeoutMs } from './namespace.ts'
import { type NumberedRecord, violationsOf } from './numbered-records.ts'

export const topic = 'orders'
export const partitions = 6

export class Workload {
  readonly #client: ClientPod
  readonly #acknowledged: NumberedRecord[] = []
  readonly #lastAcknowledgedMs = new Map<number, number>()
  #longestStallMs = 0
  #writer: ChildProcessWithoutNullStreams | undefined
  #stderr = ''

  constructor(client: ClientPod) {
    this.#client = client
  }

  /** Starts a writer, which continues the numbers of the previous one. */
  async start(bootstrap = this.#client.bootstrap): Promise<void> {
    // The previous writer may have stored one more record than it has reported.
    const first = this.#acknowledged.reduce((max, { sequence }) => Math.max(max, sequence + 2), 0)
    const writer = this.#client.spawn('write', bootstrap, topic, `${partitions}`, `${first}`)
    this.#writer = writer
    writer.stderr.on('data', (text) => {
      this.#stderr += text
    })
    createInterface(writer.stdout).on('line', (line) => this.#record(JSON.parse(line)))
    await this.waitForProgress()
  }

  async stop(): Promise<void> {
    const writer = this.#writer
    this.#writer = undefined
    if (writer === undefined || writer.exitCode !== null) return
    writer.stdin.end()
    await once(writer, 'close')
    this.#lastAcknowledgedMs.clear()
  }

  /** Resolves once every partition has acknowledged a write that was sent after this call. */
  async waitForProgress(): Promise<void> {
    const start = this.#acknowledged.length
    const hasProgressed = () => {
      if (this.#writer?.exitCode !== null) throw new Error(`The writer failed: ${this.#stderr}`)
      const recent = Map.groupBy(this.#acknowledged.slice(start), ({ partition }) => partition)
      return [...recent.values()].filter(({ length }) => length >= 3).length === partitions
    }
    await eventually('writes to every partition', () => hasProgressed() || undefined, stepTimeoutMs)
  }

  /** Checks progress and all records, and returns a summary of the time since the last check. */
  async verify(bootstrap = this.#client.bootstrap): Promise<string> {
    await this.waitForProgress()
    const acknowledged = [...this.#acknowledged]
    const stored = (await this.#client.run('read', bootstrap, topic)).map((line) =>
      JSON.parse(line),
    )
    expect(violationsOf(acknowledged, stored)).toEqual([])
    const stall = (this.#longestStallMs / 1000).toFixed(1)
    this.#longestStallMs = 0
    return `${acknowledged.length} records verified, longest write stall ${stall} s`
  }

  #record(record: NumberedRecord): void {
    const nowMs = performance.now()
    const stallMs = nowMs - (this.#lastAcknowledgedMs.get(record.partition) ?? nowMs)
    this.#longestStallMs = Math.max(this.#longestStallMs, stallMs)
    this.#lastAcknowledgedMs.set(record.partition, nowMs)
    this.#acknowledged.push(record)
  }
}
