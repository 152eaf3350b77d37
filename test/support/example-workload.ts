/**
 * Runs a pair of example programs: a producer that sends consecutive numbers one at a time, and a
 * group consumer.
 */
import type { ChildProcessWithoutNullStreams } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { type Language, startExample } from './example-programs.ts'

const pauseMs = 100

export class ExampleWorkload implements AsyncDisposable {
  readonly topic: string
  /** The location of each number, as `TOPIC/PARTITION@OFFSET`. */
  readonly written: string[] = []
  /** The first value consumed at each location. Records may be redelivered. */
  readonly read = new Map<string, number>()
  /** Whether the producer pauses between records. Otherwise one is always in flight. */
  isPaced = true
  readonly #producer: ChildProcessWithoutNullStreams
  readonly #consumer: ChildProcessWithoutNullStreams
  #stderr = ''

  constructor(language: Language, brokers: string) {
    this.topic = `from-${language}`
    this.#producer = startExample(language, ['produce', this.topic], brokers)
    this.#consumer = startExample(language, ['consume', this.topic, `of-${language}`], brokers)
    for (const { stderr } of [this.#producer, this.#consumer]) {
      stderr.on('data', (chunk) => {
        this.#stderr += chunk
      })
    }
    createInterface(this.#producer.stdout).on('line', (location) => {
      this.written.push(location)
      if (this.isPaced) setTimeout(() => this.#writeNext(), pauseMs)
      else this.#writeNext()
    })
    createInterface(this.#consumer.stdout).on('line', (line) => {
      const [location = '', value = ''] = line.split('  ')
      if (!this.read.has(location)) this.read.set(location, Number(value))
    })
    this.#writeNext()
  }

  /** The error output if either program has exited; otherwise empty. */
  get failure(): string {
    const hasExited = [this.#producer, this.#consumer].some(({ exitCode }) => exitCode !== null)
    return hasExited ? `An example program exited: ${this.#stderr}` : ''
  }

  /** Resolves with the producer's exit code after its last record is acknowledged. */
  async stopWriting(): Promise<number> {
    this.#producer.stdin.end()
    const [code] = await once(this.#producer, 'close')
    return code
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const running = [this.#producer, this.#consumer].filter(({ exitCode }) => exitCode === null)
    await Promise.all(running.map((child) => [child.kill('SIGKILL'), once(child, 'close')][1]))
  }

  #writeNext(): void {
    if (this.#producer.stdin.writable) this.#producer.stdin.write(`${this.written.length}\n`)
  }
}
