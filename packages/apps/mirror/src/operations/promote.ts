/** Makes mirror topics writable. Every step can be repeated after a failure. */

import { abortable } from '@naru/async'
import { sleep } from '@naru/base'
import { mirrorStateConfig } from '@naru/model'
import { HttpError } from '@naru/service-kit'
import { compareClusters } from '../comparison/comparison.ts'
import { isRequested, matches } from '../definition.ts'
import { deletedKeysOf, describeDeletedKeys } from '../deleted-keys.ts'
import { deletedError, messageOf } from '../errors.ts'
import { checksumAt } from '../logs.ts'
import { type Mirror, partitionsOf } from '../mirror.ts'
import { type Link, linkKey, type PromotedPartition, partitionKey } from '../store.ts'
import {
  type Alignment,
  applyAlignment,
  type GroupReset,
  groupsWithLocalOffsets,
  planPromotedOffsets,
  requireEmpty,
} from '../sync/group-alignment.ts'
import { shareGroupWarnings } from '../sync/group-sync.ts'
import { syncResources } from '../sync/resource-sync.ts'
import { mirrorStateOf } from '../sync/topic-configs.ts'
import { syncTopics } from '../sync/topic-sync.ts'

export interface Promotion {
  readonly topic: string
  readonly partitions: number
  /** The offsets that groups had committed on the target, and that the source's have replaced. */
  readonly resets: readonly GroupReset[]
  /** What was not copied. The same for all topics of a request. */
  readonly warnings: readonly string[]
}

type Outcome = Pick<Promotion, 'resets' | 'warnings'>

export interface PromotionOptions {
  /** The patterns that selected the links. */
  readonly topics: readonly string[]
  /** Promotes topics that have not caught up, or whose source is unreachable. */
  readonly force?: boolean
  /** Patterns of the groups that keep the offsets that they have on the target. */
  readonly keepGroups?: readonly string[]
  /** Only checks that the topics can be promoted. */
  readonly dryRun?: boolean
}

/** The source's logs must not grow for this long, since a mirror cannot fence its producers. */
const quietMs = 1000
const catchUpAttempts = 5
const stillReceiving = 'The source is still receiving records; stop its producers'
/** The time for which a forced promotion tries to copy group offsets. */
const forcedSyncMs = 5000

export async function promote(
  mirror: Mirror,
  links: readonly Link[],
  options: PromotionOptions,
): Promise<Promotion[]> {
  const { name, mode } = mirror.definition
  if (mode === 'prefixed')
    throw new HttpError(409, `Mirror ${name} is prefixed, so its topics are already writable`)
  const pending = links.filter(({ isPromoted }) => !isPromoted)
  const mirroring: Link[] = []
  for (const link of pending)
    if ((await stateOf(mirror, link)) === 'mirroring') mirroring.push(link)
  let outcome: Outcome = { resets: [], warnings: [] }
  if (mirroring.length > 0 && options.force) outcome = await salvage(mirror, mirroring, options)
  else if (mirroring.length > 0) {
    try {
      const skipped = await finishSync(mirror, pending, options.topics)
      await finishCopying(mirror, mirroring)
      const queues = await shareGroupWarnings(mirror, mirroring)
      const warnings = [...skipped, ...queues, ...(await syncResources(mirror))]
      outcome = { warnings, resets: await finishGroups(mirror, mirroring, options) }
    } catch (error) {
      throw new HttpError(409, `${messageOf(error)}. A forced promotion skips this check`)
    }
  }
  if (!options.dryRun) for (const link of pending) await promoteTopic(mirror, link)
  return links.map(({ topic, partitions }) => {
    const resets = outcome.resets.filter((reset) => reset.topic === topic)
    return { topic, partitions, resets, warnings: outcome.warnings }
  })
}

async function finishGroups(
  mirror: Mirror,
  links: readonly Link[],
  options: PromotionOptions,
): Promise<GroupReset[]> {
  const alignments = await planPromotedOffsets(mirror, links, isKeptBy(options))
  await requireEmpty(
    mirror.context.target,
    alignments.map(({ groupId }) => groupId),
  )
  if (!options.dryRun) for (const alignment of alignments) await applyAlignment(mirror, alignment)
  return alignments.flatMap(({ resets }) => resets)
}

