import type { ConfigKeys, ConnectError, ConnectorKey, RawConfig } from '@naru/connect-api'
import { namesOf } from '@naru/connect-api/internal'
import { type HttpApp, HttpError, Type } from '@naru/service-kit'
import type { Validation } from '../config/planner.ts'
import { redactConfig, restoreSecrets } from '../config/secrets.ts'
import { findPlugin } from '../plugins/lookup.ts'
import { version } from '../version.ts'
import { type Api, configBody, query, route, toConfig } from './requests.ts'

const params = Type.Object({ plugin: Type.String() })
const validationSchema = {
  params,
  body: configBody,
  querystring: query({ compare: Type.Boolean() }),
}

export function addPluginRoutes(app: HttpApp, { planner, configs }: Api): void {
  const { plugins } = planner
  const otherPlugins = [
    ...plugins.converters.map((plugin) => ({ ...plugin, type: 'converter' })),
    ...plugins.transformations.map((plugin) => ({ ...plugin, type: 'transformation' })),
    ...plugins.predicates.map((plugin) => ({ ...plugin, type: 'predicate' })),
  ]
  const load = (className: string, statusCode: number, config?: RawConfig) =>
    plugins.load(className, config).catch(({ message, hint }: ConnectError) => {
      throw new HttpError(statusCode, hint === undefined ? message : `${message}. ${hint}`)
    })

  /** As in an update, a hidden value stands for the secret of the connector with that name. */
  const withSecrets = async (config: RawConfig) => {
    const stored = configs.state.get(config['name'] ?? '')?.config
    if (stored === undefined) return config
    return restoreSecrets(config, stored, (await planner.describe(stored)).keys)
  }

  const querystring = query({ connectorsOnly: Type.Boolean() })
  app.get('/connector-plugins', route('describe', 'List plugins', { querystring }), (request) =>
    [
      ...plugins.connectors.filter((plugin) => plugin.isInstalled?.() ?? true),
      ...(request.query.connectorsOnly === false ? otherPlugins : []),
    ].map((plugin) => ({
      class: plugin.name,
      type: plugin.type,
      version: plugin.version ?? version,
    })),
  )

  const path = '/connector-plugins/:plugin/config'
  app.get(path, route('describe', 'List the keys of a plugin', { params }), async (request) => {
    const { plugin } = request.params
    const { keys } = findPlugin(otherPlugins, plugin) ?? (await load(plugin, 404))
    return Object.entries(keys).map(([name, key], index) => definitionOf(name, key, null, index))
  })

  app.put(
    `${path}/validate`,
    // Validation resolves placeholders, so it could probe the worker's secrets.
    route('alter', 'Validate a config', validationSchema, { exempt: 'A dry run' }),
    async (request) => {
      const { plugin } = request.params
      const config = toConfig(request.body, { 'connector.class': plugin })
      const className = config['connector.class'] ?? plugin
      const connector = await load(plugin, 400, config)
      if (connector !== (await load(className, 400, config))) {
        throw new HttpError(
          400,
          `The connector.class ${className} does not match the plugin ${plugin} in the path`,
        )
      }
      const complete = await withSecrets(config)
      const infos = configInfos(className, config, await planner.validate(complete))
      if (request.query.compare !== true) return infos
      // No other response lets a client find out whether a hidden value has changed.
      const stored = configs.state.get(config['name'] ?? '')?.config ?? {}
      const names = Object.keys({ ...stored, ...complete })
      return { ...infos, changed_keys: names.filter((name) => stored[name] !== complete[name]) }
    },
  )
}

function configInfos(className: string, raw: RawConfig, validation: Validation) {
  const { connector, keys, problems, warnings } = validation
  const shown = redactConfig(raw, keys)
  const errorsOf = (name: string) =>
    problems.filter(({ key }) => key === name).map(({ message }) => message)
  const undefinedKeys = new Set(
    problems.map(({ key }) => key).filter((key) => !Object.hasOwn(keys, key)),
  )
  const configs = [
    ...Object.entries(keys).map(([name, key], index) => {
      const value = namesOf(name, key)
        .map((each) => shown[each])
        .find((text) => text !== undefined)
      return {
        definition: definitionOf(name, key, groupOf(name, connector?.keys ?? {}), index),
        value: {
          name,
          value: value ?? key.default ?? null,
          recommended_values: key.oneOf ?? [],
          errors: errorsOf(name),
          visible: true,
        },
      }
    }),
    // The value of an unknown key may be a secret under a misspelled name.
    ...[...undefinedKeys].map((name) => ({
      definition: null,
      value: { name, value: null, recommended_values: [], errors: errorsOf(name), visible: true },
    })),
  ]
  const groups = [...new Set(configs.flatMap(({ definition }) => definition?.group ?? []))]
  const infos = { name: className, error_count: problems.length, groups, configs }
  // Kafka's response has no such member.
  return warnings.length === 0 ? infos : { ...infos, warnings }
}

function groupOf(name: string, ownKeys: ConfigKeys): string {
  if (Object.hasOwn(ownKeys, name)) return 'Connector'
  if (name.startsWith('errors.')) return 'Error Handling'
  return name.includes('.override.') ? 'Client' : 'Common'
}

function definitionOf(name: string, key: ConnectorKey, group: string | null, order: number) {
  const required = key.default === undefined
  return {
    name,
    type: key.type.toUpperCase(),
    required,
    default_value: key.default ?? null,
    importance: required ? 'HIGH' : 'MEDIUM',
    documentation: key.effect ? `Has no effect. ${key.documentation}` : key.documentation,
    group,
    width: 'NONE',
    display_name: name,
    dependents: [],
    order,
  }
}
