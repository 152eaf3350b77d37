/** The routes that take a schema: registration, lookup and compatibility checks. */
import { schemaLimits, schemaTypes } from '@naru/schemas'
import { type HttpApp, type HttpRequest, type Static, Type } from '@naru/service-kit'
import type { Registry } from '../cluster/registry.ts'
import { Candidate, type SchemaRequest } from '../core/candidate.ts'
import { errors } from '../core/errors.ts'
import { findVersion, latestVersion, requireSubject } from '../core/queries.ts'
import { findRegistered, register } from '../core/register.ts'
import { int32, nullable, referenceShape, versionShape } from '../core/shapes.ts'
import { requireReadable } from './authorization.ts'
import {
  access,
  deleted,
  flag,
  format,
  parseChoice,
  parseSubject,
  parseSubjectVersion,
  rejectUnsupported,
  subjectParams,
  versionParams,
} from './requests.ts'
import { formatted, versionResponse } from './responses.ts'

const normalize = flag('Normalize the schema first')

const body = Type.Object({
  schema: nullable(Type.String({ description: 'Required', examples: ['"string"'] })),
  schemaType: nullable(Type.String({ examples: [...schemaTypes] })),
  references: nullable(Type.Array(referenceShape, { maxItems: schemaLimits.maxReferences })),
  id: nullable(int32),
  version: nullable(int32),
})

export function addRegistrationRoutes(app: HttpApp, registry: Registry): void {
  const submission = { params: subjectParams, body, response: { 200: versionShape } }

  app.post('/subjects/:subject/versions', {
    config: access('write', 'subject'),
    preHandler: checkReferences,
    schema: {
      summary: 'Register a schema',
      querystring: Type.Object({ normalize, format }),
      ...submission,
    },
    async handler(request) {
      const submitted = parseSchemaRequest(request)
      // Producers register their schema whenever they start, which must not need a leader.
      const existing = await registry.readLatest(request, (state, analyze) => {
        const entry = findRegistered(new Candidate(state, analyze, submitted), submitted)
        return entry && formatted(state, analyze, entry, request.query)
      })
      if (existing !== undefined) return versionResponse(existing)
      return registry.write(
        request,
        (state, analyze) => {
          const { changes, result } = register(state, analyze, submitted)
          return {
            changes,
            result: versionResponse(formatted(state, analyze, result, request.query)),
          }
        },
        { isIdempotent: true },
      )
    },
  })

  app.post('/subjects/:subject', {
    config: access('read', 'subject'),
    preHandler: checkReferences,
    schema: {
      summary: 'Find the version that has a schema',
      querystring: Type.Object({ normalize, format, deleted }),
      ...submission,
    },
    handler(request) {
      const submitted = parseSchemaRequest(request)
      const visibility = { deleted: request.query.deleted === true }
      return registry.scan(request, (state, analyze) => {
        requireSubject(state, submitted.subject, visibility)
        const entry = new Candidate(state, analyze, submitted, visibility).find(visibility)
        if (entry === undefined) throw errors.schemaNotFound()
        return versionResponse(formatted(state, analyze, entry, request.query))
      })
    },
  })
}

export function addCompatibilityRoutes(app: HttpApp, registry: Registry): void {
  const check = {
    body,
    querystring: Type.Object({ normalize, verbose: flag('Explain each incompatibility') }),
    response: {
      200: Type.Object({
        is_compatible: Type.Boolean(),
        messages: Type.Optional(Type.Array(Type.String())),
      }),
    },
  }
  const verdict = (messages: string[], { verbose = false }) => ({
    is_compatible: messages.length === 0,
    ...(verbose && { messages }),
  })

  app.post('/compatibility/subjects/:subject/versions', {
    config: access('read', 'subject'),
    preHandler: checkReferences,
    schema: { summary: 'Check a schema as registration would', params: subjectParams, ...check },
    handler: (request) =>
      registry.readLatest(request, (state, analyze) => {
        const candidate = new Candidate(state, analyze, parseSchemaRequest(request), {
          validate: true,
        })
        return verdict(candidate.incompatibilities(), request.query)
      }),
  })

  app.post('/compatibility/subjects/:subject/versions/:version', {
    config: access('read', 'subject'),
    preHandler: checkReferences,
    schema: { summary: 'Check a schema against one version', params: versionParams, ...check },
    handler: (request) =>
      registry.readLatest(request, (state, analyze) => {
        const target = parseSubjectVersion(request.params)
        const entry = findVersion(state, target)
        if (!entry && target.version !== latestVersion) throw errors.versionNotFound(target.version)
        const candidate = new Candidate(state, analyze, parseSchemaRequest(request), {
          validate: true,
        })
        return verdict(candidate.incompatibilities(entry ? [entry] : []), request.query)
      }),
  })
}

function checkReferences(request: Pick<HttpRequest, 'caller' | 'body'>): Promise<void> {
  return requireReadable(request.caller, (request.body as Static<typeof body>).references ?? [])
}

function parseSchemaRequest(request: {
  readonly params: Static<typeof subjectParams>
  readonly query: { readonly normalize?: boolean }
  readonly body: Static<typeof body>
}): SchemaRequest {
  const { schema, schemaType, references, id, version } = request.body
  rejectUnsupported(request.body, ['metadata', 'ruleSet', 'schemaTagsToAdd', 'schemaTagsToRemove'])
  if (!schema?.trim()) throw errors.invalidSchema('schema must not be empty')
  return {
    subject: parseSubject(request.params.subject),
    schema,
    schemaType: parseChoice('schemaType', schemaType || 'AVRO', schemaTypes, errors.invalidSchema),
    references: (references ?? []).map(({ name, subject, version }) => ({
      name,
      subject: parseSubject(subject),
      version,
    })),
    normalize: request.query.normalize,
    // Clients send 0 or -1 for "unassigned".
    id: id && id > 0 ? id : undefined,
    version: version && version > 0 ? version : undefined,
  }
}
