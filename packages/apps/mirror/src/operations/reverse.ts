/**
 * Implements `naru mirror reverse`. After a failover, applications write to the promoted copies on
 * the other cluster. This makes the local cluster, the mirror's former source, its target. On Naru,
 * the topics are truncated and mirrored again (failback/topic-reversal.ts). On Apache Kafka, a
 * rollback appends to them (rollback/start.ts). The epoch of a topic's link keeps a stale cluster
 * from becoming the source of a newer one.
 */
import type { Client, TopicView } from '@naru/client'
import { batchApi, checkUnprotected } from '@naru/client/internal'
import { mirrorStateConfig } from '@naru/model'
import { HttpError, isNaru, type Static, Type } from '@naru/service-kit'
import { required, zip } from '../comparison/result.ts'
import {
  type Definition,
  isRequested,
  matches,
  mirrorRequest,
  schemasTopic,
  withTopics,
} from '../definition.ts'
import { failbackGuide, messageOf } from '../errors.ts'
import { obsoleteLinks, survivorWarnings } from '../failback/deleted-topics.ts'
import {
  beginReversal,
  finishReversal,
  previewReversal,
  type ReversalOutcome,
  type ReversedTopic,
  storedPlan,
} from '../failback/topic-reversal.ts'
import { linksOf, Mirror, partitionsOf, type WorkerContext } from '../mirror.ts'
import { planRollback, startRollback } from '../rollback/start.ts'
import {
  configTopic,
  copiedSettingTable,
  type Link,
  linkKey,
  linkTable,
  mirrorTable,
  partitionKey,
  promotionTable,
  readTables,
  type StoredPromotion,
  stateTopic,
} from '../store.ts'
import { type GroupReset, requireEmpty } from '../sync/group-alignment.ts'
import { configValue, mirrorStateOf } from '../sync/topic-configs.ts'
import { defineMirror, validateMirror } from './definitions.ts'

const { source, sourceConfig, topics } = mirrorRequest.properties

const usage = `Call a worker of the former primary, with the current one as the source; see ${failbackGuide}`

export const reversalRequest = Type.Object(
  { source, sourceConfig, topics, dryRun: Type.Optional(Type.Boolean()) },
  { additionalProperties: false },
)

export interface Reversal {
  readonly topic: string
  /** The committed records that only this cluster had. */
  readonly savedRecords: number
  /**
   * The topic that holds the saved records at their original partitions and offsets. Null if there
   * were none.
   */
  readonly savedTopic: string | null
  /** By partition, the offset from which the mirror copies. Empty for a topic that was missing. */
  readonly resumeOffsets: readonly number[]
  readonly resets: readonly GroupReset[]
  /**
   * In a rollback to Apache Kafka, the records that Kafka has and Naru lacks. The first topic also
   * has the warnings about topics that cannot be reversed.
   */
  readonly warnings: readonly string[]
}

/** The mirror in the original direction, as the workers of the current primary have stored it. */
interface Original {
  /** Undefined if the mirror was deleted. */
  readonly definition: Definition | undefined
  readonly promotions: readonly (StoredPromotion & { readonly view: TopicView })[]
  /** The promoted topics that no longer exist there. */
  readonly deleted: readonly Link[]
}

interface ReversalPlan {
  readonly original: Original
  readonly definitionOf: () => Definition
  readonly dryRun: boolean
}

export async function reverse(
  context: WorkerContext,
  name: string,
  { dryRun = false, ...request }: Static<typeof reversalRequest>,
): Promise<Reversal[]> {
  const mode = (await isNaru(context.target)) ? 'preserve' : 'rollback'
  const blank: Definition = { ...defineMirror(context, { ...request, name, topics: [] }), mode }
  await validateMirror(context, blank)
  await using connection = new Mirror(context, blank)
  const original = await readOriginal(await connection.source(), name, request.topics)
  const definitionOf = () => reversedDefinition(context, blank, original, request.topics)
  await using mirror = new Mirror(context, definitionOf())
  const survivors = await survivorWarnings(context.target, original.deleted)
  const apply = mode === 'rollback' ? appendToKafka : reverseTopics
  const [first, ...rest] = await apply(mirror, { original, definitionOf, dryRun })
  return first === undefined
    ? []
    : [{ ...first, warnings: [...first.warnings, ...survivors] }, ...rest]
}

