/**
 * Forwards a fixed set of routes to the configured services, as the caller. A request chooses
 * neither the host nor the shape of the path.
 */
import { sleep } from '@naru/base'
import { readResponse, sendRequest } from '@naru/platform/http'
import {
  type AuditRule,
  type Caller,
  HttpError,
  type HttpRequest,
  Type,
  withCredentials,
} from '@naru/service-kit'
import type { ServiceName } from '../api-types.ts'
import { type ConsoleContext, requires } from '../context.ts'
import { serviceUnavailable } from '../http/errors.ts'

export const urlKeys = {
  registry: 'schema.registry.url',
  connect: 'connect.url',
  mirror: 'mirror.url',
  sql: 'sql.url',
} as const

const routes: Readonly<Record<ServiceName, readonly string[]>> = {
  registry: [
    'GET /schemas',
    'GET /config',
    'PUT /config',
    'DELETE /config',
    'GET /config/:subject',
    'PUT /config/:subject',
    'DELETE /config/:subject',
    'DELETE /subjects/:subject',
    'GET /subjects/:subject/versions',
    'POST /subjects/:subject/versions',
    'GET /subjects/:subject/versions/:version',
    'DELETE /subjects/:subject/versions/:version',
  ],
  connect: [
    'GET /connector-plugins',
    'PUT /connector-plugins/:plugin/config/validate',
    'GET /connectors',
    'POST /connectors',
    'DELETE /connectors/:name',
    'PUT /connectors/:name/config',
    'PATCH /connectors/:name/config',
    'PUT /connectors/:name/pause',
    'PUT /connectors/:name/resume',
    'POST /connectors/:name/restart',
  ],
  mirror: ['GET /mirrors', 'POST /mirrors', 'POST /mirrors/:name/add'],
  sql: ['POST /ksql'],
}

/** A forwarded body is not validated. */
const naming = (field: string): AuditRule => ({
  describe(body: Readonly<Record<string, unknown>> | null | undefined) {
    const names = [body?.[field]].flat()
    return names.filter((name) => typeof name === 'string').join(', ')
  },
})

const keyNames: AuditRule = {
  describe: (body: object | null) => Object.keys(body ?? {}).join(', '),
}

const auditRules: Readonly<Record<string, AuditRule>> = {
  'PUT /config': naming('compatibility'),
  'PUT /config/:subject': naming('compatibility'),
  'PUT /connector-plugins/:plugin/config/validate': { exempt: 'A dry run' },
  'PUT /connectors/:name/config': keyNames,
  'PATCH /connectors/:name/config': keyNames,
  'POST /connectors': naming('name'),
  'POST /mirrors': naming('name'),
  'POST /mirrors/:name/add': naming('topics'),
  'POST /ksql': { exempt: 'The SQL server audits each statement' },
}

/** The audit log records only the query parameters that a route declares. */
const deletion = { querystring: Type.Object({ permanent: Type.Optional(Type.Boolean()) }) }

const timeoutMs = 60_000
/** Until a request for the statuses fails, the page shows the previous ones. */
const statusTimeoutMs = 10_000
const renewalCheckMs = 1000
const maxErrorBytes = 1 << 20

export function configuredServices(config: ConsoleContext['config']): ServiceName[] {
  return (Object.keys(urlKeys) as ServiceName[]).filter((name) => config[urlKeys[name]] !== '')
}

export function addServiceRoutes(context: ConsoleContext): void {
  const { app, streams } = context
  for (const [service, lines] of Object.entries(routes) as [ServiceName, string[]][]) {
    for (const line of lines) {
      const [method, path] = line.split(' ') as [string, string]
      const audit = auditRules[line]
      app.route({
        method,
        url: `/api/${service}${path}`,
        config: { ...requires.user, ...(audit && { audit }) },
        schema: line.startsWith('DELETE /subjects') ? deletion : {},
        handler: async (request, reply) => {
          const response = await forward(
            context,
            { service, path },
            request,
            AbortSignal.timeout(line === 'GET /connectors' ? statusTimeoutMs : timeoutMs),
          )
          return reply.type('application/json').send(response.body ?? '{}')
        },
      })
    }
  }

  // Each event has a chunk of the response as a string, which keeps 64-bit numbers exact.
  const config = { ...requires.user, isLongLived: true, audit: { exempt: 'Only reads' } }
  app.post('/api/sql/query-stream', { config }, (request, reply) =>
    streams.serve(reply, async function* (signal) {
      const { body } = await forward(
        context,
        { service: 'sql', path: '/query-stream' },
        request,
        signal,
      )
      void passOnRenewals(context, request.caller, signal)
      if (body !== null) yield* body.pipeThrough(new TextDecoderStream())
    }),
  )
}

/** The SQL server ends a query when the newest token that it has seen from the caller expires. */
async function passOnRenewals(
  { anonymousFetch, clock, config }: ConsoleContext,
  caller: Caller,
  signal: AbortSignal,
): Promise<void> {
  if (!caller.headers['authorization']?.startsWith('Bearer ')) return
  const send = withCredentials(anonymousFetch, async () => caller.headers)
  // The token may have changed while the query was starting.
  let accepted: string | undefined
  for (; !signal.aborted; await sleep(clock, renewalCheckMs, signal)) {
    const { authorization } = caller.headers
    if (authorization === accepted) continue
    const request = { redirect: 'manual', timeoutMs, signal } as const
    const response = await sendRequest(send, `${config['sql.url']}/status`, request).catch(() => {})
    if (response && response.status < 500 && response.status !== 429) accepted = authorization
  }
}

async function forward(
  { config, anonymousFetch }: ConsoleContext,
  { service, path }: { readonly service: ServiceName; readonly path: string },
  { method, params, url: requested, body, caller }: HttpRequest,
  signal: AbortSignal,
): Promise<Response> {
  const base = config[urlKeys[service]]
  if (base === '') throw serviceUnavailable(`The console has no ${urlKeys[service]}`)
  const target = path.replace(/:(\w+)/g, (_, name) =>
    segmentOf((params as Record<string, string>)[name]),
  )
  const url = `${base}${target}${/\?.*/.exec(requested)?.[0] ?? ''}`
  const content = body !== undefined && {
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  }
  const send = withCredentials(anonymousFetch, async () => caller.headers)
  const unavailable = () => {
    throw serviceUnavailable(`No response from ${base}`)
  }
  const response = await send(url, { method, signal, redirect: 'manual', ...content }).catch(
    unavailable,
  )
  if (response.ok) return response
  const { fields } = await readResponse(response, maxErrorBytes).catch(unavailable)
  // A redirect is neither followed nor passed on to the browser.
  if (response.status < 400) unavailable()
  const { message = response.statusText } = fields()
  // Status 401 would mean that the console's own login has expired.
  throw new HttpError(response.status === 401 ? 403 : response.status, message)
}

function segmentOf(name = ''): string {
  if (/^\.{0,2}$/.test(name)) throw new HttpError(400, `"${name}" is not a valid name`)
  return encodeURIComponent(name)
}
