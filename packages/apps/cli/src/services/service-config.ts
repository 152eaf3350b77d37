/** Loads the configuration of a service. Precedence: flags, then environment, then file. */

import { isIPv6 } from 'node:net'
import { flagSetting, readProperties } from '@naru/cli-kit'
import { bootstrapOf, clientConfig } from '@naru/cli-kit/client'
import type { Setting } from '@naru/model'
import {
  environmentSettings,
  listenerPort,
  resolveConfig,
  type ServiceDefinition,
} from '@naru/service-kit'
import type { ServiceStartOptions } from './service-options.ts'

export function readServiceConfig(
  definition: ServiceDefinition,
  defaultPort: number,
  options: ServiceStartOptions,
) {
  const settings: Setting[] = [
    { name: 'bootstrap.servers', value: bootstrapOf({}).addresses, where: 'default' },
    { name: 'listeners', value: `http://127.0.0.1:${defaultPort}`, where: 'default' },
    ...clientConfig({}).securitySettings,
    ...(options.config === undefined ? [] : readProperties(options.config)),
    ...environmentSettings(definition, process.env),
    ...options.set.map(flagSetting),
  ]
  const listener = new URL(resolveConfig(definition, settings).listeners)
  const { bootstrap, host = listener.hostname, port = listenerPort(listener) } = options
  const value = `${listener.protocol}//${isIPv6(host) ? `[${host}]` : host}:${port}`
  settings.push({ name: 'listeners', value, where: '--host' })
  if (bootstrap !== undefined) {
    settings.push({ name: 'bootstrap.servers', value: bootstrap, where: '--bootstrap' })
  }
  return resolveConfig(definition, settings)
}
