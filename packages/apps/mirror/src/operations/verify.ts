/**
 * Compares the committed records of a partition in both clusters. definition.ts explains the modes
 * of a mirror.
 */
import { mapConcurrently, SerialQueue } from '@naru/async'
import { max, min, sleep } from '@naru/base'
import { type Client, GapError, type TopicPartition } from '@naru/client'
import { batchApi, readPages } from '@naru/client/internal'
import type { StoredRecord } from '@naru/records'
import { type Comparison, compareClusters } from '../comparison/comparison.ts'
import { isRequested } from '../definition.ts'
import { deletedKeysOf, describeDeletedKeys } from '../deleted-keys.ts'
import { failbackGuide, messageOf, recreatedError } from '../errors.ts'
import { isSameRecord, offsetOf } from '../logs.ts'
import { type Mirror, partitionsOf } from '../mirror.ts'
import { verifyRollback } from '../rollback/verify.ts'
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
/** The number of partitions that are compared at a time. */
const concurrency = 8
const markerWaitMs = 10_000
const markerPollMs = 100

interface Subject {
  readonly link: Link
  readonly partition: number
  readonly isCompacted: boolean
  /** Whether the source has copied the target since the promotion. */
  readonly isReversed: boolean
}

export async function verify(
  mirror: Mirror,
  { links, patterns }: { readonly links: readonly Link[]; readonly patterns: readonly string[] },
  signal: AbortSignal,
): Promise<Verification[]> {
  const comparison = await compareClusters(mirror, signal)
  const uncopied = uncopiedTopics(mirror, comparison, patterns)
  const phases = new Map(comparison.topics.map(({ topic, phase }) => [topic, phase]))
  const partitions = links.flatMap((link) =>
    partitionsOf(link).map((partition) => ({ link, partition })),
  )
  // One at a time, because a comparison of keys holds up to two million of them.
  const audits = new SerialQueue()
  const compared = await mapConcurrently(partitions, concurrency, (at) => {
    signal.throwIfAborted()
    return verifyPartition(
      mirror,
      { ...at, isReversed: phases.get(at.link.topic) === 'reversed' },
      { audits, signal },
    )
  })
  return [...uncopied, ...compared]
}

/** The requested topics and partitions of the source that have no copy. */
function uncopiedTopics(
  mirror: Mirror,
  { definition, topics }: Comparison,
  patterns: readonly string[],
): Verification[] {
  const errors = new Map(
    Object.entries(mirror.context.store.syncErrors.get(definition.id)?.topics ?? {}),
  )
  return topics.flatMap(({ topic, link, phase, error, partitions }): Verification[] => {
    if (!isRequested(patterns, topic) || phase === 'removed' || phase === 'reversed') return []
    const missing = {
      topic,
      records: 0,
      error: errors.get(topic) ?? error?.message ?? 'The target has no copy',
    }
    if (link === undefined) return [{ ...missing, partition: null }]
    return partitions.slice(link.partitions).map(({ partition }) => ({ ...missing, partition }))
  })
}

/** Covers what has been copied and what both clusters still retain. */
async function verifyPartition(
  mirror: Mirror,
  { link, partition, isReversed }: Omit<Subject, 'isCompacted'>,
  { audits, signal }: { audits: SerialQueue; signal: AbortSignal },
): Promise<Verification> {
  const { store } = mirror.context
  const original = { topic: link.topic, partition }
  let records = 0
  try {
    const source = await mirror.source()
    if ((await source.admin.describeTopic(link.topic)).topicId !== link.topicId)
      throw recreatedError(link)
    const configs = await source.admin.describeTopicConfigs(link.topic)
    const isCompacted = hasPolicy(configs, 'compact')
    const compareLogs = mirror.definition.mode === 'rollback' ? verifyRollback : compareRetained
    await compareLogs(mirror, { link, partition, isCompacted, isReversed }, signal, () => records++)
    const failure = link.isPromoted ? undefined : store.failures.get(partitionKey(link, partition))
    if (failure?.isPermanent) return { ...original, records, error: failure.message }
    const deleted =
      isCompacted && (await audits.run(() => deletedKeysOf(mirror, { link, partition }, signal)))
    return { ...original, records, error: deleted ? describeDeletedKeys(deleted, link) : null }
  } catch (error) {
    return { ...original, records, error: messageOf(error) }
  }
}

