/**
 * Reads the topics and groups of a mirror's source and target, and compares them. The periodic
 * synchronization applies the result, `status` prints it, and `promote` checks it before it makes
 * the copies writable.
 */
import { type Definition, selectsGroup, selectsTopic, targetTopicOf } from '../definition.ts'
import { linksOf, type Mirror } from '../mirror.ts'
import { completeComparison } from '../rollback/comparison.ts'
import { configTopic, linkTable, mirrorTable, readTables } from '../store.ts'
import { compareGroups, type GroupComparison } from './group-comparison.ts'
import { known, required, settle } from './result.ts'
import { type ClusterSnapshot, readCluster, unreachableCluster } from './snapshot.ts'
import { compareTopics, type Lineage, type TopicComparison } from './topic-comparison.ts'

export interface Comparison {
  /** The definition by which topics and groups were selected. */
  readonly definition: Definition
  /** When the reading of the source began, in milliseconds since the epoch. */
  readonly readAtMs: number
  readonly source: ClusterSnapshot
  readonly target: ClusterSnapshot
  readonly topics: readonly TopicComparison[]
  readonly groups: readonly GroupComparison[]
  /** What the mirror leaves out, as sentences. */
  readonly omissions: readonly string[]
  /** In a rollback, the topics that Naru has promoted and that are neither selected nor removed. */
  readonly unreversed?: readonly string[]
  /** In a rollback, the records that other producers have written on Kafka. */
  readonly foreignRecords?: number
}

export interface ComparisonOptions {
  /** The time for each cluster, after which the parts that have not been read are errors. */
  readonly timeoutMs?: number
  /** Replaces `timeoutMs` for the source. */
  readonly sourceTimeoutMs?: number
  /** Waits for transactions that are committing group offsets. */
  readonly requireStable?: boolean
  /** Also compares the groups that the mirror does not select. */
  readonly allGroups?: boolean
  /** Does not read ACLs, users and quotas. */
  readonly skipsResources?: boolean
}

const defaultTimeoutMs = 60_000

/**
 * Rejects only if `signal` aborts. The target is read after the source, so that it usually has the
 * records to which the source's group offsets refer. Under traffic, a copy may therefore end
 * beyond the end that was read from the source.
 */
export async function compareClusters(
  mirror: Mirror,
  signal: AbortSignal,
  {
    timeoutMs = defaultTimeoutMs,
    sourceTimeoutMs = timeoutMs,
    requireStable,
    allGroups = false,
    skipsResources = false,
  }: ComparisonOptions = {},
): Promise<Comparison> {
  const { definition, context } = mirror
  const { store, clock } = context
  using timers = new DisposableStack()
  const deadlineOf = (cluster: string, limitMs: number) => {
    const timeout = new AbortController()
    const abort = () => timeout.abort(new Error(`The ${cluster} did not respond in ${limitMs} ms`))
    timers.adopt(clock.setTimer(limitMs, abort), (timer) => timer.cancel())
    return AbortSignal.any([signal, timeout.signal])
  }
  const links = linksOf(store, definition)
  const byTopic = new Map(links.map((link) => [link.topic, link]))
  const isCompared = (topic: string) => byTopic.has(topic) || selectsTopic(definition, topic)
  const isRead = (groupId: string) => allGroups || selectsGroup(definition, groupId)
  const groups = allGroups || definition.groups.length > 0 ? isRead : undefined
  const resources = skipsResources ? [] : (definition.include ?? [])
  // The optional parts must leave time for the lineage, which is read after them.
  const optionalOf = (cluster: string, limitMs: number) => {
    return { resources, signal: deadlineOf(cluster, Math.ceil(limitMs / 2)) }
  }

  const readAtMs = clock.now()
  const sourceSignal = deadlineOf('source', sourceTimeoutMs)
  const client = await settle(mirror.source(), sourceSignal)
  const source =
    client instanceof Error
      ? unreachableCluster(client)
      : await readCluster(
          client,
          { groups, requireStable, topics: isCompared, signal: sourceSignal },
          optionalOf('source', sourceTimeoutMs),
        )
  const originals = [...(known(source.topics)?.keys() ?? [])]
  const names = [...originals, ...byTopic.keys(), ...definition.topics]
  const copies = new Set(names.map((topic) => targetTopicOf(definition, topic)))
  const needsLineage =
    definition.mode === 'rollback' ||
    originals.some((topic) => byTopic.get(topic)?.isPromoted !== false)
  const targetSelection = {
    groups,
    requireStable,
    topics: (topic: string) => copies.has(topic),
    signal: deadlineOf('target', timeoutMs),
  }
  const [target, lineage] = await Promise.all([
    readCluster(context.target, targetSelection, optionalOf('target', timeoutMs)),
    needsLineage ? settle(readLineage(mirror, source), sourceSignal) : undefined,
  ])
  signal.throwIfAborted()

  const observation = { definition, links, store, source, target, lineage, nowMs: clock.now() }
  const { topics, omissions, unreversed } = compareTopics(observation)
  const compared = { topics, groups: compareGroups(observation, topics), omissions, unreversed }
  const comparison = { definition, readAtMs, source, target, ...compared }
  if (definition.mode !== 'rollback') return comparison
  const completed = await completeComparison(mirror, comparison, deadlineOf('target', timeoutMs))
  signal.throwIfAborted()
  return completed
}

export async function readLineage(mirror: Mirror, snapshot: ClusterSnapshot): Promise<Lineage> {
  const client = await mirror.source()
  const [mirrors, table] = [mirrorTable(), linkTable()]
  const hasWorkers = required(snapshot.topicNames).includes(configTopic)
  const [source, target] = await Promise.all([
    client.admin.cluster.describe(),
    mirror.context.target.admin.cluster.describe(),
    hasWorkers && readTables(client, configTopic, [mirrors, table]),
  ])
  // Deleting a rollback ends it as a promotion does: Kafka's topics are the originals again.
  const current = table
    .values()
    .map((link) => (link.forks && !mirrors.has(link.mirror) ? { ...link, isPromoted: true } : link))
  const links = Map.groupBy(current, ({ targetTopic }) => targetTopic)
  return { sourceId: source.clusterId, targetId: target.clusterId, links }
}