async function reverseTopics(
  mirror: Mirror,
  { original, definitionOf, dryRun }: ReversalPlan,
): Promise<Reversal[]> {
  const { context } = mirror
  const shared: ReversedTopic[] = []
  for (const promotion of original.promotions) shared.push(...(await toReverse(mirror, promotion)))
  const pending = shared.filter((topic) => !isReversed(mirror, topic))
  const outcomes = new Map<string, ReversalOutcome>()
  try {
    const names = new Set(pending.map(({ link }) => link.topic))
    await requireEmpty(context.target, names)
    for (const name of names)
      await checkUnprotected(context.target.admin.configs, name, `reverse topic ${name}`)
    // Make all topics read-only first, because a transaction may span several of them.
    if (!dryRun) for (const topic of pending) await beginReversal(mirror, topic)
    for (const topic of pending)
      outcomes.set(
        topic.link.topic,
        await (dryRun ? previewReversal : finishReversal)(mirror, topic),
      )
    if (!dryRun) await startCopying(mirror, { original, pending, definitionOf })
  } catch (error) {
    throw new HttpError(
      409,
      `${messageOf(error)}. The command can be repeated; see ${failbackGuide}`,
    )
  }
  return original.promotions.map(({ link: { topic } }) => {
    const candidate = shared.find(({ link }) => link.topic === topic)
    const { plan = candidate && storedPlan(mirror, candidate), resets = [] } =
      outcomes.get(topic) ?? {}
    const { savedTopic = null, partitions = [] } = plan ?? {}
    const savedRecords = partitions.reduce((sum, { records }) => sum + records, 0)
    const resumeOffsets = partitions.map(({ truncateTo }) => truncateTo)
    return { topic, savedRecords, savedTopic, resumeOffsets, resets, warnings: [] }
  })
}

/** Apache Kafka cannot be truncated, so the mirror appends to its topics as they are. */
async function appendToKafka(mirror: Mirror, request: ReversalPlan): Promise<Reversal[]> {
  const starts = await planRollback(mirror, request.original.promotions).catch((cause: unknown) => {
    throw new HttpError(409, messageOf(cause))
  })
  if (!request.dryRun) await startRollback(mirror, starts, request.definitionOf)
  return starts.map(({ topic, link, warnings }) => {
    const resumeOffsets = link?.forks?.map(({ source }) => source) ?? []
    return { topic, savedRecords: 0, savedTopic: null, resumeOffsets, resets: [], warnings }
  })
}

/** Selects the promoted topics that match `patterns`, sorted by name. */
async function readOriginal(
  source: Client,
  name: string,
  patterns: readonly string[],
): Promise<Original> {
  const views = await source.admin.listTopics()
  const [mirrors, links, stored] = [mirrorTable(), linkTable(), promotionTable()]
  if (views.some((view) => view.name === configTopic))
    await readTables(source, configTopic, [mirrors, links, stored])
  const linked: Original['promotions'][number][] = []
  for (const view of views.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    const promotion = stored.get(view.topicId)
    const link = links.get(linkKey({ mirror: name, topic: view.name })) ?? promotion?.link
    const isOwn = link?.mirror === name && link.targetTopicId === view.topicId
    if (!isOwn || !isRequested(patterns, view.name)) continue
    // A topic that was promoted by hand has no stored promotion, or one of an earlier epoch.
    const known = promotion?.link.epoch === link.epoch ? promotion : undefined
    linked.push({ include: [], partitions: [], ...known, link, view })
  }
  const existing = new Set(views.map(({ topicId }) => topicId))
  const deleted = [...links.values()].filter(
    (link) => link.mirror === name && link.isPromoted && !existing.has(link.targetTopicId),
  )
  const configs = await source[batchApi].topics().configs(linked.map(({ view }) => view.name))
  const promotions = zip(linked, configs).flatMap(([promotion, entries]) =>
    configValue(required(entries), mirrorStateConfig) === 'none' ? [promotion] : [],
  )
  const unknown = patterns.find(
    (entry) => !promotions.some(({ view }) => matches(entry, view.name)),
  )
  if (unknown === undefined && promotions.length > 0)
    return { definition: mirrors.get(name), promotions, deleted }
  const message = `The source has not promoted ${unknown ?? 'any topic'} of mirror ${name}. ${usage}`
  throw new HttpError(404, message)
}

/** Extends this cluster's mirror of that name, which an earlier failover may have left. */
function reversedDefinition(
  { store }: WorkerContext,
  blank: Definition,
  { definition, promotions }: Original,
  patterns: readonly string[],
): Definition {
  const { name, source, sourceConfig } = blank
  const existing = store.mirrors.get(name)
  const isSame = existing?.source === source && existing.sourceConfig === sourceConfig
  const isInUse = existing && linksOf(store, existing).some(({ isPromoted }) => !isPromoted)
  if (existing?.mode === 'prefixed' || (isInUse && !isSame))
    throw new HttpError(
      409,
      `Mirror ${name} already copies from ${existing.source} to this cluster`,
    )
  const { groups = blank.groups, excludedTopics = [], topics = [] } = definition ?? {}
  const base = isSame ? existing : { ...blank, groups, excludedTopics }
  const names = promotions.map(({ link }) => link.topic)
  const wildcards = patterns.length > 0 ? [] : topics.filter((entry) => entry.includes('*'))
  if (blank.mode === 'rollback') {
    // With `hasPromoted`, ACLs and quotas are only compared. Copying them back would undo the
    // revocations that keep producers away from Kafka.
    const compared = promotions.flatMap(({ include }) => include).filter((r) => r !== 'schemas')
    const include = [...new Set([...(existing?.include ?? []), ...compared])]
    return { ...withTopics(base, [...wildcards, ...names]), include, hasPromoted: true }
  }
  // Until its last topic is promoted, the original mirror still copies the included resources.
  const isCopiedThere = (definition?.include?.length ?? 0) > 0
  const included = isCopiedThere ? [] : promotions.flatMap(({ include }) => include)
  const include = [...new Set(included)].filter(
    (r) => r !== 'schemas' || !names.includes(schemasTopic),
  )
  return { ...withTopics(base, [...wildcards, ...names]), include, hasPromoted: false }
}