/** Copies what the source still provides, and names the groups whose offsets may be wrong. */
async function salvage(
  mirror: Mirror,
  links: readonly Link[],
  options: PromotionOptions,
): Promise<Outcome> {
  const isKept = isKeptBy(options)
  const signal = AbortSignal.timeout(forcedSyncMs)
  const resets: GroupReset[] = []
  const warnings: string[] = []
  const resources = abortable(syncResources(mirror), signal).catch((error: unknown) => [
    `ACLs, quotas and schemas may be out of date: ${signal.aborted ? 'the source does not respond' : messageOf(error)}`,
  ])
  let alignments: Alignment[] = []
  try {
    alignments = await abortable(planPromotedOffsets(mirror, links, isKept), signal)
  } catch {
    const groupIds = await groupsWithLocalOffsets(mirror, links).catch((error: unknown) => {
      warnings.push(`Groups may keep offsets committed on the target: ${messageOf(error)}`)
      return []
    })
    for (const groupId of groupIds) {
      if (isKept(groupId)) continue
      warnings.push(
        `Group ${groupId} keeps offsets that it has committed on the target, because the source's are unavailable`,
      )
    }
  }
  for (const alignment of alignments) {
    try {
      await requireEmpty(mirror.context.target, [alignment.groupId])
      if (!options.dryRun) await applyAlignment(mirror, alignment)
      resets.push(...alignment.resets)
    } catch (error) {
      warnings.push(messageOf(error))
    }
  }
  return { resets, warnings: [...warnings, ...(await resources)] }
}

function isKeptBy({ keepGroups = [] }: PromotionOptions): (groupId: string) => boolean {
  return (groupId) => keepGroups.some((pattern) => matches(pattern, groupId))
}

/** Rejects if the copy was deleted: a topic of the same name does not have its records. */
async function stateOf({ context: { target } }: Mirror, link: Link): Promise<string> {
  if ((await target.admin.findTopic(link.topic))?.topicId !== link.targetTopicId)
    throw new HttpError(409, deletedError(link.topic).message)
  return mirrorStateOf(target, link.topic)
}

/** Rejects if `links` lack a requested topic or partition of the source. Returns warnings. */
async function finishSync(mirror: Mirror, links: readonly Link[], patterns: readonly string[]) {
  const comparison = await compareClusters(mirror, mirror.signal)
  const known = new Map(links.map(({ topic, partitions }) => [topic, partitions]))
  const requested = comparison.topics.filter(({ topic }) => isRequested(patterns, topic))
  const [error] = Object.values(await syncTopics(mirror, comparison, requested))
  if (error !== undefined) throw new Error(error)
  const added = mirror.activeLinks.find(
    ({ topic, partitions }) => isRequested(patterns, topic) && known.get(topic) !== partitions,
  )
  if (added !== undefined) throw new Error(`Topic ${added.topic} has new partitions; try again`)
  return comparison.omissions
}

/** Runs the pending audits itself, because a worker may rest for long between two of them. */
async function finishCopying(mirror: Mirror, links: readonly Link[]): Promise<void> {
  const ends = await waitUntilQuiet(mirror, links)
  const unaudited = links
    .flatMap((link) => partitionsOf(link).map((partition) => ({ link, partition })))
    .filter(({ link, partition }) => mirror.context.store.audits.has(partitionKey(link, partition)))
  for (const { link, partition } of unaudited) {
    const deletedKeys = await deletedKeysOf(mirror, { link, partition }, mirror.signal)
    if (deletedKeys === undefined) continue
    throw new Error(
      `Partition ${link.topic}:${partition}: ${describeDeletedKeys(deletedKeys, link)}`,
    )
  }
  if (unaudited.length > 0 && (await waitUntilQuiet(mirror, links)) !== ends)
    throw new Error(stillReceiving)
}

