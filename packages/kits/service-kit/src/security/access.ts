/** Enforces the `access` that each route declares, with the caller's own ACLs. */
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

/** A service acts with its own permissions, so by default only administrators may direct it. */
const requireAdministrator: AccessRule = (caller) => caller.requireCluster('ALTER')

/** The topic whose ACLs apply to a schema subject: `T` for `T-key` and `T-value`, or its name. */
export function topicOfSubject(subject: string): string {
  // `:.:` names the default context.
  return subject.replace(/^:\.:/, '').replace(/(?<=.)-(key|value)$/, '')
}

export interface AccessOptions {
  /** The caller of every request if there are no `sessions`. Otherwise public routes have none. */
  readonly anonymous: Caller
  readonly sessions?: Sessions | undefined
  readonly rules?: AccessRules | undefined
}

export function enforceAccess(app: HttpApp, { anonymous, sessions, rules }: AccessOptions): void {
  if (sessions === undefined) {
    app.decorateRequest('caller', { getter: () => anonymous })
    return
  }
  const allRules = { ...standardRules, ...rules }
  app.decorateRequest('caller')
  // Runs before the body is read.
  app.addHook('onRequest', async (request, reply) => {
    const { access } = request.routeOptions.config
    if (access === undefined || access === 'public') return
    const caller = await sessions.authenticate(request.headers.authorization)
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
