import { compatibilityLevels, compatibilityPolicies } from '@naru/schemas'
import { type HttpApp, type HttpRequest, type Static, Type } from '@naru/service-kit'
import type { Registry } from '../cluster/registry.ts'
import { errors } from '../core/errors.ts'
import { type Config, modes, type Scope } from '../core/model.ts'
import {
  deleteConfig,
  deleteMode,
  effectiveConfig,
  effectiveMode,
  updateConfig,
  updateMode,
} from '../core/settings.ts'
import { configShape, modeShape, nullable } from '../core/shapes.ts'
import { access, flag, parseChoice, parseSubject, rejectUnsupported } from './requests.ts'

type Level = 'registry' | 'subject'

const inheritance = Type.Object({ defaultToGlobal: flag('Fall back to the global setting') })

const configUpdate = Type.Object({
  compatibility: nullable(Type.String({ examples: [...compatibilityLevels] })),
  compatibilityPolicy: nullable(Type.String({ examples: [...compatibilityPolicies] })),
  normalize: nullable(Type.Boolean()),
})

const unsupportedConfigs = [
  'alias',
  'aliasForDeks',
  'compatibilityGroup',
  'defaultMetadata',
  'defaultRuleSet',
  'overrideMetadata',
  'overrideRuleSet',
  'validateFields',
  'validateNewSchemas',
  'validateRules',
]

export function addConfigRoutes(app: HttpApp, registry: Registry, level: Level): void {
  const path = level === 'subject' ? '/config/:subject' : '/config'
  const response = { 200: configShape }

  app.get(path, {
    config: access('describe-configs', level),
    schema: { summary: `Get the ${level} config`, querystring: inheritance, response },
    handler: (request) =>
      registry.read(request, (state) => {
        const scope = scopeOf(request)
        if (scope === null || request.query.defaultToGlobal) return effectiveConfig(state, scope)
        const config = state.configs.get(scope)
        if (config === undefined) throw errors.notConfigured(scope, 'compatibility')
        return config
      }),
  })

  app.put(path, {
    config: access('alter-configs', level),
    schema: {
      summary: `Update the ${level} config`,
      body: configUpdate,
      response: { 200: configUpdate },
    },
    handler(request) {
      const scope = scopeOf(request)
      const update = parseConfigUpdate(request.body)
      const { compatibilityLevel: compatibility, ...others } = update
      const result = { ...(compatibility && { compatibility }), ...others }
      return registry.write(request, (state) => ({
        changes: updateConfig(state, scope, update),
        result,
      }))
    },
  })

  app.delete(path, {
    config: access('alter-configs', level),
    schema: { summary: `Reset the ${level} config`, response },
    handler: (request) => registry.write(request, (state) => deleteConfig(state, scopeOf(request))),
  })
}

export function addModeRoutes(
  app: HttpApp,
  registry: Registry,
  level: Level,
  { isMutable }: { readonly isMutable: boolean },
): void {
  const path = level === 'subject' ? '/mode/:subject' : '/mode'
  const response = { 200: modeShape }
  const checkMutable = () => {
    if (!isMutable) throw errors.notPermitted('Mode changes are disabled by mode.mutability')
  }

  app.get(path, {
    config: access('describe-configs', level),
    schema: { summary: `Get the ${level} mode`, querystring: inheritance, response },
    handler: (request) =>
      registry.read(request, (state) => {
        const scope = scopeOf(request)
        if (scope !== null && !request.query.defaultToGlobal && !state.modes.has(scope)) {
          throw errors.notConfigured(scope, 'mode')
        }
        return { mode: effectiveMode(state, scope) }
      }),
  })

  app.put(path, {
    config: access('alter', level),
    schema: {
      summary: `Set the ${level} mode`,
      querystring: Type.Object({ force: flag('Allow IMPORT although schemas exist') }),
      body: Type.Object({ mode: Type.String({ examples: [...modes] }) }),
      response,
    },
    handler(request) {
      checkMutable()
      const mode = parseChoice('mode', request.body.mode, modes, errors.invalidMode)
      const update = { mode, force: request.query.force }
      return registry.write(request, (state) => updateMode(state, scopeOf(request), update))
    },
  })

  app.delete(path, {
    config: access('alter', level),
    schema: {
      summary: `Reset the ${level} mode`,
      querystring: Type.Object({ recursive: flag('Reset all subjects with the registry') }),
      response,
    },
    handler(request) {
      checkMutable()
      return registry.write(request, (state) => deleteMode(state, scopeOf(request), request.query))
    },
  })
}

function scopeOf({ params }: Pick<HttpRequest, 'params'>): Scope {
  const { subject } = params as { subject?: string }
  return subject === undefined ? null : parseSubject(subject)
}

function parseConfigUpdate(body: Static<typeof configUpdate>): Config {
  rejectUnsupported(body, unsupportedConfigs)
  const { compatibility: level, compatibilityPolicy: policy, normalize } = body
  const invalid = errors.invalidCompatibility
  const update = {
    ...(level && {
      compatibilityLevel: parseChoice('compatibility', level, compatibilityLevels, invalid),
    }),
    ...(policy && {
      compatibilityPolicy: parseChoice(
        'compatibilityPolicy',
        policy,
        compatibilityPolicies,
        invalid,
      ),
    }),
    ...(typeof normalize === 'boolean' && { normalize }),
  }
  if (Object.keys(update).length > 0) return update
  throw invalid('The config must set compatibility, compatibilityPolicy or normalize')
}
