import { type Clock, max, min, sleep } from '@naru/base'
import { type Client, NaruError, type PartitionConsumer, type Position } from '@naru/client'
import { HttpError } from '@naru/service-kit'
import type { RecordsFrame } from '../api-types.ts'
import { sum } from '../cluster/summaries.ts'
import type { Search } from './search-request.ts'

/** How far before the end of the topic `newest` starts. */
const backlog = { unfiltered: 200, filtered: 20_000 }
const recoveryIntervalMs = 1000

interface Source {
  readonly client: Client
  readonly consumer: PartitionConsumer
  readonly topic: string
  readonly search: Search
}

/** Assigns the partitions of a search to its consumer, each as soon as it is available. */
export class SearchedPartitions {
  readonly #source: Source
  #ids: readonly number[] = []
  /** The end offset of each assigned partition at the time of its assignment. */
  readonly #ends = new Map<number, bigint>()

  constructor(source: Source) {
    this.#source = source
  }

  get unavailable(): number[] {
    return this.#ids.filter((id) => !this.#ends.has(id))
  }

  /** The number of records that are left in the assigned partitions. */
  get remaining(): number {
    const { consumer, topic, search } = this.#source
    return sum([...this.#ends], ([partition, initialEnd]) => {
      const current = consumer.endOffset({ topic, partition }) ?? initialEnd
      // A truncated log may never reach its initial end again.
      const end = search.follow ? current : min(current, initialEnd)
      return Math.max(0, Number(end - consumer.position({ topic, partition })))
    })
  }

  progress(): Pick<RecordsFrame, 'position' | 'remaining' | 'unavailable'> {
    const { consumer, topic } = this.#source
    const offsetOf = (partition: number) =>
      this.#ends.has(partition)
        ? String(consumer.position({ topic, partition }))
        : this.#resumeOffsetOf(partition)
    return {
      position: Object.fromEntries(this.#ids.map((id) => [id, offsetOf(id)])),
      remaining: this.remaining,
      unavailable: this.unavailable,
    }
  }

  /** Skips the partitions that have no leader, or whose leader does not respond. */
  async assignAvailable(): Promise<void> {
    const { client, topic, search } = this.#source
    const selected = (await client.admin.describeTopic(topic)).partitions.filter(
      ({ partition }) => (search.partition ?? partition) === partition,
    )
    if (selected.length === 0)
      throw new HttpError(404, `Topic ${topic} has no partition ${search.partition}`)
    if (this.#ids.length === 0) this.#ids = selected.map(({ partition }) => partition)
    const unavailable = new Set(this.unavailable)
    const online = selected.filter(
      ({ partition, leader }) => leader >= 0 && unavailable.has(partition),
    )
    const assignments = [...Map.groupBy(online, ({ leader }) => leader).values()].map((led) =>
      this.#assign(led.map(({ partition }) => partition)).catch((error: unknown) => {
        if (!NaruError.is(error) || !error.isRetriable) throw error
      }),
    )
    await Promise.all(assignments)
  }

  async assignOnRecovery(clock: Clock, signal: AbortSignal): Promise<void> {
    while (this.unavailable.length > 0) {
      await sleep(clock, recoveryIntervalMs, signal)
      if (signal.aborted) return
      // After any failure, the partitions are still reported as unavailable.
      await this.assignAvailable().catch(() => {})
    }
  }

  async #assign(ids: readonly number[]): Promise<void> {
    const { client, consumer, topic, search } = this.#source
    const { from, filter, where } = search
    const resolve = (position: Position) => client.offsets(topic, position, ids, 'read_committed')
    const [earliest, ends] = await Promise.all([resolve('earliest'), resolve('latest')])
    const isTime = typeof from === 'object' && 'timestampMs' in from
    const byTime = isTime ? await resolve({ timestamp: BigInt(from.timestampMs) }) : earliest
    const perPartition = Math.ceil(
      backlog[filter || where ? 'filtered' : 'unfiltered'] / this.#ids.length,
    )
    const requested = (id: number, end: bigint) => {
      if (from === 'newest') return end - BigInt(perPartition)
      if (typeof from === 'object' && 'offset' in from) return min(BigInt(from.offset), end)
      return byTime.get(id) ?? end
    }
    await consumer.assign(
      [...ends].map(([partition, end]) => {
        const first = max(requested(partition, end), earliest.get(partition) ?? 0n)
        // A position that has left the log is kept, so that the consumer reports the gap.
        return { topic, partition, offset: BigInt(this.#resumeOffsetOf(partition) ?? first) }
      }),
    )
    for (const [id, end] of ends) this.#ends.set(id, end)
  }

  /** Null if the partition starts at `from`. One that was added meanwhile is read in full. */
  #resumeOffsetOf(id: number): string | null {
    const { position } = this.#source.search
    if (position === undefined) return null
    return position[id] === undefined ? '0' : position[id]
  }
}
