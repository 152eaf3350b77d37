import type { ConfigKeys, ConfigProblem, RawConfig } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import type { Converter } from '@naru/data'
import type { WorkerConverter } from '../plugins/converters.ts'
import { findPlugin, javaPluginHint, problemOf } from '../plugins/lookup.ts'
import { entriesUnder, withPrefix } from './connector-keys.ts'
import type { WorkerConfig, WorkerContext } from './worker-keys.ts'

export type RecordPart = 'key' | 'value' | 'header'

export interface ConverterConfig {
  readonly className: string
  /** The converter's keys with their prefix, such as `value.converter.schemas.enable`. */
  readonly keys: ConfigKeys
  readonly problems: readonly ConfigProblem[]
  /** Undefined if the class is unknown. */
  readonly create:
    | ((host?: Pick<WorkerContext, 'fetch' | 'anonymousFetch'>) => Converter)
    | undefined
}

/** As in Kafka, a connector that names a converter does not inherit the worker's options for it. */
export function parseConverter(
  part: RecordPart,
  raw: RawConfig,
  worker: WorkerConfig,
  converters: readonly WorkerConverter[],
  followMigrations: boolean,
): ConverterConfig {
  const key = `${part}.converter` as const
  const className = raw[key]?.trim() || worker[key]
  const plugin = findPlugin(converters, className)
  if (plugin === undefined) {
    const names = converters.map(({ name }) => name).join(', ')
    const message = `Invalid value ${className} for ${key}: it must be one of ${names}. ${javaPluginHint}`
    return { className, keys: {}, problems: [{ key, message }], create: undefined }
  }
  const prefix = `${key}.`
  const inherited = Object.entries(raw[key] ? {} : worker).filter(
    ([name, value]) => name.startsWith(prefix) && value !== '',
  )
  const keys = withPrefix(prefix, plugin.keys)
  const { config, problems } = parseConfig(keys, {
    [`${prefix}schema.registry.url`]: worker['schema.registry.url'],
    ...Object.fromEntries(inherited.map(([name, value]) => [name, String(value)])),
    ...raw,
  })
  // The worker's credentials go only to its own registry, and not to any URL in a connector.
  const isOwnRegistry = config[`${prefix}schema.registry.url`] === worker['schema.registry.url']
  const create: ConverterConfig['create'] = (host) =>
    plugin.create(entriesUnder(prefix, config), {
      part,
      followMigrations,
      fetch: isOwnRegistry ? host?.fetch : host?.anonymousFetch,
    })
  const parsed = { className: plugin.aliases?.[0] ?? plugin.name, keys, problems, create }
  try {
    if (problems.length === 0) create()
    return parsed
  } catch (error) {
    return { ...parsed, problems: [problemOf(error, prefix, key)] }
  }
}
