/** A subject has the permissions of its topic: whoever may use a topic may read its schemas. */
import {
  type AccessRules,
  type Caller,
  forbidden,
  type HttpRequest,
  topicOfSubject,
} from '@naru/service-kit'
import type { RawRequest } from '../cluster/forward.ts'
import type { Registry } from '../cluster/registry.ts'
import { requireId } from '../core/queries.ts'

const topicOperations = {
  read: 'DESCRIBE',
  describe: 'DESCRIBE',
  'describe-configs': 'DESCRIBE',
  write: 'WRITE',
  create: 'WRITE',
  delete: 'DELETE',
  'alter-configs': 'ALTER_CONFIGS',
} as const

export const accessRules: AccessRules = {
  subject(caller, operation, subject = '') {
    // The IMPORT mode lets a caller choose ids, which all subjects share.
    if (operation === 'alter') return caller.requireCluster('ALTER')
    return caller.requireTopics(topicOperations[operation], [topicOfSubject(subject)])
  },
  // The handlers of reads filter by subject.
  registry(caller, operation) {
    if (operation === 'alter') return caller.requireCluster('ALTER')
    if (topicOperations[operation] === 'DESCRIBE') return undefined
    return caller.requireCluster('ALTER_CONFIGS')
  },
}

type Request = HttpRequest & RawRequest
type SubjectFilter = (subject: string) => boolean

/** Whether the caller may read a subject. Covers all subjects, or those of the schema `id`. */
export async function readableSubjects(
  registry: Registry,
  request: Request,
  id?: number,
): Promise<SubjectFilter> {
  const { caller } = request
  if (!caller.isAuthenticated) return () => true
  const subjects = await (id === undefined
    ? registry.readLatest(request, (state) => state.subjects())
    : subjectsOf(registry, request, id))
  const topics = await caller.allowedTopics('DESCRIBE', subjects.map(topicOfSubject))
  if (id !== undefined && topics.size === 0)
    throw forbidden(caller, 'DESCRIBE', `any subject of schema ${id}`)
  return (subject) => topics.has(topicOfSubject(subject))
}

/** A schema reveals the content of those that it references. */
export function requireReadable(
  caller: Caller,
  references: readonly { readonly subject: string }[],
): Promise<void> {
  return caller.requireTopics(
    'DESCRIBE',
    references.map(({ subject }) => topicOfSubject(subject)),
  )
}

function subjectsOf(registry: Registry, request: Request, id: number) {
  return registry.read(request, (state) => {
    requireId(state, id)
    return state.withId(id).map(({ subject }) => subject)
  })
}
