import { schemaTypes } from '@naru/schemas'
import { type HttpApp, type TProperties, type TSchema, Type } from '@naru/service-kit'
import type { Registry } from '../cluster/registry.ts'
import { errors } from '../core/errors.ts'
import { contentFields, type SchemaVersion } from '../core/model.ts'
import { listSubjects, requireId, type Visibility, visible } from '../core/queries.ts'
import { contentShape, subjectVersionShape, versionShape } from '../core/shapes.ts'
import type { RegistryState } from '../core/state.ts'
import { readableSubjects } from './authorization.ts'
import { access, deleted, flag, format, paging, subjectPrefix } from './requests.ts'
import { formatted, page, versionResponse } from './responses.ts'

const maxListedBytes = 32 << 20

const cachedBodies = new WeakMap<SchemaVersion, string>()

const config = access('read', 'registry')

function byId<Query extends TProperties, Response extends TSchema>(
  summary: string,
  query: Query,
  response: Response,
) {
  const params = Type.Object({ id: Type.Integer() })
  return {
    config,
    schema: { summary, params, querystring: Type.Object(query), response: { 200: response } },
  }
}

const routes = {
  get: byId(
    'Get a schema by id',
    { format, fetchMaxId: flag('Include the highest id') },
    Type.Object({ ...contentShape.properties, maxId: Type.Optional(Type.Integer()) }),
  ),
  text: byId('Get the text of a schema', { format }, Type.String()),
  subjects: byId(
    'List the subjects of a schema',
    { deleted, ...paging },
    Type.Array(Type.String()),
  ),
  versions: byId(
    'List the versions of a schema',
    { deleted, ...paging },
    Type.Array(subjectVersionShape),
  ),
  types: {
    config,
    schema: { summary: 'List schema types', response: { 200: Type.Array(Type.String()) } },
  },
  list: {
    config,
    schema: {
      summary: 'List schemas',
      querystring: Type.Object({
        subjectPrefix,
        deleted,
        latestOnly: flag('One version per subject'),
        ...paging,
      }),
      response: { 200: Type.Array(versionShape) },
    },
  },
}

export function addSchemaRoutes(app: HttpApp, registry: Registry): void {
  app.get('/schemas/types', routes.types, () => [...schemaTypes])

  app.get('/schemas', routes.list, async (request) => {
    const isReadable = await readableSubjects(registry, request)
    return registry.scan(request, (state) => {
      const { query } = request
      const matches = listSubjects(state, query)
        .filter(isReadable)
        .flatMap((subject) =>
          visible(state.versions(subject), query).slice(query.latestOnly ? -1 : 0),
        )
      const entries = page(matches, query)
      if (entries.reduce((bytes, { schema }) => bytes + schema.length, 0) > maxListedBytes) {
        throw errors.tooLarge(`The schemas exceed ${maxListedBytes} bytes; use offset and limit`)
      }
      return entries.map(versionResponse)
    })
  })
  addLookupRoutes(app, registry)
}

function addLookupRoutes(app: HttpApp, registry: Registry): void {
  app.get('/schemas/ids/:id', routes.get, async (request, reply) => {
    const { params, query } = request
    await readableSubjects(registry, request, params.id)
    return registry.read(request, (state, analyze) => {
      const entry = requireId(state, params.id)
      if (!query.format && !query.fetchMaxId) void reply.serializer(() => serialized(entry))
      const content = contentFields(formatted(state, analyze, entry, query))
      return query.fetchMaxId ? { ...content, maxId: state.maxId } : content
    })
  })

  app.get('/schemas/ids/:id/schema', routes.text, async (request) => {
    const { params, query } = request
    await readableSubjects(registry, request, params.id)
    return registry.read(
      request,
      (state, analyze) => formatted(state, analyze, requireId(state, params.id), query).schema,
    )
  })

  app.get('/schemas/ids/:id/subjects', routes.subjects, async (request) => {
    const isReadable = await readableSubjects(registry, request, request.params.id)
    return registry.read(request, (state) => {
      const subjects = usesOf(state, request.params.id, request.query).map(({ subject }) => subject)
      return page([...new Set(subjects)].filter(isReadable), request.query)
    })
  })

  app.get('/schemas/ids/:id/versions', routes.versions, async (request) => {
    const isReadable = await readableSubjects(registry, request, request.params.id)
    return registry.read(request, (state) => {
      const uses = usesOf(state, request.params.id, request.query)
      return page(
        uses.filter(({ subject }) => isReadable(subject)),
        request.query,
      )
    })
  })
}

/** Escaping the schema text is the largest avoidable cost of a lookup. */
function serialized(entry: SchemaVersion): string {
  if (!cachedBodies.has(entry)) cachedBodies.set(entry, JSON.stringify(contentFields(entry)))
  return cachedBodies.get(entry) as string
}

function usesOf(state: RegistryState, id: number, visibility: Visibility) {
  requireId(state, id)
  return visible(state.withId(id), visibility)
    .map(({ subject, version }) => ({ subject, version }))
    .sort((a, b) => Number(a.subject > b.subject) - Number(a.subject < b.subject))
}
