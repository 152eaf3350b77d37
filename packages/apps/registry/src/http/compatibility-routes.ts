import { type HttpApp, Type } from '@naru/service-kit'
import type { Registry } from '../cluster/registry.ts'
import { errors } from '../core/errors.ts'
import { findVersion, latestVersion } from '../core/queries.ts'
import { checkSchema } from '../core/register.ts'
import {
  access,
  flag,
  normalize,
  parseSubjectVersion,
  subjectParams,
  versionParams,
} from './requests.ts'
import { schemaBody as body, checkReferences, parseSchemaRequest } from './schema-request.ts'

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
      registry.readLatest(request, (state, analyze) =>
        verdict(checkSchema(state, analyze, parseSchemaRequest(request)), request.query),
      ),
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
        const priorVersions = entry ? [entry] : []
        return verdict(
          checkSchema(state, analyze, parseSchemaRequest(request), priorVersions),
          request.query,
        )
      }),
  })
}
