/**
 * Detects producers that put one key into different partitions. Each task sees only one partition,
 * so a join would then silently miss matches, and an aggregate would count the key in two places.
 *
 * Kafka's clients have three different default partitioners, and a record does not say which one
 * placed it. A task therefore keeps the *candidates*: a bit set of the partitioners that would have
 * put every key so far into its partition. The task stops when no candidate is left. It stores the
 * set in the metadata of its committed offsets.
 */
import { crc32 } from 'node:zlib'
import { partitionForKey } from '@naru/client'
import { MisplacedKeyError, ProcessingError, type RecordPosition } from '../errors.ts'
import type { Subtopology } from '../topology/plan.ts'
import type { TaskOptions } from './ports.ts'

/** Sarama takes the hash as a signed number, and the absolute value of the remainder. */
function fnv1a(key: Buffer): number {
  let hash = 0x811c9dc5 | 0
  for (const byte of key) hash = Math.imul(hash ^ byte, 0x01000193)
  return hash
}

/** The default partitioners of Kafka's clients. Keep the order: stored bit sets depend on it. */
const partitioners = [
  { name: 'murmur2 (Java)', partitionOf: partitionForKey },
  { name: 'CRC32 (librdkafka)', partitionOf: (key: Buffer, count: number) => crc32(key) % count },
  {
    name: 'FNV-1a (Sarama)',
    partitionOf: (key: Buffer, count: number) => Math.abs(fnv1a(key) % count),
  },
] as const

const allPartitioners = (1 << partitioners.length) - 1
const onlyMurmur2 = 1

const candidatesIn = (metadata: string) =>
  Number(/ partitioners=(\d+)/.exec(metadata)?.[1] ?? allPartitioners)

/** The partitioners among `candidates` that put `key` into `partition`. */
function narrowed(candidates: number, key: Buffer, partition: number, count: number): number {
  // librdkafka sends an empty key to a random partition, so such a key proves nothing.
  if (key.length === 0) return candidates
  let remaining = 0
  for (let index = 0; index < partitioners.length; index++) {
    if ((candidates & (1 << index)) === 0) continue
    if (partitioners[index]?.partitionOf(key, count) === partition) remaining |= 1 << index
  }
  return remaining
}

/** How many records of each partition a new application looks at before it processes any. */
export const sampleSize = 1000

export const checkedTopicsOf = ({ keyedGroups, upsertTopics, repartitionTopics }: Subtopology) =>
  [...keyedGroups.flat(), ...upsertTopics].filter((topic) => !repartitionTopics.includes(topic))

/** A bit for each partitioner that explains all `records` of a topic with `count` partitions. */
export function fittingPartitioners(
  records: readonly { readonly partition: number; readonly key: Buffer | null }[],
  count: number,
): number {
  return records.reduce(
    (fitting, { key, partition }) => (key ? narrowed(fitting, key, partition, count) : fitting),
    allPartitioners,
  )
}

/** The candidates that all tasks have committed for a topic, or undefined if none has committed. */
export function committedPartitioners(
  offsets: readonly { readonly metadata: string | null }[],
): number | undefined {
  const sets = offsets.flatMap(({ metadata }) => (metadata ? candidatesIn(metadata) : []))
  return sets.length === 0 ? undefined : sets.reduce((a, b) => a & b)
}

/** Whether murmur2 explains all keys of a checked partition, by its offset metadata. */
export const isPlacedByMurmur2 = (metadata: string) => (candidatesIn(metadata) & onlyMurmur2) !== 0

/** Whether the keys of a table's partition were checked from its start, by its offset metadata. */
export const isCheckedTable = (metadata: string) => metadata.includes(' keys=checked')

/** The partition count of a topic that had fewer partitions than its tasks, or infinity. */
export const placedCountOf = (metadata: string) =>
  Number(/ placed=(\d+)/.exec(metadata)?.[1] ?? Infinity)

/**
 * The topics that a task joins or aggregates by key, or reads as a table, without a repartitioning.
 * The result is only right if one partitioner wrote all of them, so each key narrows down which one
 * that can be.
 */
