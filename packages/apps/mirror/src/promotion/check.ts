/**
 * Checks that a mirror's topics can be promoted without losing records.
 *
 * Whatever reaches the source after a promotion stays behind, and a mirror cannot stop the source's
 * producers. The check therefore compares the clusters repeatedly, until the source's logs have
 * stopped growing and there is no obstacle. A *fingerprint*, the hash of the topic ids and the
 * source's log ends, shows whether anything has changed between two comparisons. The check writes
 * only what the periodic synchronization would write, so it can be repeated freely.
 *
 * Invariant: unless the promotion is forced, a plan that ends the copying of a topic has no
 * obstacle. `promote` asserts this before it changes anything.
 *
 * For example, the first comparison finds that `orders` ends at 500 on the source, and at 480 on
 * the target. A second later, both end at 500. The fingerprint is the same and the lag is gone, so
 * the check passes. If the source were still growing in the fifth round, the check would fail and
 * ask the operator to stop the producers. A forced check compares once, and turns obstacles into
 * warnings, because the source may be gone for good.
 */
import { hash } from 'node:crypto'
import { sleep } from '@naru/base'
import { type Comparison, compareClusters } from '../comparison/comparison.ts'
import { known, required, settle } from '../comparison/result.ts'
import { lateWriteWarning } from '../comparison/topic-comparison.ts'
import { isRequested, selectsTopic } from '../definition.ts'
import { deletedKeysOf, describeDeletedKeys } from '../deleted-keys.ts'
import { type Mirror, partitionsOf } from '../mirror.ts'
import { listNames, requestedLinks, unselectedTopics } from '../selection.ts'
import { type Link, partitionKey } from '../store.ts'
import { syncResources } from '../sync/resource-sync.ts'
import { syncTopics } from '../sync/topic-sync.ts'
import { type GroupFindings, groupFindings } from './group-findings.ts'
import type { PromotionControl, PromotionRequest } from './protocol.ts'
import {
  isTakenOver,
  type LinkedTopic,
  type Obstacle,
  pendingTopics,
  topicObstacles,
} from './topic-findings.ts'

export interface PromotionPlan extends GroupFindings {
  readonly comparison: Comparison
  /** The topics to report as promoted. */
  readonly links: readonly Link[]
  /** The topics that the store does not have as promoted yet. */
  readonly pending: readonly LinkedTopic[]
  /** The ends of the source's logs, for each topic that is still being copied. */
  readonly sourceEnds: ReadonlyMap<string, string>
  readonly fingerprint: string
}

/** How long the source's logs must stay unchanged for its producers to count as stopped. */
const quietMs = 1000
const maxRounds = 5
const maxListedObstacles = 50
/** The time for which a forced promotion waits for the source. */
const forcedWaitMs = 5000
/**
 * Appended to the fingerprint of a forced dry run that could not reach the source. The promotion
 * that follows then waits only `offlineWaitMs`, so that a failover does not time out twice.
 */
const offlineSuffix = '-offline'
const offlineWaitMs = 500
const changed = 'The topics or their records have changed since the check; run the command again'

/** Rejects with all obstacles, one per line, unless the promotion is forced. */
export async function checkPromotion(
  mirror: Mirror,
  request: PromotionRequest,
  control: PromotionControl,
): Promise<PromotionPlan> {
  const { signal } = control
  control.onStep('comparing')
  if (request.force) return checkForced(mirror, request, signal)
  const plan = await untilQuiet(mirror, request, signal)
  // Compaction may have removed a tombstone before it was copied, which leaves a deleted key in the
  // copy. An audit compares the keys of the partitions where that is possible.
  const unaudited = plan.pending
    .flatMap(({ link }) => partitionsOf(link).map((partition) => ({ link, partition })))
    .filter(({ link, partition }) => mirror.context.store.audits.has(partitionKey(link, partition)))
  // The dry run that returned the fingerprint has audited the same records.
  if (unaudited.length === 0 || request.fingerprint !== undefined) return plan
  // Workers audit in the background too, but their next audit may be a long time away.
  control.onStep('auditing')
  for (const { link, partition } of unaudited) {
    const deleted = await deletedKeysOf(mirror, { link, partition }, signal)
    if (deleted === undefined) continue
    throw rejection([
      { message: `Partition ${link.topic}:${partition}: ${describeDeletedKeys(deleted, link)}` },
    ])
  }
  return untilQuiet(mirror, { ...request, fingerprint: plan.fingerprint }, signal)
}

