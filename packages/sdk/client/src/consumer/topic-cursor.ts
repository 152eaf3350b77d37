/**
 * The position of a reader in a whole topic, as a string that its client can store:
 * `TOPIC_ID:PARTITION_COUNT:ENTRY,ENTRY`. An entry is `[PARTITION=]OFFSET.EPOCH`. Every message of
 * a stream may carry the cursor, and it must fit in an HTTP header, so numbers are in base 36, and
 * the partition is omitted if it follows the previous one. Clients of `Tail` rely on the commas.
 */
import { type KafkaError, kafkaErrors } from '@naru/model'
import { NaruError } from '../errors.ts'
import type { PartitionPosition } from './assignment.ts'
import { startOf } from './start-rule.ts'

export interface TopicIdentity {
  readonly name: string
  readonly topicId: string
  readonly partitionCount: number
}

export interface TopicCursor {
  /** The partition count tells a partition that is added later from one that was not selected. */
  readonly topic: TopicIdentity
  /** In partition order. */
  readonly positions: readonly PartitionPosition[]
}

const radix = 36
/** Bounds the work for the cursor of a deleted topic, whose partition count is unknown. */
const maxFormerPositions = 10_000
const headerPattern = /^([\w-]{1,36}):([\da-z]{1,6}):/
const entryPattern = /^(?:([\da-z]{1,6})=)?([\da-z]{1,13})\.(-1|[\da-z]{1,6})$/

/** A new value for one of the comma-separated items of a cursor. */
export interface CursorUpdate {
  readonly index: number
  readonly item: string
}

/** The items are joined in groups, so that a change costs little more than a copy of the text. */
const groupSize = 64

/** The text of a cursor whose topic and partitions stay the same, while its positions move. */
export class CursorText {
  readonly #header: string
  readonly #partitions: readonly number[]
  readonly #indexes: ReadonlyMap<number, number>
  readonly #items: string[]
  readonly #groups: string[] = []
  readonly #staleGroups = new Set<number>()
  readonly #updated = new Set<number>()
  #text = ''

  constructor({ topic, positions }: TopicCursor) {
    this.#header = `${topic.topicId}:${topic.partitionCount.toString(radix)}:`
    this.#partitions = positions.map(({ partition }) => partition)
    this.#indexes = new Map(this.#partitions.map((partition, index) => [partition, index]))
    this.#items = positions.map((position, index) => this.#format(position, index))
    for (let group = 0; group * groupSize < positions.length; group++) this.#staleGroups.add(group)
  }

