/** The topics and groups of the migration benchmark, and what it observes about their copies. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Client, TopicPartition } from '@naru/client'
import { batchApi, type Result } from '@naru/client/internal'
import { timeoutFailure } from './load.ts'

const commitIntervalMs = 1000
const pollIntervalMs = 250
const timeoutMs = 600_000

/** Topics of one partition, each of which is read by one of the groups. */
export class Estate {
  readonly #source: Client
  readonly #target: Client
  readonly #signal: AbortSignal
  readonly #partitions: TopicPartition[]
  readonly #groups: { readonly groupId: string; readonly partitions: TopicPartition[] }[]
  #end = 0n

  constructor(
    { source, target }: { readonly source: Client; readonly target: Client },
    { topics, groups }: { readonly topics: number; readonly groups: number },
    signal: AbortSignal,
  ) {
    this.#source = source
    this.#target = target
    this.#signal = signal
    this.#partitions = Array.from({ length: topics }, (_, i) => ({ topic: `t${i}`, partition: 0 }))
    this.#groups = Array.from(
      Map.groupBy(this.#partitions, (_, i) => `g${i % groups}`),
      ([groupId, partitions]) => ({ groupId, partitions }),
    )
  }

  /** Writes enough records for the groups to commit a new offset throughout `durationMs`. */
  async create(durationMs: number): Promise<void> {
    const topics = this.#partitions.map(({ topic }) => ({
      name: topic,
      partitions: 1,
      configs: {},
    }))
    valuesOf(await this.#source[batchApi].topics().create(topics))
    await this.append(Math.ceil(durationMs / commitIntervalMs) + 1)
    await this.#commit(0)
  }

  async append(count: number): Promise<void> {
    await using producer = this.#source.producer()
    const records = this.#partitions.flatMap((at) => Array(count).fill({ ...at, value: 'order' }))
    await producer.sendAll(records)
    this.#end += BigInt(count)
  }

  /** Waits until the target has all records, and an offset for every group and partition. */
  async untilCopied(): Promise<void> {
    const topics = this.#target[batchApi].topics({ retryTimeoutMs: 0 })
    for (const deadlineMs = performance.now() + timeoutMs; performance.now() < deadlineMs;) {
      await sleep(2 * pollIntervalMs, undefined, { signal: this.#signal })
      const ends = await topics.offsets(this.#partitions, 'end')
      if (ends.every((end) => end === this.#end) && (await this.#lowestOffset()) >= 0) return
    }
    throw timeoutFailure(`The mirror did not catch up in ${timeoutMs / 1000} s`)
  }

  /**
   * Commits the next offset for every group once a second. Each sample is the time since the oldest
   * offset on the target was sent to the source, so it includes up to a second between commits.
   */
  async sampleOffsetAges(durationMs: number): Promise<number[]> {
    const options = { signal: this.#signal }
    const startMs = performance.now()
    const isRunning = () => performance.now() < startMs + durationMs
    const committedAtMs = [startMs]
    const agesMs: number[] = []
    const commit = async () => {
      while (isRunning()) {
        const offset = committedAtMs.push(performance.now()) - 1
        await Promise.all([this.#commit(offset), sleep(commitIntervalMs, undefined, options)])
      }
    }
    const sample = async () => {
      while (isRunning()) {
        const offset = await this.#lowestOffset()
        agesMs.push(performance.now() - (committedAtMs[offset] ?? startMs))
        await sleep(pollIntervalMs, undefined, options)
      }
    }
    await Promise.all([commit(), sample()])
    return agesMs
  }

  /** Rejects unless every topic of the target accepts a record. */
  async requireWritable(): Promise<void> {
    await using producer = this.#target.producer()
    await producer.sendAll(this.#partitions.map((at) => ({ ...at, value: 'promoted' })))
  }

  async #commit(offset: number): Promise<void> {
    const commits = this.#groups.map(({ groupId, partitions }) => ({
      groupId,
      offsets: partitions.map((at) => ({ ...at, offset: BigInt(offset) })),
    }))
    valuesOf(await this.#source[batchApi].groups().commit(commits))
  }

  /** -1 if the target lacks an offset. */
  async #lowestOffset(): Promise<number> {
    const offsets = valuesOf(await this.#target[batchApi].groups().offsets(this.#groups)).flat()
    if (offsets.length < this.#partitions.length) return -1
    return Math.min(...offsets.map(({ offset }) => Number(offset)))
  }
}

function valuesOf<T>(results: readonly Result<T>[]): T[] {
  return results.map((result) => {
    if (result instanceof Error) throw result
    return result
  })
}