/**
 * Compares the clusters until two comparisons in a row find the same log ends, and the second has
 * no obstacle. The fingerprint of an earlier check counts as the first.
 */
async function untilQuiet(mirror: Mirror, request: PromotionRequest, signal: AbortSignal) {
  let previous: PromotionPlan | undefined
  for (let round = 1; ; round++) {
    const comparison = await compareClusters(mirror, signal, {
      requireStable: true,
      allGroups: true,
    })
    const plan = planOf(mirror, comparison, request)
    const { obstacles, sourceEnds, fingerprint } = plan
    // An earlier promotion has already ended the copying, and can finish without the source.
    if (sourceEnds.size === 0 && (obstacles.length === 0 || !known(comparison.source.topics)))
      return plan
    if (!known(comparison.source.topics)) throw rejection(obstacles)
    await Promise.all([finishTopics(mirror, plan, request), finishResources(mirror, plan, signal)])
    const expected = request.fingerprint ?? previous?.fingerprint
    if (fingerprint === expected && obstacles.length === 0) return plan
    if (request.fingerprint !== undefined && fingerprint !== expected) throw new Error(changed)
    // An obstacle that waiting cannot remove still gets a second round, so that the operator learns
    // about running producers in the same error.
    const isLasting = expected !== undefined && obstacles.some(({ isTransient }) => !isTransient)
    if (isLasting || round === maxRounds)
      throw rejection([...growthOf(previous, plan), ...obstacles])
    previous = plan
    await sleep(mirror.context.clock, quietMs, signal)
    signal.throwIfAborted()
  }
}

async function checkForced(mirror: Mirror, request: PromotionRequest, signal: AbortSignal) {
  const sourceTimeoutMs = request.fingerprint?.endsWith(offlineSuffix)
    ? offlineWaitMs
    : forcedWaitMs
  const comparison = await compareClusters(mirror, signal, { sourceTimeoutMs, allGroups: true })
  const plan = planOf(mirror, comparison, request)
  if (request.fingerprint?.startsWith(plan.fingerprint) === false) throw new Error(changed)
  const isOffline = comparison.source.topics instanceof Error
  const lastPass = mirror.context.store.syncErrors.get(comparison.definition.id)
  if (isOffline) plan.warnings.push(...(lastPass?.warnings ?? []))
  else
    await finishResources(
      mirror,
      plan,
      AbortSignal.any([signal, AbortSignal.timeout(forcedWaitMs)]),
    )
  const warnings = [...plan.obstacles.map(({ message }) => message), ...plan.warnings]
  return { ...plan, warnings, fingerprint: plan.fingerprint + (isOffline ? offlineSuffix : '') }
}

