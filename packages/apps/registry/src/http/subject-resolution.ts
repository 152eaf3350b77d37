/**
 * Maps the subject that a request names to the one that it means. The name may be an alias of
 * another subject, or may lack its context, which is written `:.context:name`.
 */
import { type HttpApp, HttpError } from '@naru/service-kit'
import type { Query } from '../cluster/analysis.ts'
import type { RawRequest } from '../cluster/forward.ts'
import type { Registry } from '../cluster/registry.ts'
import { readingsOf, resolveAlias } from '../core/queries.ts'
import { requireSubjectAccess } from './authorization.ts'
import { parseContext, parseSubject } from './requests.ts'

type Parameters = Record<string, unknown>

/** The most other contexts that a lookup tries after a miss. It may parse the schema for each. */
const maxFallbacks = 32

/**
 * For the routes below `/contexts/:context`. Qualifies their parameters, so that the handlers see
 * what a client without the prefix would send. Permissions do not depend on the context.
 */
export function addContextPrefix(app: HttpApp): void {
  app.addHook('onRoute', (route) => {
    route.schema = { ...route.schema, hide: true }
  })
  app.addHook('preValidation', (request, _, done) => {
    const params = request.params as Parameters
    const query = request.query as Parameters
    const prefix = `:${parseContext(params['context'] as string)}:`
    const qualify = (text: unknown = '') =>
      typeof text === 'string' && !/^:(\.|\*:)/.test(text) ? prefix + text : text
    params['subject'] = qualify(params['subject'])
    for (const name of ['subject', 'subjectPrefix']) query[name] = qualify(query[name])
    done()
  })
}

/** Replaces the subject of a path by its `alias`, on which the caller needs permission too. */
export function addAliases(app: HttpApp, registry: Registry): void {
  app.addHook('preHandler', async (request) => {
    const params = request.params as { subject?: string }
    const { access } = request.routeOptions.config
    if (!request.routeOptions.url?.includes('/subjects/:subject') || typeof access !== 'object')
      return
    const subject = parseSubject(params.subject ?? '')
    const target = await registry.read(request, (state) => resolveAlias(state, subject))
    if (target === subject) return
    if (request.caller.isAuthenticated) {
      await requireSubjectAccess(request.caller, access.operation, target)
    }
    params.subject = target
  })
}

/**
 * Runs a query on the subject of the path. Confluent's clients omit the context, so if the default
 * context does not know that subject, the same name is tried in the other contexts.
 */
export async function inAnyContext<T>(
  registry: Registry,
  request: RawRequest & { readonly params: { readonly subject: string } },
  method: 'read' | 'scan',
  queryOf: (subject: string) => Query<T>,
): Promise<T> {
  const { subject: text } = request.params
  const named = parseSubject(text)
  try {
    return await registry[method](request, queryOf(named))
  } catch (notFound) {
    if (!isMiss(notFound)) throw notFound
    const found = await registry[method](request, (state, analyze) => {
      // A result from another context would evade the subject's settings, and its id may stand for
      // another schema of the subject.
      const { configs, modes } = state
      if (state.versions(named).length > 0 || configs.has(named) || modes.has(named))
        return undefined
      for (const subject of readingsOf(state, text).drop(1).take(maxFallbacks)) {
        try {
          return { result: queryOf(subject)(state, analyze) }
        } catch (error) {
          if (!isMiss(error)) throw error
        }
      }
      return undefined
    })
    if (found === undefined) throw notFound
    return found.result
  }
}

/** Includes "invalid schema" (42201), which a context reports if it lacks the references. */
function isMiss(error: unknown): boolean {
  return error instanceof HttpError && (error.statusCode === 404 || error.errorCode === 42201)
}
