/** Compares the committed records of a partition in both clusters. */
import { max, min } from '@naru/base'
import type { Client, TopicPartition } from '@naru/client'
import type { StoredRecord } from '@naru/records'
import { isRequested, selectsTopic } from '../definition.ts'
import { deletedKeysOf, describeDeletedKeys } from '../deleted-keys.ts'
import { failbackGuide, messageOf, recreatedError } from '../errors.ts'
import { isSameRecord, offsetOf } from '../logs.ts'
import type { Mirror } from '../mirror.ts'
import { type Link, partitionKey } from '../store.ts'
import { hasPolicy, mirrorStateOf } from '../sync/topic-configs.ts'

export interface Verification {
  readonly topic: string
  /** Null for a topic that has no copy. */
  readonly partition: number | null
  /** The number of records that are identical. */
  readonly records: number
  /** The first difference, or why the comparison failed. */
  readonly error: string | null
}

/** A range of each log that must hold the same records. Ends are exclusive. */
interface Span {
  readonly source: readonly [from: bigint, to: bigint]
  readonly target: readonly [from: bigint, to: bigint]
  /** Target offset minus source offset, if that is the same for all records. */
  readonly shift: bigint | undefined
  /** The target has records of its own here, and the source should have none. */
  readonly isAfterPromotion?: true
}

type Records = AsyncIterator<StoredRecord, undefined>

const isolationLevel = 'read_committed'

/** The requested topics that could not be created on the target. */
export function uncopiedTopics(mirror: Mirror, patterns: readonly string[]): Verification[] {
  const { definition, context, links } = mirror
  const copied = new Set(links.map(({ topic }) => topic))
  return Object.entries(context.store.syncErrors.get(definition.id)?.topics ?? {})
    .filter(([topic]) => !copied.has(topic))
    .filter(([topic]) => selectsTopic(definition, topic) && isRequested(patterns, topic))
    .map(([topic, error]) => ({ topic, partition: null, records: 0, error }))
}

/** Covers what has been copied and what both clusters still retain. */
export async function verifyPartition(
  mirror: Mirror,
  { link, partition }: { link: Link; partition: number },
  signal: AbortSignal,
): Promise<Verification> {
  const { target, store } = mirror.context
  const original = { topic: link.topic, partition }
  const copy = { topic: link.targetTopic, partition }
  let records = 0
  try {
    const source = await mirror.source()
    if ((await source.admin.describeTopic(link.topic)).topicId !== link.topicId)
      throw recreatedError(link.topic)
    const configs = await source.admin.describeTopicConfigs(link.topic)
    const isCompacted = hasPolicy(configs, 'compact')
    for (const span of await spansOf(mirror, { link, partition, isCompacted })) {
      await using originals = read(source, original, span.source, signal)
      await using copies = read(target, copy, span.target, signal)
      await compare(originals, copies, { ...span, isCompacted }, () => records++)
    }
    const failure = link.isPromoted ? undefined : store.failures.get(partitionKey(link, partition))
    if (failure?.isPermanent) return { ...original, records, error: failure.message }
    const deleted = isCompacted && (await deletedKeysOf(mirror, { link, partition }, signal))
    return { ...original, records, error: deleted ? describeDeletedKeys(deleted, link) : null }
  } catch (error) {
    return { ...original, records, error: messageOf(error) }
  }
}

async function spansOf(
  mirror: Mirror,
  { link, partition, isCompacted }: { link: Link; partition: number; isCompacted: boolean },
): Promise<Span[]> {
  const { target, store } = mirror.context
  const source = await mirror.source()
  const sourceStart = await offsetOf(source, { topic: link.topic, partition }, 'earliest')
  const targetStart = await offsetOf(target, { topic: link.targetTopic, partition }, 'earliest')
  const shifted = (from: bigint, to: bigint, shift: bigint): Span => {
    const start = max(from, max(sourceStart, targetStart - shift))
    return { source: [start, to], target: [start + shift, to + shift], shift }
  }
  if (mirror.definition.mode === 'preserve') {
    const stableEnd = async (client: Client) =>
      (await client.offsets(link.topic, 'latest', [partition], isolationLevel)).get(partition) ?? 0n
    // The target's end is read first, so that a source that ends before it has been truncated.
    const end = await stableEnd(target)
    if ((await mirrorStateOf(target, link.topic)) === 'mirroring') return [shifted(0n, end, 0n)]
    const sourceEnd = await stableEnd(source)
    const promotion = store.promotions.get(link.targetTopicId)
    const promoted = promotion?.link.epoch === link.epoch ? promotion?.partitions : undefined
    const copiedEnd = BigInt(promoted?.[partition]?.endOffset ?? min(end, sourceEnd))
    const copied = shifted(0n, min(copiedEnd, min(end, sourceEnd)), 0n)
    // After a failback, the source copies the target, and its own mirror verifies that.
    if ((await mirrorStateOf(source, link.topic)) === 'mirroring') return [copied]
    const from = max(copiedEnd, sourceStart)
    const range = [max(from, targetStart), min(end, sourceEnd)] as const
    return [copied, { source: [from, sourceEnd], target: range, shift: 0n, isAfterPromotion: true }]
  }
  const { offset = 0, runs = [] } = store.checkpoints.get(partitionKey(link, partition)) ?? {}
  const spans = runs
    .map(([from, to, count]) => shifted(BigInt(from), BigInt(from + count), BigInt(to - from)))
    .filter(({ source: [from, to] }) => from < to)
  const [first, last] = [spans[0], spans.at(-1)]
  // Compaction removes different records from each log, so they align only within known runs.
  if (isCompacted || first === undefined || last === undefined) return spans
  const sourceRange = [first.source[0], BigInt(offset)] as const
  return [{ source: sourceRange, target: [first.target[0], last.target[1]], shift: undefined }]
}

async function* read(
  client: Client,
  { topic, partition }: TopicPartition,
  [from, until]: Span['source'],
  signal: AbortSignal,
): AsyncGenerator<StoredRecord, undefined> {
  if (from >= until) return
  yield* client.consume(topic, { partitions: [partition], from, until, isolationLevel, signal })
  signal.throwIfAborted()
}

/** Throws at the first difference. */
async function compare(
  originals: Records,
  copies: Records,
  { shift, isAfterPromotion, isCompacted }: Span & { readonly isCompacted: boolean },
  onMatch: () => void,
): Promise<void> {
  let original = (await originals.next()).value
  let copy = (await copies.next()).value
  while (original !== undefined || copy !== undefined) {
    const distance =
      original && copy && shift !== undefined ? copy.offset - shift - original.offset : 0n
    const hasOriginal = original !== undefined && distance >= 0n
    const hasCopy = copy !== undefined && distance <= 0n
    if (isAfterPromotion) {
      if (original === undefined) return
      if (hasOriginal && !(hasCopy && copy && isSameRecord(original, copy))) {
        throw new Error(
          `The record at source offset ${original.offset} was not copied before the promotion; see ${failbackGuide}`,
        )
      }
    } else if (original && copy && distance === 0n) {
      if (!isSameRecord(original, copy))
        throw new Error(`The record at source offset ${original.offset} differs from its copy`)
      onMatch()
    } else if (!isCompacted) {
      throw new Error(
        hasOriginal
          ? `The record at source offset ${original?.offset} is missing on the target`
          : `The record at target offset ${copy?.offset} is missing on the source`,
      )
    }
    if (hasOriginal) original = (await originals.next()).value
    if (hasCopy) copy = (await copies.next()).value
  }
}
