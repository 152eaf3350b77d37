/** Loads the configuration of a service. Precedence: flags, then environment, then file. */

import { isIPv6 } from 'node:net'
import { flagSetting, readConfigFile, resolveUserPath } from '@naru/cli-kit'
import { bootstrapOf, clientConfig, jaasFileSettings } from '@naru/cli-kit/client'
import { ConfigError, type Setting } from '@naru/model'
import { memoryLimitBytes } from '@naru/platform'
import {
  directoryProvider,
  environmentProvider,
  fileProvider,
  followSecrets,
  resolveValue,
} from '@naru/platform/config-providers'
import {
  environmentSettings,
  listenerPort,
  memorySettings,
  resolveConfig,
  type ServiceDefinition,
} from '@naru/service-kit'
import type { ServiceStartOptions } from './service-options.ts'

export async function readServiceConfig(...args: Parameters<typeof serviceConfigReader>) {
  return serviceConfigReader(...args)()
}

/** Each call of the result reads the providers, the JAAS file and the file's secrets again. */
export function serviceConfigReader(
  definition: ServiceDefinition,
  defaultPort: number,
  options: ServiceStartOptions,
) {
  const file = readConfigFile(options)
  const settings = [
    { name: 'bootstrap.servers', value: bootstrapOf({}).text, where: 'default' },
    { name: 'listeners', value: `http://127.0.0.1:${defaultPort}`, where: 'default' },
    ...memorySettings(definition, memoryLimitBytes()),
    ...clientConfig({}).securitySettings,
    ...(file?.settings ?? []),
    ...environmentSettings(definition, process.env),
    ...options.set.map(flagSetting),
  ]
  const latestSettings = followSecrets(settings, file)
  return async () => configOf(definition, await withResolvedPlaceholders(latestSettings()), options)
}

function configOf(
  definition: ServiceDefinition,
  settings: Setting[],
  options: ServiceStartOptions,
) {
  const canonical = ({ name, ...rest }: Setting) => ({
    ...rest,
    name: definition.aliases?.[name] ?? name,
  })
  settings.push(...jaasFileSettings(settings.map(canonical)))
  const resolve = () => {
    try {
      return resolveConfig(definition, settings)
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error
      throw error.without(settings.flatMap(({ secrets = [] }) => secrets))
    }
  }
  const listener = new URL(resolve().listeners)
  const { bootstrap, host = listener.hostname, port = listenerPort(listener) } = options
  const value = `${listener.protocol}//${isIPv6(host) ? `[${host}]` : host}:${port}`
  settings.push({ name: 'listeners', value, where: '--host' })
  if (bootstrap !== undefined) {
    settings.push({ name: 'bootstrap.servers', value: bootstrap, where: '--bootstrap' })
  }
  const config = resolve()
  // Throws if the credentials of NARU_PROFILE or NARU_COMMAND_CONFIG belong to other brokers.
  bootstrapOf({ bootstrap: String(config['bootstrap.servers']) })
  return config
}

/** The operator writes these settings, so the providers are not confined like a connector's. */
async function withResolvedPlaceholders(settings: readonly Setting[]): Promise<Setting[]> {
  const unconfined = async (path: string) => resolveUserPath(path)
  const providers = new Map([
    ['file', fileProvider(unconfined)],
    ['dir', directoryProvider(unconfined)],
    ['env', environmentProvider(process.env, /^/, '')],
  ])
  const resolved: Setting[] = []
  for (const setting of settings) {
    const { value, secrets, problems } = await resolveValue(setting.name, setting.value, providers)
    const [message] = problems
    if (message) throw new ConfigError('NARU-CFG-003', { message, where: setting.where })
    resolved.push({ ...setting, value, secrets })
  }
  return resolved
}
