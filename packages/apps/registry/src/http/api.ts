import { type HttpApp, HttpError, Type } from '@naru/service-kit'
import type { Registry } from '../cluster/registry.ts'
import type { RegistryContext } from '../config.ts'
import { addMediaTypes } from './media-types.ts'
import { addCompatibilityRoutes, addRegistrationRoutes } from './registration-routes.ts'
import { access, rejectUnsupported } from './requests.ts'
import { addSchemaRoutes } from './schema-routes.ts'
import { addConfigRoutes, addModeRoutes } from './settings-routes.ts'
import { addSubjectRoutes, addVersionRoutes } from './subject-routes.ts'

interface ApiOptions {
  readonly config: RegistryContext['config']
  readonly clusterId: string | null
}

/** Unsupported APIs. Their paths return 404, so that clients fall back as for an older registry. */
const unsupportedPaths = {
  '/associations*': 'Associations',
  '/contexts/*': 'Schema contexts',
  '/dek-registry/*': 'Encryption keys',
  '/exporters*': 'Exporters',
  '/schemas/guids/*': 'Schema GUIDs',
  '/subjects/:subject/metadata': 'Data contracts',
  '/subjects/:subject/versions/:version/tags': 'Schema tags',
}
const unsupportedParameters = [
  'findTags',
  'referenceFormat',
  'ruleType',
  'resourceType',
  'associationType',
  'lifecycle',
]

export async function addApi(
  root: HttpApp,
  registry: Registry,
  options: ApiOptions,
): Promise<void> {
  // A plugin, so that its hooks do not apply to the operational endpoints.
  await root.register((app: HttpApp, _options, registered) => {
    addMediaTypes(app)
    app.addHook('preHandler', ({ url, query }, _, done) => {
      if (url.includes('?')) rejectUnsupported(query as object, unsupportedParameters)
      done()
    })
    addSchemaRoutes(app, registry)
    addSubjectRoutes(app, registry)
    addVersionRoutes(app, registry)
    addRegistrationRoutes(app, registry)
    addCompatibilityRoutes(app, registry)
    for (const scope of ['registry', 'subject'] as const) {
      addConfigRoutes(app, registry, scope)
      addModeRoutes(app, registry, scope, { isMutable: options.config['mode.mutability'] })
    }
    addServerRoutes(app, options)
    registered()
  })
}

function addServerRoutes(app: HttpApp, { config, clusterId }: ApiOptions): void {
  const route = (summary: string) => ({
    config: access('describe', 'registry'),
    schema: { summary, response: { 200: Type.Unknown() } },
  })
  const clusters = {
    'kafka-cluster': clusterId,
    'schema-registry-cluster': config['schema.registry.group.id'],
  }
  app.route({
    ...route('Test the connection'),
    method: ['GET', 'POST'],
    url: '/',
    handler: () => ({}),
  })
  app.get('/contexts', route('List contexts; only the default one exists'), () => ['.'])
  app.get('/v1/metadata/id', route('Identify the cluster'), () => ({
    scope: { path: [], clusters },
    id: '',
  }))
  for (const [path, feature] of Object.entries(unsupportedPaths)) {
    const reject = () => {
      throw new HttpError(404, `${feature} are not supported`)
    }
    // Before the parameters are validated, which would give another status.
    app.all(
      path,
      { config: { access: 'public' }, schema: { hide: true }, preValidation: reject },
      reject,
    )
  }
}
