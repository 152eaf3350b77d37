/** Creates, changes and deletes mirrors. */
import { randomId } from '@naru/base'
import { isInternalTopic } from '@naru/model'
import { HttpError, type StoreRecord } from '@naru/service-kit'
import {
  type Definition,
  type MirrorRequest,
  matches,
  selectsTopic,
  withoutTopics,
  withTopics,
} from '../definition.ts'
import { messageOf } from '../errors.ts'
import { linksOf, Mirror, type WorkerContext } from '../mirror.ts'
import { linkKey, type Store } from '../store.ts'
import { isNaru } from '../sync/topic-sync.ts'

export function requireMirror({ mirrors }: Store, name: string): Definition {
  const definition = mirrors.get(name)
  if (definition === undefined) throw new HttpError(404, `Mirror ${name} does not exist`)
  return definition
}

export function defineMirror({ random }: WorkerContext, request: MirrorRequest): Definition {
  rejectInternal(request.topics)
  return { mode: 'preserve', groups: ['*'], ...request, id: randomId(random), excludedTopics: [] }
}

/** Rejects a mirror that cannot work, such as one whose source is unreachable. */
export async function validateMirror(
  context: WorkerContext,
  definition: Definition,
): Promise<void> {
  if (definition.mode === 'preserve' && !(await isNaru(context.target)))
    throw new HttpError(422, 'Only a Naru target can preserve offsets; use the mode prefixed')
  await using mirror = new Mirror(context, definition)
  await mirror.source().catch((error: unknown) => {
    throw new HttpError(422, `Cannot connect to the source: ${messageOf(error)}`)
  })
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
  return update(store, () => [
    store.mirrors.record(name, withTopics(requireMirror(store, name), patterns)),
  ])
}

/** Keeps the links of unpromoted topics, so that adding one again resumes it. */
export function removeTopics(
  store: Store,
  name: string,
  patterns: readonly string[],
): Promise<void> {
  return update(store, () => {
    const before = requireMirror(store, name)
    const links = linksOf(store, before)
    const known = [...before.topics, ...links.map(({ topic }) => topic)]
    const unknown = patterns.find(
      (pattern) => !known.some((entry) => matches(pattern, entry) || matches(entry, pattern)),
    )
    if (unknown !== undefined) throw new HttpError(404, `Mirror ${name} has no topic ${unknown}`)
    const after = withoutTopics(before, patterns)
    const finished = links.filter((link) => link.isPromoted && !selectsTopic(after, link.topic))
    return [
      store.mirrors.record(name, after),
      ...finished.map((link) => store.links.record(linkKey(link), null)),
    ]
  })
}

/** The links of a prefixed mirror remain: they prevent loops, and let a successor resume. */
export async function deleteMirror({ store, target }: WorkerContext, name: string): Promise<void> {
  const topicIds = new Set((await target.admin.listTopics()).map(({ topicId }) => topicId))
  await update(store, () => {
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

function update({ writer }: Store, recordsOf: () => StoreRecord[]): Promise<void> {
  return writer.write(() => ({ records: recordsOf(), result: undefined }))
}

function rejectInternal(patterns: readonly string[]): void {
  const topic = patterns.find((entry) => isInternalTopic(entry) || entry.startsWith('_mirror-'))
  if (topic !== undefined) throw new HttpError(422, `Cannot mirror the internal topic ${topic}`)
}