export class KeyPlacement {
  readonly #topics: readonly string[]
  readonly #partitionCount: number
  /**
   * Whether the topics have fewer partitions than there are tasks. Their partition count is then
   * committed too, because it cannot be inferred from that of the changelogs.
   */
  readonly #isNarrow: boolean
  /** A bit for each partitioner that agrees with all keys so far. */
  #candidates: number

  constructor(
    topics: readonly string[],
    partitionCount: number,
    isRepartitioned: boolean,
    tasks: number,
  ) {
    this.#isNarrow = partitionCount < tasks
    this.#topics = topics
    this.#partitionCount = partitionCount
    this.#candidates = isRepartitioned ? onlyMurmur2 : allPartitioners
  }

  /** The check of each input topic that needs one. */
  static byTopic(options: TaskOptions): Map<string, KeyPlacement> {
    const { subtopology, partitionCountOf, committed = [] } = options
    const checks = new Map<string, KeyPlacement>()
    const tasks = Math.max(...subtopology.sourceTopics.map((it) => partitionCountOf?.(it) ?? 1))
    for (const group of subtopology.keyedGroups) {
      const inputs = group.filter((topic) => !subtopology.hashedTopics.includes(topic))
      const count = partitionCountOf?.(group[0] as string) ?? 1
      const check = new KeyPlacement(group, count, inputs.length < group.length, tasks)
      if (tasks > 1) for (const topic of inputs) checks.set(topic, check)
    }
    for (const topic of subtopology.upsertTopics)
      checks.set(topic, new TablePlacement([topic], partitionCountOf?.(topic) ?? 1, false, tasks))
    // A misplaced key can fit another partitioner by chance. A task without committed candidates
    // therefore starts with the ones that fit all partitions of the topic.
    for (const [topic, check] of checks) {
      if (committed.some((it) => it.topic === topic && it.metadata !== '')) continue
      check.#candidates &= options.partitioners?.get(topic) ?? allPartitioners
    }
    return checks
  }

  /** @throws ProcessingError, which no error policy skips: other keys are affected too. */
  check(key: Buffer, position: RecordPosition): void {
    if (key.length === 0 || this.#partitionCount === 1) return
    const remaining = narrowed(this.#candidates, key, position.partition, this.#partitionCount)
    if (remaining === 0) throw new ProcessingError('process', position, this.#misplaced())
    this.#candidates = remaining
  }

  /** A field of the offset metadata, so that the evidence survives a restart. */
  encode(): string {
    const count = this.#isNarrow ? ` placed=${this.#partitionCount}` : ''
    return this.#candidates === allPartitioners
      ? count
      : `${count} partitioners=${this.#candidates}`
  }

  restore(metadata: string): void {
    // If the topology now repartitions one side of a join, only murmur2 is allowed. That may leave
    // no candidate, in which case the next key fails.
    this.#candidates &= candidatesIn(metadata)
  }

  #misplaced(): MisplacedKeyError {
    const names = partitioners.filter((_, index) => this.#candidates & (1 << index))
    const expected = names.map(({ name }) => name).join(' or ')
    const problem = expected
      ? `this key is not in the partition of ${expected}`
      : 'no default one explains the keys of all partitions'
    return new MisplacedKeyError(
      `The keys of ${this.#topics.join(' and ')} must have one partitioner, but ${problem}. Declare mixed partitioners if the topic has gained partitions or its producers differ, or a custom one if no key has ever changed its partition`,
    )
  }
}

/**
 * The check for a table that is neither joined nor aggregated by key. Earlier releases did not
 * check such keys, so an application may use a custom partitioner without declaring it. The check
 * stays off for a task that has committed offsets without it.
 */
class TablePlacement extends KeyPlacement {
  #isChecked = true

  override check(key: Buffer, position: RecordPosition): void {
    if (this.#isChecked) super.check(key, position)
  }

  override encode(): string {
    return this.#isChecked ? `${super.encode()} keys=checked` : ''
  }

  /** The metadata is empty after a reset. */
  override restore(metadata: string): void {
    this.#isChecked = metadata === '' || / (keys|partitioners)=/.test(metadata)
    super.restore(metadata)
  }
}
