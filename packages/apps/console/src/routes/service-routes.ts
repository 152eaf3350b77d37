/**
 * Forwards a fixed set of routes to the configured services, as the caller. A request chooses
 * neither the host nor the shape of the path.
 */
import { readResponse } from '@naru/platform/http'
import { HttpError, type HttpRequest, withCredentials } from '@naru/service-kit'
import type { ServiceName } from '../api-types.ts'
import { type ConsoleContext, requires } from '../context.ts'
import { serviceUnavailable } from '../http/errors.ts'

const urlKeys = {
  registry: 'schema.registry.url',
  connect: 'connect.url',
  mirror: 'mirror.url',
  sql: 'sql.url',
} as const

const routes: Readonly<Record<ServiceName, readonly string[]>> = {
  registry: [
    'GET /schemas',
    'GET /config/:subject',
    'GET /subjects/:subject/versions',
    'POST /subjects/:subject/versions',
    'GET /subjects/:subject/versions/:version',
  ],
  connect: [
    'GET /connectors',
    'POST /connectors',
    'DELETE /connectors/:name',
    'PUT /connectors/:name/pause',
    'PUT /connectors/:name/resume',
    'POST /connectors/:name/restart',
  ],
  mirror: ['GET /mirrors', 'POST /mirrors', 'POST /mirrors/:name/add'],
  sql: ['POST /ksql'],
}

const timeoutMs = 60_000
const maxErrorBytes = 1 << 20

export function configuredServices(config: ConsoleContext['config']): ServiceName[] {
  return (Object.keys(urlKeys) as ServiceName[]).filter((name) => config[urlKeys[name]] !== '')
}

export function addServiceRoutes(context: ConsoleContext): void {
  const { app, streams } = context
  for (const [service, lines] of Object.entries(routes) as [ServiceName, string[]][]) {
    for (const line of lines) {
      const [method, path] = line.split(' ') as [string, string]
      app.route({
        method,
        url: `/api/${service}${path}`,
        config: requires.user,
        handler: async (request, reply) => {
          const response = await forward(
            context,
            { service, path },
            request,
            AbortSignal.timeout(timeoutMs),
          )
          return reply.type('application/json').send(response.body ?? '{}')
        },
      })
    }
  }

  // Each event has a chunk of the response as a string, which keeps 64-bit numbers exact.
  app.post('/api/sql/query-stream', { config: requires.user }, (request, reply) =>
    streams.serve(reply, async function* (signal) {
      const { body } = await forward(
        context,
        { service: 'sql', path: '/query-stream' },
        request,
        signal,
      )
      if (body !== null) yield* body.pipeThrough(new TextDecoderStream())
    }),
  )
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
