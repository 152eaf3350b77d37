/** Creates, changes and deletes mirrors. definition.ts explains their modes. */
import { randomId } from '@naru/base'
import { HttpError, isNaru } from '@naru/service-kit'
import {
  type Definition,
  includes,
  isClusterState,
  type MirrorRequest,
  matches,
  resources,
  schemasTopic,
  selectsTopic,
  withoutTopics,
  withTopics,
} from '../definition.ts'
import { messageOf } from '../errors.ts'
import { hasPromoted, linksOf, Mirror, type WorkerContext } from '../mirror.ts'
import { rejectRegularExpressions } from '../selection.ts'
import { requireAllowedPath } from '../source-config.ts'
import { configTopic, type Link, linkKey, type Store } from '../store.ts'

export function requireMirror({ mirrors }: Store, name: string): Definition {
  const definition = mirrors.get(name)
  if (definition === undefined) throw new HttpError(404, `Mirror ${name} does not exist`)
  return definition
}

export function defineMirror({ random }: WorkerContext, request: MirrorRequest): Definition {
  rejectInternal(request.topics)
  rejectRegularExpressions([...request.topics, ...(request.groups ?? [])], [])
  const { mode = 'preserve', groups = ['*'] } = request
  const { include = mode === 'preserve' ? [...resources] : [] } = request
  if (mode === 'prefixed' && include.length > 0)
    throw new HttpError(422, `Only the mode preserve can copy ${include.join(', ')}`)
  const id = randomId(random)
  return withSchemas({ ...request, mode, groups, include, id, excludedTopics: [] }, [])
}

/**
 * Replaces the topic `_schemas` by the resource `schemas`, because the target's registry may be
 * using a topic of that name. A mirror that has already copied it as a topic continues to.
 */
function withSchemas(definition: Definition, links: readonly Link[]): Definition {
  const { mode, topics, include = [] } = definition
  const isLinked = links.some(({ topic }) => topic === schemasTopic)
  if (mode === 'prefixed' || isLinked || !topics.includes(schemasTopic)) return definition
  return {
    ...definition,
    topics: topics.filter((topic) => topic !== schemasTopic),
    include: [...new Set([...include, 'schemas' as const])],
  }
}

/** Rejects a mirror that cannot work, such as one whose source is unreachable. */
export async function validateMirror(
  context: WorkerContext,
  definition: Definition,
): Promise<void> {
  if (definition.sourceConfig)
    await requireAllowedPath(definition.sourceConfig, context.allowedPaths)
  if (definition.mode === 'preserve' && !(await isNaru(context.target)))
    throw new HttpError(422, 'Only a Naru target can preserve offsets; use the mode prefixed')
  await using mirror = new Mirror(context, definition)
  await mirror.source().catch((error: unknown) => {
    throw new HttpError(422, `Cannot connect to the source: ${messageOf(error)}`)
  })
  if (definition.mode !== 'prefixed') await requireOtherCluster(mirror)
  await validatePatterns(mirror, definition.topics)
}

/** Compares topic ids, because two clusters may be configured with the same cluster id. */
async function requireOtherCluster(mirror: Mirror): Promise<void> {
  const { topicId } = await mirror.context.target.admin.describeTopic(configTopic)
  const sourceTopics = await (await mirror.source()).admin.listTopics()
  if (!sourceTopics.some((topic) => topic.topicId === topicId)) return
  const message = `The source ${mirror.definition.source} is this worker's own cluster. --source must name the cluster to copy from, and --url a worker of the cluster to copy to`
  throw new HttpError(422, message)
}

/** Needs the source only for a pattern that may be meant as a regular expression. */
export async function validatePatterns(mirror: Mirror, patterns: readonly string[]): Promise<void> {
  if (!patterns.some((pattern) => pattern.includes('.*'))) return
  const topics = await (await mirror.source()).admin.listTopics()
  rejectRegularExpressions(
    patterns,
    topics.map(({ name }) => name),
  )
}

/** Returns false if a mirror of that name exists. */
export function createMirror({ mirrors, writer }: Store, definition: Definition): Promise<boolean> {
  return writer.write(() => {
    const isNew = !mirrors.has(definition.name)
    return { records: isNew ? [mirrors.record(definition.name, definition)] : [], result: isNew }
  })
}

export function addTopics(store: Store, name: string, patterns: readonly string[]): Promise<void> {
  rejectInternal(patterns)
  return store.update(() => {
    const definition = withAccessReports(store, withTopics(requireMirror(store, name), patterns))
    return [store.mirrors.record(name, withSchemas(definition, linksOf(store, definition)))]
  })
}

/**
 * The promotion of a mirror's last topic empties `include`. If another topic follows, its ACLs and
 * the quotas are compared again, so that the mirror reports what it no longer copies.
 */
function withAccessReports(store: Store, definition: Definition): Definition {
  if (!hasPromoted(store, definition)) return definition
  const earlier = [...store.promotions.values()]
    .flatMap(({ link, include }) => (link.mirror === definition.name ? include : []))
    .filter((resource) => resource !== 'schemas')
  return { ...definition, include: [...new Set([...(definition.include ?? []), ...earlier])] }
}

/** Keeps the links of unpromoted topics, so that adding one again resumes it. */
export function removeTopics(
  store: Store,
  name: string,
  patterns: readonly string[],
): Promise<void> {
  return store.update(() => {
    const before = requireMirror(store, name)
    const links = linksOf(store, before)
    const known = [...before.topics, ...links.map(({ topic }) => topic)]
    if (includes(before, 'schemas')) known.push(schemasTopic)
    const unknown = patterns.find(
      (pattern) => !known.some((entry) => matches(pattern, entry) || matches(entry, pattern)),
    )
    if (unknown !== undefined) throw new HttpError(404, `Mirror ${name} has no topic ${unknown}`)
    const stopsSchemas = patterns.includes(schemasTopic)
    const include = before.include?.filter((entry) => entry !== 'schemas' || !stopsSchemas) ?? []
    const after = {
      ...withoutTopics(before, patterns),
      include,
      hasPromoted: hasPromoted(store, before),
    }
    const finished = links.filter((link) => link.isPromoted && !selectsTopic(after, link.topic))
    return [
      store.mirrors.record(name, after),
      ...finished.map((link) => store.links.record(linkKey(link), null)),
    ]
  })
}

/** Links with checkpoints remain: they prevent loops, and let a successor resume. */
export async function deleteMirror({ store, target }: WorkerContext, name: string): Promise<void> {
  const topicIds = new Set((await target.admin.listTopics()).map(({ topicId }) => topicId))
  await store.update(() => {
    const definition = requireMirror(store, name)
    const links = definition.mode === 'preserve' ? linksOf(store, definition) : []
    const readOnly = links.find((link) => !link.isPromoted && topicIds.has(link.targetTopicId))
    if (readOnly !== undefined) {
      const message = `Topic ${readOnly.topic} would stay read-only; promote it, or remove it from the mirror and delete it`
      throw new HttpError(409, message)
    }
    return [
      store.mirrors.record(name, null),
      ...links.map((link) => store.links.record(linkKey(link), null)),
    ]
  })
}

function rejectInternal(patterns: readonly string[]): void {
  const topic = patterns.find(isClusterState)
  if (topic !== undefined) throw new HttpError(422, `Cannot mirror the internal topic ${topic}`)
}