  move(position: PartitionPosition): void {
    const index = this.#indexes.get(position.partition) as number
    const item = this.#format(position, index)
    if (item === this.#items[index]) return
    this.#items[index] = item
    this.#staleGroups.add(Math.floor(index / groupSize))
    this.#updated.add(index)
  }

  /** The items that have changed since the last call. */
  takeUpdates(): CursorUpdate[] {
    const updates = [...this.#updated].map((index) => ({ index, item: this.#items[index] ?? '' }))
    this.#updated.clear()
    return updates
  }

  toString(): string {
    if (this.#staleGroups.size === 0) return this.#text
    for (const group of this.#staleGroups)
      this.#groups[group] = this.#items.slice(group * groupSize, (group + 1) * groupSize).join()
    this.#staleGroups.clear()
    this.#text = this.#groups.join()
    return this.#text
  }

  #format({ partition, offset, leaderEpoch }: PartitionPosition, index: number): string {
    const header = index === 0 ? this.#header : ''
    const isImplied = partition === (this.#partitions[index - 1] ?? -1) + 1
    const prefix = isImplied ? '' : `${partition.toString(radix)}=`
    return `${header}${prefix}${offset.toString(radix)}.${leaderEpoch.toString(radix)}`
  }
}

/**
 * Parses an untrusted cursor of `topic`, whose partition count bounds the work. If the topic was
 * recreated, the result has the id of the former one.
 */
export function parseCursor(text: string, topic: TopicIdentity): TopicCursor {
  const malformed = () =>
    invalid('cursor', `The cursor must be one that a stream has sent, got ${text.slice(0, 80)}`)
  const [header, topicId = '', count = ''] = headerPattern.exec(text) ?? []
  if (header === undefined) throw malformed()
  const partitionCount = Number.parseInt(count, radix)
  if (topicId === topic.topicId && partitionCount > topic.partitionCount)
    throw unknownPartition(topic, partitionCount - 1)
  const positions: PartitionPosition[] = []
  const maxPositions = Math.min(partitionCount, Math.max(topic.partitionCount, maxFormerPositions))
  for (const entry of text.slice(header.length).split(',', maxPositions + 1)) {
    const [, index, digits, epoch = ''] = entryPattern.exec(entry) ?? []
    if (digits === undefined || positions.length === maxPositions) throw malformed()
    const next = (positions.at(-1)?.partition ?? -1) + 1
    const partition = index === undefined ? next : Number.parseInt(index, radix)
    const offset = parseBigInt(digits)
    const leaderEpoch = Number.parseInt(epoch, radix)
    if (partition < next || partition >= partitionCount) throw malformed()
    if (offset >= 2n ** 63n || leaderEpoch >= 2 ** 31) throw malformed()
    positions.push({ topic: topic.name, partition, offset, leaderEpoch })
  }
  return { topic: { ...topic, topicId, partitionCount }, positions }
}

export interface PartitionSelection {
  /** Default: all, including those that are added later. */
  readonly partitions?: readonly number[] | undefined
  /** Bounds the length of the cursor. */
  readonly maxPartitions?: number
}

/** The selected partitions, in order and without duplicates. */
export function selectPartitions(
  topic: TopicIdentity,
  { partitions, maxPartitions = Infinity }: PartitionSelection,
): number[] {
  const unknown = partitions?.find((index) => index < 0 || index >= topic.partitionCount)
  if (unknown !== undefined) throw unknownPartition(topic, unknown)
  const selected = [...new Set(partitions ?? Array(topic.partitionCount).keys())]
  if (selected.length <= maxPartitions) return selected.sort((a, b) => a - b)
  const message = `A stream must select at most ${maxPartitions} partitions, got ${selected.length}`
  throw invalid('partitions', message)
}

/** Where a cursor continues in each of `partitions`. Some may have been added since. */
export function continueAt(
  { topic, positions }: TopicCursor,
  partitions: readonly number[],
): PartitionPosition[] {
  const known = new Map(positions.map((position) => [position.partition, position]))
  return partitions.map((partition) => {
    const start = startOf(partition, topic.partitionCount, known.get(partition))
    if (start === 0n) return { topic: topic.name, partition, offset: start, leaderEpoch: -1 }
    if (start !== undefined) return start
    const message = `The cursor has no position in partition ${partition}; select only partitions of the stream that sent it`
    throw invalid('cursor', message)
  })
}

export function unknownTopic(topic: string): NaruError {
  const kafka = kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withDetails({ metadata: { topic } })
  return rejection(kafka, `Topic ${topic} does not exist`)
}

function unknownPartition({ name, partitionCount }: TopicIdentity, partition: number): NaruError {
  const metadata = { topic: name, partition: String(partition) }
  const message = `Topic ${name} has no partition ${partition} (partition count: ${partitionCount})`
  return rejection(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withDetails({ metadata }), message)
}

function invalid(field: string, message: string): NaruError {
  const kafka = kafkaErrors.INVALID_REQUEST.withDetails({ field })
  return new NaruError('NARU_INVALID', message, { kafka })
}

function rejection(kafka: KafkaError, message: string): NaruError {
  return new NaruError('NARU_BROKER', message, { kafka })
}

function parseBigInt(digits: string): bigint {
  let value = 0n
  for (const digit of digits) value = value * BigInt(radix) + BigInt(Number.parseInt(digit, radix))
  return value
}
