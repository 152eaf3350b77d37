/** Decides how many partitions each source has, and into which of them its producer puts a key. */
import { crc32 } from 'node:zlib'
import { SeededRandom } from '@naru/fakes'
import type { Source, Workload } from './data.ts'

type Partitioner = (key: Buffer, count: number, random: SeededRandom) => number | undefined

const fnv1a = (key: Buffer) =>
  key.reduce((hash, byte) => Math.imul(hash ^ byte, 0x01000193), 0x811c9dc5 | 0)

/** Undefined leaves the choice to the default partitioner, which is murmur2. */
const partitioners = {
  Java: () => undefined,
  librdkafka: (key, count) => crc32(key) % count,
  Sarama: (key, count) => Math.abs(fnv1a(key) % count),
  random: (_, count, random) => random.below(count),
} satisfies Record<string, Partitioner>

interface Layout {
  readonly partitions: number
  readonly partitioner: keyof typeof partitioners
}

export class Placement {
  readonly #random: SeededRandom
  readonly #layouts = new Map<Source, Layout>()

  constructor(seed: number, sources: readonly Source[], { partitions, events }: Workload) {
    const random = new SeededRandom(seed ^ 0x5eed)
    const haveEqualCounts = random.chance(0.6)
    for (const source of sources) {
      // Rows of one key in different partitions have no order but that of their record timestamps,
      // which are all equal if a column has the time.
      const isSorted =
        source.order === undefined &&
        source.timeType === undefined &&
        !events.some((it) => it.source === source && it.anomaly)
      const hashes = ['Java', 'librdkafka', 'Sarama'] as const
      this.#layouts.set(source, {
        partitions: haveEqualCounts ? partitions : 1 + random.below(partitions),
        partitioner: random.pick(!source.isTable || isSorted ? [...hashes, 'random'] : hashes),
      })
    }
    this.#random = random
  }

  /** Labels for the coverage. */
  get conditions(): string[] {
    const layouts = [...this.#layouts.values()]
    const names = new Set(layouts.map(({ partitioner }) => `${partitioner} partitioner`))
    const counts = new Set(layouts.map(({ partitions }) => partitions))
    return counts.size > 1 ? [...names, 'unequal partition counts'] : [...names]
  }

  countOf(source: Source, phase = 0): number {
    return this.#layouts.get(source)!.partitions + phase * (source.growth ?? 0)
  }

  partitionOf(source: Source, key: Buffer | null, count: number): number | undefined {
    const { partitioner } = this.#layouts.get(source)!
    return key === null ? undefined : partitioners[partitioner](key, count, this.#random)
  }
}