/** Returns nothing if this cluster has lost the topic. The mirror then copies it as a new one. */
async function toReverse(
  mirror: Mirror,
  { link: original, view: primary, partitions: promoted }: Original['promotions'][number],
): Promise<ReversedTopic[]> {
  const { target, store } = mirror.context
  const { topic } = original
  const view = await target.admin.findTopic(topic)
  const current = store.links.get(linkKey(original))
  const state = view && (await mirrorStateOf(target, topic))
  if (view === undefined) return []
  if (view.topicId !== original.topicId) {
    if (current?.targetTopicId === view.topicId && state === 'mirroring') return []
    const message = `Topic ${topic} is not the one that mirror ${original.mirror} has copied; check --url, or delete the topic to copy it again`
    throw new HttpError(409, message)
  }
  const source = await mirror.source()
  const { clusterId } = await source.admin.cluster.describe()
  const starts = await source.offsets(topic, 'earliest')
  const link = {
    ...original,
    topicId: primary.topicId,
    targetTopicId: view.topicId,
    partitions: Math.min(primary.partitions.length, view.partitions.length),
    startOffsets: primary.partitions.map(({ partition }) => Number(starts.get(partition) ?? 0)),
    origins: [clusterId],
    isPromoted: false,
    epoch: (original.epoch ?? 0) + 1,
  }
  const candidate = { link, view, promoted }
  const own = [current, store.promotions.get(view.topicId)?.link]
  const isNewer = own.some(
    (other) => other?.targetTopicId === view.topicId && (other.epoch ?? 0) >= link.epoch,
  )
  if (isNewer && state !== 'mirroring') {
    const message = `Topic ${topic} was promoted here after it was on the source; reverse the mirror on the source instead`
    throw new HttpError(409, message)
  }
  const isResumed = state === 'mirroring' && storedPlan(mirror, candidate) !== undefined
  if (state === 'none' || state === 'demoting' || isResumed) return [candidate]
  throw new HttpError(409, `Topic ${topic} is itself a mirror topic; promote it first`)
}

function isReversed({ context: { store } }: Mirror, { link }: ReversedTopic): boolean {
  const current = store.links.get(linkKey(link))
  return current?.targetTopicId === link.targetTopicId && current.epoch === link.epoch
}

async function startCopying(
  mirror: Mirror,
  {
    original,
    pending,
    definitionOf,
  }: {
    original: Original
    pending: readonly ReversedTopic[]
    definitionOf: () => Definition
  },
): Promise<void> {
  const { store } = mirror.context
  const links = pending.map(({ link }) => link)
  // Recorded failures stem from an earlier epoch, in which this cluster was the target too.
  const keys = links.flatMap((link) => partitionsOf(link).map((p) => partitionKey(link, p)))
  for (const key of keys.filter((key) => store.failures.has(key)))
    await store.report(store.failures.record(key, null))
  if (links.length > 0 && original.definition !== undefined)
    await inheritSettings(mirror, original.definition)
  const obsolete = await obsoleteLinks(mirror)
  await store.update(() => {
    const reversed = definitionOf()
    const definition = {
      ...reversed,
      topics: reversed.topics.filter((it) => !obsolete.gone.has(it)),
    }
    // Delete the old promoted links, which would keep a topic that is missing here from being
    // copied.
    const names = new Set(original.promotions.map(({ link }) => link.topic))
    const finished = linksOf(store, definition).filter((l) => l.isPromoted && names.has(l.topic))
    return [
      store.mirrors.record(definition.name, definition),
      ...[...finished, ...obsolete.links].map((link) => store.links.record(linkKey(link), null)),
      ...links.map((link) => store.links.record(linkKey(link), link)),
    ]
  })
}

/**
 * A mirror changes only the ACLs and quotas that it has copied itself. Takes over the original
 * mirror's list of those, so that the reversed mirror keeps them up to date.
 */
async function inheritSettings(mirror: Mirror, original: Definition): Promise<void> {
  const { store } = mirror.context
  const settings = copiedSettingTable()
  await readTables(await mirror.source(), stateTopic, [settings])
  const inherited = [...settings].filter(([key]) => key.startsWith(`${original.id}/`))
  await Promise.all(
    inherited.map(([key, value]) =>
      store.report(
        store.copiedSettings.record(key.replace(original.id, mirror.definition.id), value),
      ),
    ),
  )
}
