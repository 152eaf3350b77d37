/**
 * Authenticates each HTTP request of a service, and enforces the `access` that its route declares.
 * A service stores no users or ACLs of its own: it logs in to the cluster with the credentials of
 * the caller, and applies that user's Kafka ACLs. See sessions.ts.
 */
import { assert } from '@naru/base'
import type { AclOperation } from '@naru/client'
import type { Access, HttpApp, HttpReply, HttpRequest } from '../routes.ts'
import type { Caller } from './caller.ts'
import type { Sessions } from './sessions.ts'

/** Rejects unless the caller is authorized. `name` is undefined if the route has no `param`. */
export type AccessRule = (
  caller: Caller,
  operation: Access['operation'],
  name: string | undefined,
) => Promise<void> | undefined

/** The access rules by resource type. */
export type AccessRules = Readonly<Record<string, AccessRule>>

const aclOperationOf = (operation: Access['operation']) =>
  operation.toUpperCase().replace('-', '_') as AclOperation

const standardRules: AccessRules = {
  cluster: (caller, operation) => caller.requireCluster(aclOperationOf(operation)),
  // Without a name, the handler selects the topics, and must check or filter them.
  topic: (caller, operation, name) =>
    name === undefined ? undefined : caller.requireTopics(aclOperationOf(operation), [name]),
}

/**
 * The rule for resource types that have no other. A service does such work with its own
 * permissions, which may exceed the caller's, so only administrators may request it.
 */
const requireAdministrator: AccessRule = (caller) => caller.requireCluster('ALTER')

/** The topic whose ACLs apply to a schema subject: `T` for `T-key` and `T-value`, or its name. */
export function topicOfSubject(subject: string): string {
  // A context prefix (`:.NAME:`) is ignored, because clients look for a subject in all contexts.
  return subject.replace(/^:\.[^:]*:/, '').replace(/(?<=.)-(key|value)$/, '')
}

/** The callers of one cluster. */
export interface Callers {
  /** The caller of every request if there are no `sessions`. Otherwise public routes have none. */
  readonly anonymous: Caller
  readonly sessions?: Sessions | undefined
}

export interface AccessOptions extends Callers {
  /** The callers of the routes that name a `cluster`. */
  readonly otherClusters?: ReadonlyMap<string, Callers>
  readonly rules?: AccessRules | undefined
}

/** Whether the callers of any cluster must log in. */
export function authenticates(options: AccessOptions): boolean {
  const clusters = [options, ...(options.otherClusters?.values() ?? [])]
  return clusters.some(({ sessions }) => sessions !== undefined)
}

/** Logs in to the cluster of the request's route, with `header` instead of the request's own. */
export async function authenticate(
  options: AccessOptions,
  request: HttpRequest,
  header: string,
): Promise<Caller> {
  const { anonymous, sessions } = callersOf(options, request)
  return sessions?.authenticate(header, request.ip) ?? anonymous
}

/** The callers of the cluster that the request's route belongs to. */
function callersOf(options: AccessOptions, { routeOptions }: HttpRequest): Callers {
  const { cluster } = routeOptions.config
  const callers = cluster === undefined ? options : options.otherClusters?.get(cluster)
  assert(callers !== undefined, 'The cluster of a route must exist')
  return callers
}

export function enforceAccess(app: HttpApp, options: AccessOptions): void {
  if (options.sessions === undefined && !options.otherClusters?.size) {
    app.decorateRequest('caller', { getter: () => options.anonymous })
    return
  }
  const allRules = { ...standardRules, ...options.rules }
  app.decorateRequest('caller')
  // Runs before the body is read.
  app.addHook('onRequest', async (request, reply) => {
    const { access } = request.routeOptions.config
    if (access === undefined || access === 'public') return
    const { anonymous, sessions } = callersOf(options, request)
    if (sessions === undefined) {
      request.caller = anonymous
      return
    }
    const caller = await sessions.authenticate(request.headers.authorization, request.ip)
    request.caller = caller
    holdDuringRequest(caller, request, reply)
    const params = request.params as Readonly<Record<string, string>>
    for (const { type, param } of access.resources) {
      const rule = allRules[type] ?? requireAdministrator
      await rule(caller, access.operation, param === undefined ? undefined : params[param])
    }
  })
}

/** Retains the caller until the response ends, and ends it if the credentials are revoked. */
function holdDuringRequest(caller: Caller, { socket }: HttpRequest, { raw }: HttpReply): void {
  if (caller.signal.aborted) socket.destroy()
  if (socket.destroyed) return
  const lease = caller.retain()
  const disconnect = () => socket.destroy()
  const release = () => {
    lease[Symbol.dispose]()
    caller.signal.removeEventListener('abort', disconnect)
    socket.off('close', release)
  }
  caller.signal.addEventListener('abort', disconnect)
  raw.once('close', release)
  // A response that is queued behind another emits no `close` event of its own.
  socket.once('close', release)
}
