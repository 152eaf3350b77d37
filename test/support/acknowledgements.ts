/** The timestamped acknowledgements that a producer of numbered records received. */
import { connect } from '@naru/client'
import { eventually } from './eventually.ts'

export class Acknowledgements {
  readonly #topic: string
  readonly #acks: { readonly value: number; readonly atMs: number }[] = []

  constructor(topic: string) {
    this.#topic = topic
  }

  record(value: number): void {
    this.#acks.push({ value, atMs: performance.now() })
  }

  /** Resolves after `count` more acknowledgements. */
  async waitForMore(count: number): Promise<void> {
    const target = this.#acks.length + count
    await eventually(`${target} acknowledgements`, () => this.#acks.length >= target || undefined)
  }

  /** Resolves with the time of the first acknowledgement after `ms`. */
  firstAfter(ms: number): Promise<number> {
    return eventually('an acknowledgement', () => this.#acks.find(({ atMs }) => atMs > ms)?.atMs)
  }

  /** Returns the acknowledged values that are missing from the topic. */
  async findLost(bootstrap: string): Promise<number[]> {
    await using client = await connect(bootstrap, { retryTimeoutMs: 30_000 })
    const stored = new Set<number>()
    const options = { from: 'earliest', untilEnd: true } as const
    for await (const { value } of client.consume(this.#topic, options)) stored.add(Number(value))
    return this.#acks.map(({ value }) => value).filter((value) => !stored.has(value))
  }
}