/**
 * Continues at the new log start whenever retention overtakes a reader. That ends at the latest
 * when every record that existed at the beginning is deleted.
 */
async function compareRetained(
  mirror: Mirror,
  subject: Subject,
  signal: AbortSignal,
  onMatch: () => void,
): Promise<void> {
  const { link, partition, isCompacted } = subject
  const [source, { target }] = [await mirror.source(), mirror.context]
  const original = { topic: link.topic, partition }
  const copy = { topic: link.targetTopic, partition }
  let spans = await spansOf(mirror, subject)
  const end = spans.at(-1)?.source[1] ?? 0n
  do {
    try {
      for (const span of spans) {
        await using originals = read(source, original, span, { side: 'source', signal })
        await using copies = read(target, copy, span, { side: 'target', signal })
        await compare(originals, copies, { ...span, isCompacted }, onMatch)
      }
      return
    } catch (error) {
      if (!(error instanceof GapError) || error.kind !== 'deleted') throw error
      spans = await spansOf(mirror, subject)
    }
  } while (spans.some(({ source: [from] }) => from < end))
}

async function spansOf(
  mirror: Mirror,
  { link, partition, isCompacted, isReversed }: Subject,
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
    // After a reversal, the source copies the target, and its own mirror verifies that.
    if (isReversed) return [copied]
    const from = max(copiedEnd, sourceStart)
    const range = [max(from, targetStart), min(end, sourceEnd)] as const
    return [copied, { source: [from, sourceEnd], target: range, shift: 0n, isAfterPromotion: true }]
  }
  const { offset = 0, runs = [] } = store.checkpoints.get(partitionKey(link, partition)) ?? {}
  const spans = runs
    .map(([from, to, count]) => shifted(BigInt(from), BigInt(from + count), BigInt(to - from)))
    .filter(({ source: [from, to] }) => from < to)
  const [first, last] = [spans[0], spans.at(-1)]
  if (last !== undefined)
    await untilStable(mirror, { topic: link.targetTopic, partition }, last.target[1])
  // Compaction removes different records from each log, so they align only within known runs.
  if (isCompacted || first === undefined || last === undefined) return spans
  const sourceRange = [first.source[0], BigInt(offset)] as const
  return [{ source: sourceRange, target: [first.target[0], last.target[1]], shift: undefined }]
}

/**
 * A checkpoint can be visible before the records of its transaction are, because each partition
 * gets its marker separately. Reading at once would report those records as missing.
 */
async function untilStable({ context }: Mirror, at: TopicPartition, end: bigint): Promise<void> {
  const { target, clock } = context
  const deadlineMs = clock.monotonic() + markerWaitMs
  while (
    (await offsetOf(target, at, 'latest', isolationLevel)) < end &&
    clock.monotonic() < deadlineMs
  )
    await sleep(clock, markerPollMs)
}

async function* read(
  client: Client,
  at: TopicPartition,
  span: Span,
  { side, signal }: { side: 'source' | 'target'; signal: AbortSignal },
): AsyncGenerator<StoredRecord, undefined> {
  const [from, to] = span[side]
  try {
    for await (const page of readPages(client[batchApi].logs, { ...at, from, to }, { signal }))
      yield* page.records
  } catch (cause) {
    if (!(cause instanceof GapError) || cause.kind === 'deleted') throw cause
    const message = `The log was ${cause.kind}: offset ${cause.offset} is missing on the ${side}`
    throw new Error(message, { cause })
  }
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