function planOf(mirror: Mirror, comparison: Comparison, request: PromotionRequest): PromotionPlan {
  const { store } = mirror.context
  const { definition, source, omissions } = comparison
  const { topics: patterns, force = false } = request
  required(comparison.target.topics)
  const requested = requestedLinks(
    comparison.definition,
    comparison.topics.flatMap(({ link }) => link ?? []),
    patterns,
  )
  const pending = pendingTopics(comparison, requested)
  const links =
    patterns.length > 0 || pending.length === 0 ? requested : pending.map(({ link }) => link)
  const topics = pending.filter((topic) => !isTakenOver(definition, topic))
  const groups = groupFindings(comparison, store, { topics, request })
  const obstacles = [
    ...groups.obstacles,
    ...topicObstacles(comparison, store, { topics, patterns }),
  ]
  const warnings = [
    ...groups.warnings,
    ...omissions,
    ...comparison.topics.flatMap(lateWriteWarning),
  ]
  const names = new Set(requested.map(({ topic }) => topic))
  // Topics can be promoted in stages. The last stage warns of the topics that no stage has covered.
  const isLast = comparison.topics.every(
    ({ topic, phase }) => phase !== 'active' || names.has(topic),
  )
  const uncopied = comparison.topics.flatMap(({ topic, phase }) =>
    phase === 'new' && !isRequested(patterns, topic) ? topic : [],
  )
  if (isLast && uncopied.length > 0)
    warnings.push(`These selected topics have no copy yet: ${listNames(uncopied)}`)
  const siblings = [...store.mirrors.values()].filter(
    (other) => other.source === definition.source && other.mode === definition.mode,
  )
  const unselected = unselectedTopics(definition, known(source.topicNames) ?? []).filter(
    (topic) =>
      (isLast || isRequested(patterns, topic)) &&
      !names.has(topic) &&
      !siblings.some((other) => selectsTopic(other, topic)),
  )
  if (unselected.length > 0)
    warnings.push(
      `The mirror does not select these topics, which stay behind: ${listNames(unselected)}`,
    )
  if (pending.length === 0) warnings.push('The topics were already promoted')
  const sourceEnds = new Map(
    topics.map(({ topic, partitions }) => [
      topic,
      partitions.map((at) => known(at.source)?.end).join(),
    ]),
  )
  const identity = [links.map(({ targetTopicId }) => targetTopicId), force || [...sourceEnds]]
  const fingerprint = hash('sha256', JSON.stringify(identity))
  return { ...groups, comparison, links, pending, obstacles, warnings, sourceEnds, fingerprint }
}

/** Copies the latest topics, partitions and configs, and adds the failures to the plan. */
async function finishTopics(mirror: Mirror, plan: PromotionPlan, request: PromotionRequest) {
  const requested = plan.comparison.topics.filter(({ topic }) => isRequested(request.topics, topic))
  const errors = new Map(Object.entries(await syncTopics(mirror, plan.comparison, requested)))
  for (const { topic, error } of requested) {
    const message = errors.get(topic)
    if (message !== undefined && error === undefined) plan.obstacles.push({ message })
  }
}

/** Copies the latest ACLs, quotas and schemas, and adds what is left out to the plan. */
async function finishResources(mirror: Mirror, plan: PromotionPlan, signal: AbortSignal) {
  const warnings = await settle(syncResources(mirror, plan.comparison), signal)
  if (warnings instanceof Error)
    plan.obstacles.push({
      message: `ACLs, quotas and schemas may be out of date: ${warnings.message}`,
    })
  else plan.warnings.push(...warnings)
}

function growthOf(before: PromotionPlan | undefined, after: PromotionPlan): Obstacle[] {
  const growing = [...after.sourceEnds].flatMap(([topic, ends]) =>
    (before?.sourceEnds.get(topic) ?? ends) === ends ? [] : topic,
  )
  const message = `The source is still receiving records; stop the producers of ${listNames(growing)}`
  return growing.length === 0 ? [] : [{ message }]
}

function rejection(obstacles: readonly Obstacle[]): Error {
  if (obstacles.length === 0) return new Error(changed)
  // The lag of many partitions must not hide what the operator has to act on.
  const sorted = obstacles.toSorted(
    (a, b) => Number(a.isTransient ?? 0) - Number(b.isTransient ?? 0),
  )
  const lines = sorted.slice(0, maxListedObstacles).map(({ message }) => message)
  if (sorted.length > lines.length)
    lines.push(`and ${sorted.length - lines.length} more; --force --dry-run lists all`)
  return new Error(lines.join('\n'))
}
