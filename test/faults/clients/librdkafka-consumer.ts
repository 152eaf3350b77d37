/**
 * A librdkafka group consumer that is never restarted, so that a hang fails the run. It uses the
 * Python binding: kcat's librdkafka is too old to drop brokers that a Metadata response omits.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../../support/eventually.ts'
import { python } from '../../support/python-clients.ts'
import { ClientProcess } from './client-process.ts'
import type { Topic } from './kcat-reader.ts'

export class LibrdkafkaConsumer {
  readonly #process: ClientProcess
  readonly #logFile: string
  /** The first unconsumed offset of each partition. It does not advance past a skipped record. */
  readonly #positions: number[]

  constructor({ bootstrap, name, partitions }: Topic, logFile: string) {
    this.#logFile = logFile
    this.#positions = Array(partitions).fill(0)
    const script = join(import.meta.dirname, 'librdkafka-consumer.py')
    this.#process = new ClientProcess([python, script, bootstrap, name], logFile, (line) => {
      const [partition, offset] = line.split(' ').map(Number) as [number, number]
      if (this.#positions[partition] === offset) this.#positions[partition] = offset + 1
    })
  }

  /** Resolves once every record below `endOffsets`, indexed by partition, has been consumed. */
  async catchUp(endOffsets: readonly number[], timeoutMs: number): Promise<void> {
    const isCaughtUp = () =>
      endOffsets.every((end, partition) => (this.#positions[partition] ?? 0) >= end) || undefined
    try {
      await eventually('librdkafka catches up', isCaughtUp, timeoutMs)
    } catch (cause) {
      const message = `librdkafka is stuck at offsets ${this.#positions}, expected ${endOffsets}`
      const stderr = readFileSync(this.#logFile, 'utf8').slice(-4_000)
      throw new Error(`${message}\n${stderr}`, { cause })
    }
  }

  kill(): Promise<void> {
    return this.#process.kill()
  }
}
