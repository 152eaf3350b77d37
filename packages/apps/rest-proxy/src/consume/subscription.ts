import { checkPatternSize, sleep } from '@naru/base'
import type { ConsumerGroupMetadata, GroupConsumer } from '@naru/client'
import { HttpError } from '@naru/service-kit'
import type { CallerContext } from '../context.ts'
import type { ReaderOptions, RecordReader } from './record-reader.ts'

export interface SubscriptionOptions extends ReaderOptions {
  readonly groupId: string
  readonly topics: readonly string[] | RegExp
}

const rejoinBackoffMs = 1000
const maxPatternInstructions = 1000

/** Keeps a reader assigned to its share of a group's partitions, also between requests. */
export class Subscription {
  readonly #context: CallerContext
  readonly #reader: RecordReader
  readonly #options: SubscriptionOptions
  readonly #closing = new AbortController()
  readonly #running: Promise<void>
  #member: GroupConsumer | undefined
  #failure: unknown

  constructor(context: CallerContext, reader: RecordReader, options: SubscriptionOptions) {
    this.#context = context
    this.#reader = reader
    this.#options = options
    this.#running = this.#run()
  }

  /** The subscribed topics; for a pattern, the topics of the assigned partitions. */
  get topics(): string[] {
    const { topics } = this.#options
    const assigned = this.#reader.positions.map(({ topic }) => topic)
    return [...new Set(topics instanceof RegExp ? assigned : topics)]
  }

  get groupMetadata(): ConsumerGroupMetadata | undefined {
    return this.#member?.groupMetadata
  }

  /** Throws each failure of the membership once. */
  throwIfFailed(): void {
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) throw failure
  }

  close(): Promise<void> {
    this.#closing.abort()
    return this.#running
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing
    while (!signal.aborted) {
      await this.#participate().catch((error: unknown) => {
        this.#failure = error
      })
      this.#member = undefined
      this.#reader.remove()
      await sleep(this.#context.clock, rejoinBackoffMs, signal)
    }
  }

  /**
   * Takes part in the group until the partitions are lost. The member pauses all of them, because
   * the reader does the fetching. `next()` thus yields no batch, and returns when the membership
   * ends.
   */
  async #participate(): Promise<void> {
    const { client, config } = this.#context
    const { groupId, topics, autoOffsetReset } = this.#options
    const lost = new AbortController()
    const member: GroupConsumer = client.consumer({
      groupId,
      commit: 'manual',
      isolationLevel: config['consumer.isolation.level'],
      strategies: ['cooperative-sticky', 'range'],
      onAssigned: (partitions) => {
        member.pause(partitions)
        this.#reader.seek(partitions)
      },
      onRevoked: (partitions) => this.#reader.remove(partitions),
      onLost: () => {
        this.#reader.remove()
        lost.abort()
      },
    })
    this.#member = member
    const signal = AbortSignal.any([this.#closing.signal, lost.signal])
    await member.batches(topics, { autoOffsetReset, signal }).next()
  }
}

/** Matches whole names with RE2, because an untrusted pattern could backtrack for hours. */
export async function compileTopicPattern(source: string): Promise<RegExp> {
  const { RE2JS } = await import('re2js')
  try {
    checkPatternSize(source)
    const pattern = RE2JS.compile(source)
    if (pattern.programSize() > maxPatternInstructions) throw new Error('too complex')
    // The client expects a RegExp. All its methods match through `exec`, so replacing that
    // suffices.
    const exec = (name: string) => (pattern.matches(name) ? /.*/.exec(name) : null)
    return Object.assign(/.*/, { exec })
  } catch (error) {
    throw new HttpError(422, `Invalid topic_pattern: ${(error as Error).message}`)
  }
}
