/** Computes a mirror's status from both clusters and the store. */

import { abortable } from '@naru/async'
import type { Client } from '@naru/client'
import { type Definition, type Resource, selectsTopic, targetTopicOf } from '../definition.ts'
import { describeDeletedKeys } from '../deleted-keys.ts'
import { copiedUpTo, type Offsets } from '../logs.ts'
import { type Mirror, partitionsOf } from '../mirror.ts'
import { type Link, partitionKey } from '../store.ts'

/** Offsets are the source's. A value is null if its cluster did not respond. */
export interface PartitionStatus {
  readonly partition: number
  /** The next offset to copy. */
  readonly position: number | null
  readonly sourceEnd: number | null
  readonly lag: number | null
  readonly error: string | null
}

export interface TopicStatus {
  readonly topic: string
  readonly targetTopic: string
  readonly state: 'starting' | 'mirroring' | 'failed' | 'removed' | 'promoted'
  readonly lag: number | null
  /** The error of the topic, or else of its first failed partition. */
  readonly error: string | null
  readonly partitions: readonly PartitionStatus[]
}

export interface MirrorStatus
  extends Pick<Definition, 'id' | 'name' | 'mode' | 'source' | 'groups'> {
  readonly patterns: readonly string[]
  readonly include: readonly Resource[]
  readonly lag: number | null
  readonly error: string | null
  /** What the mirror cannot copy, or may have missed. */
  readonly warnings: readonly string[]
  readonly topics: readonly TopicStatus[]
}

const timeoutMs = 4000

export async function statusOf(mirror: Mirror): Promise<MirrorStatus> {
  const { definition, context, links } = mirror
  const { id, name, mode, source, groups, topics: patterns, include = [] } = definition
  const errors = context.store.syncErrors.get(id)
  const topicErrors = new Map(Object.entries(errors?.topics ?? {}))
  const named = patterns.filter((pattern) => !pattern.includes('*'))
  const selected = [...named, ...topicErrors.keys()].filter((t) => selectsTopic(definition, t))
  const byTopic = new Map(links.map((link) => [link.topic, link]))
  const signal = AbortSignal.timeout(timeoutMs)
  const topics = await Promise.all(
    [...new Set([...selected, ...byTopic.keys()])].sort().map(async (topic) => {
      const link = byTopic.get(topic)
      const identity = { topic, targetTopic: targetTopicOf(definition, topic) }
      if (link?.isPromoted || !selectsTopic(definition, topic)) {
        const state = link?.isPromoted ? 'promoted' : 'removed'
        return { ...identity, state, lag: 0, error: null, partitions: [] } as const
      }
      const partitions = link === undefined ? [] : await partitionStatuses(mirror, link, signal)
      const error = topicErrors.get(topic) ?? partitions.find(({ error }) => error)?.error ?? null
      const state = error !== null ? 'failed' : link === undefined ? 'starting' : 'mirroring'
      const lag = link === undefined ? null : totalLag(partitions)
      return { ...identity, state, lag, error, partitions } as const
    }),
  )
  // Before the first pass, the topics that match a wildcard are unknown.
  const lag = errors === undefined ? null : totalLag(topics)
  const error = errors?.mirror ?? null
  const warnings = [...(errors?.warnings ?? []), ...pendingAudits(mirror)]
  return { id, name, mode, source, patterns, groups, include, lag, error, warnings, topics }
}

function pendingAudits({ activeLinks, context }: Mirror): string[] {
  return activeLinks.flatMap((link) => {
    const audits = partitionsOf(link).map((at) => context.store.audits.get(partitionKey(link, at)))
    if (!audits.some((audit) => audit && audit.deletedKeys === undefined)) return []
    return `Topic ${link.topic} may have missed tombstones; its keys are compared once it has caught up`
  })
}

async function partitionStatuses(
  mirror: Mirror,
  link: Link,
  signal: AbortSignal,
): Promise<PartitionStatus[]> {
  const { definition, context } = mirror
  const orUnknown = (offsets: Promise<Offsets>) => abortable(offsets, signal).catch(() => undefined)
  const fromSource = (read: (source: Client) => Promise<Offsets>) =>
    orUnknown(mirror.source().then((source) => read(source.withSignal(signal))))
  const isPrefixed = definition.mode === 'prefixed'
  const isolation = isPrefixed ? 'read_committed' : 'read_uncommitted'
  const positions = await orUnknown(copiedUpTo(mirror, link))
  const [starts, ends] = await Promise.all([
    fromSource((source) => source.offsets(link.topic, 'earliest', partitionsOf(link))),
    fromSource((source) => source.offsets(link.topic, 'latest', partitionsOf(link), isolation)),
  ])
  return partitionsOf(link).map((partition) => {
    const numberOf = (offsets?: Offsets) =>
      offsets?.has(partition) ? Number(offsets.get(partition)) : null
    const copied = numberOf(positions)
    const start = numberOf(starts)
    // A checkpoint advances only with a record, so it may be missing or below the log start.
    const isAtStart = isPrefixed && positions !== undefined && (copied ?? -1) < (start ?? -1)
    const position = isAtStart ? start : copied
    const sourceEnd = numberOf(ends)
    const lag = position === null || sourceEnd === null ? null : Math.max(0, sourceEnd - position)
    const key = partitionKey(link, partition)
    const { deletedKeys } = context.store.audits.get(key) ?? {}
    const error =
      context.store.failures.get(key)?.message ??
      (deletedKeys ? describeDeletedKeys(deletedKeys, link) : null)
    return { partition, position, sourceEnd, lag, error }
  })
}

function totalLag(parts: readonly { readonly lag: number | null }[]): number | null {
  return parts.reduce<number | null>(
    (sum, { lag }) => (sum === null || lag === null ? null : sum + lag),
    0,
  )
}
