/** The envelope of v3: each resource has a kind, a URL, a resource name and links to others. */
import type { Client } from '@naru/client'
import { HttpError, type HttpRequest, Type } from '@naru/service-kit'
import type { ProxyContext } from '../context.ts'
import { type acts, int32, name } from '../http/shapes.ts'

export const clusterRoute = '/v3/clusters/:cluster_id'

const parameters = Type.Object({
  cluster_id: name,
  broker_id: int32,
  topic_name: name,
  partition_id: int32,
  consumer_group_id: name,
  consumer_id: name,
  name,
})

/** A request has only the parameters that its route names. */
export type Params = typeof parameters.static

export interface Resource {
  /** Relative to the cluster, like the links. */
  readonly path: string
  readonly fields: Readonly<Record<string, unknown>>
  readonly links?: Readonly<Record<string, string | undefined>>
}

interface Endpoint {
  readonly kind: string
  readonly route: string
  readonly config: ReturnType<typeof acts>
}

const resourceShape = Type.Object(
  {
    kind: Type.String(),
    metadata: Type.Object({ self: Type.String(), resource_name: Type.String() }),
    cluster_id: name,
  },
  { additionalProperties: true },
)
const listShape = Type.Object({
  kind: Type.String(),
  metadata: Type.Object({ self: Type.String(), next: Type.Null() }),
  data: Type.Array(resourceShape),
})

export function paramsOf(route: string) {
  const entries = Object.entries(parameters.properties).filter(([key]) =>
    route.includes(`/:${key}`),
  )
  return Type.Unsafe<Params>(Type.Object(Object.fromEntries(entries)))
}

export function pathOf(...segments: readonly (string | number)[]): string {
  return segments.map((segment) => `/${encodeURIComponent(segment)}`).join('')
}

export function resourceBody(
  context: ProxyContext,
  request: HttpRequest,
  kind: string,
  { path, fields, links = {} }: Resource,
) {
  const { clusterId } = context
  const base = `${context.baseUrl(request)}/v3/clusters/${clusterId}`
  // `/topics/a/partitions/0` is named `/topic=a/partition=0`.
  const resourceName = `crn:///kafka=${clusterId}${path.replace(/\/([^/]+)s\/([^/]+)/g, '/$1=$2')}`
  const related = Object.entries(links).map(
    ([key, target]) => [key, target && { related: base + target }] as const,
  )
  return {
    kind,
    metadata: { self: base + path, resource_name: resourceName },
    cluster_id: clusterId,
    ...fields,
    ...Object.fromEntries(related),
  }
}

export function addResource(
  context: ProxyContext,
  { kind, route, config }: Endpoint,
  find: (params: Params, client: Client) => Promise<Resource | undefined>,
): void {
  const schema = { params: paramsOf(route), response: { 200: resourceShape } }
  context.app.get(route, { config, schema }, async (request) => {
    const resource = await find(request.params, request.caller.client)
    if (resource === undefined) throw new HttpError(404, `No ${kind} exists at ${request.url}`)
    return resourceBody(context, request, kind, resource)
  })
}

/** Adds a list and, at the subpath `item`, the element whose fields equal its parameters. */
export function addCollection(
  context: ProxyContext,
  { kind, route, config, item }: Endpoint & { readonly item?: string },
  list: (params: Params, client: Client) => Promise<Resource[]>,
): void {
  const schema = { params: paramsOf(route), response: { 200: listShape } }
  context.app.get(route, { config, schema }, async (request) => ({
    kind: `${kind}List`,
    metadata: { self: context.baseUrl(request) + request.url.split('?')[0], next: null },
    data: (await list(request.params, request.caller.client)).map((entry) =>
      resourceBody(context, request, kind, entry),
    ),
  }))
  if (item === undefined) return
  const keys = item.match(/(?<=:)\w+/g) as (keyof Params)[]
  addResource(context, { kind, route: route + item, config }, async (params, client) =>
    (await list(params, client)).find(({ fields }) =>
      keys.every((key) => fields[key] === params[key]),
    ),
  )
}