/** Resolves with the ends of the source's logs, once they are copied and no longer grow. */
async function waitUntilQuiet(mirror: Mirror, links: readonly Link[]): Promise<string> {
  let before: string | undefined
  for (let attempt = 1; ; attempt++) {
    if (attempt > 1) await sleep(mirror.context.clock, quietMs)
    const states = await Promise.all(links.map((link) => progressOf(mirror, link)))
    const problem = states.find(({ problem }) => problem !== undefined)?.problem
    const ends = states.map(({ sourceEnds }) => sourceEnds).join()
    if (problem === undefined && ends === before) return ends
    if (attempt === catchUpAttempts) throw new Error(problem ?? stillReceiving)
    before = ends
  }
}

async function progressOf(mirror: Mirror, link: Link) {
  const { target, store } = mirror.context
  const { topic } = link
  const source = await mirror.source()
  // The metadata that a client has cached may lack new partitions.
  const partitions = partitionsOf(link)
  const ends = await target.offsets(topic, 'latest', partitions)
  const stableEnds = await target.offsets(topic, 'latest', partitions, 'read_committed')
  const sourceEnds = await source.offsets(topic, 'latest', partitions)
  const problems = [...sourceEnds].flatMap(([partition, sourceEnd]) => {
    const subject = `Partition ${topic}:${partition}`
    const failure = store.failures.get(partitionKey(link, partition))
    const end = ends.get(partition) ?? 0n
    if (failure?.isPermanent) return `${subject} has stopped: ${failure.message}`
    if (end !== sourceEnd)
      return `${subject} ends at offset ${end}, but at ${sourceEnd} on the source`
    const audit = store.audits.get(partitionKey(link, partition))
    if (audit?.deletedKeys) return `${subject}: ${describeDeletedKeys(audit.deletedKeys, link)}`
    return stableEnds.get(partition) === end ? [] : `${subject} has an open transaction`
  })
  return { problem: problems[0], sourceEnds: [...sourceEnds.values()] }
}

async function promoteTopic(mirror: Mirror, link: Link): Promise<void> {
  const { target, store } = mirror.context
  const setState = (state?: string) =>
    target.admin.alterTopicConfigs(link.topic, { [mirrorStateConfig]: state })
  const state = await stateOf(mirror, link)
  const stored = store.promotions.get(link.targetTopicId)
  if (state === 'mirroring' || stored === undefined || stored.link.epoch !== link.epoch) {
    const partitions = state === 'mirroring' ? await promotedPartitions(mirror, link) : []
    const promotion = { link, partitions, include: mirror.definition.include ?? [] }
    await store.update(() => [store.promotions.record(link.targetTopicId, promotion)])
  }
  if (state !== 'none') {
    await setState('promoting')
    // The broker writes the promotion markers before it applies this change.
    await setState(undefined)
  }
  await store.update(() => {
    const { definition, activeLinks } = mirror
    const records = [store.links.record(linkKey(link), { ...link, isPromoted: true })]
    const isLast = activeLinks.length === 1 && activeLinks[0]?.topic === link.topic
    // From now on, the target owns its ACLs, quotas and schemas.
    if (isLast) records.push(store.mirrors.record(definition.name, { ...definition, include: [] }))
    return records
  })
}

async function promotedPartitions({ context: { target } }: Mirror, link: Link) {
  const { topic } = link
  const partitions = partitionsOf(link)
  // In this order, no transaction that is open at the end offset begins below the stable offset.
  const stableEnds = await target.offsets(topic, 'latest', partitions, 'read_committed')
  const ends = await target.offsets(topic, 'latest', partitions)
  const starts = await target.offsets(topic, 'earliest', partitions)
  const promoted: PromotedPartition[] = []
  for (const partition of partitions) {
    const end = ends.get(partition) ?? 0n
    const isEmpty = end <= (starts.get(partition) ?? 0n)
    const checksum = isEmpty ? undefined : await checksumAt(target, { topic, partition }, end - 1n)
    const lastStableOffset = Number(stableEnds.get(partition) ?? 0n)
    promoted.push({ endOffset: Number(end), lastStableOffset, ...(checksum && { checksum }) })
  }
  return promoted
}
