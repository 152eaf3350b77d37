import { hostname } from 'node:os'
import {
  allowedHostsFormat,
  ConfigError,
  type ConfigKey,
  type ConfigValuesOf,
  defaultBootstrap,
  isServiceLink,
  keyOfVariable,
  nearestName,
  resolveSettings,
  type Setting,
} from '@naru/model'
import { clientSecurityKeys, securityKeys } from './security/keys.ts'

export type ServiceKeys = Readonly<Record<string, Omit<ConfigKey, 'name' | 'effect'>>>

export interface ConfigDefinition<Keys extends ServiceKeys = ServiceKeys> {
  /** The prefix of environment variables. With `ECHO`, `ECHO_LOG_LEVEL` sets `log.level`. */
  readonly environmentPrefix: string
  /** Added to the common keys. Repeat a common key to change its default. */
  readonly keys: Keys
  /** Maps alternative names to keys. */
  readonly aliases?: Readonly<Record<string, string>>
  /** Defines a key whose name is not fixed. The config has such a key only if it is set. */
  keyOf?(name: string): ServiceKeys[string] | undefined
}

export type ServiceConfig<Keys = unknown> = ConfigValuesOf<typeof commonKeys> & ConfigValuesOf<Keys>

export const commonKeys = {
  'bootstrap.servers': {
    type: 'string',
    default: defaultBootstrap,
    documentation: 'Brokers to connect to, as `host:port,host:port`.',
  },
  listeners: {
    type: 'string',
    default: 'http://127.0.0.1:0',
    supported: {
      values: 'one URL of the form http://host:port or https://host:port',
      test: (value) => /^https?:\/\/[^/,@?#]+:\d+\/?$/.test(value) && URL.canParse(value),
    },
    documentation: 'The address to listen on. Port 0 picks a free port.',
  },
  'host.name': {
    type: 'string',
    default: '',
    format: { pattern: /^([\w.-]*|\[[\da-f:]+\])$/i, description: 'a host name or IP address' },
    documentation:
      "The advertised host. Defaults to the listener's, or the machine's name for a wildcard.",
  },
  'allowed.hosts': {
    type: 'string',
    default: '',
    format: allowedHostsFormat,
    documentation:
      'Comma-separated names under which clients may reach the service, besides `localhost` and the advertised host, or `*` for any. Default: none on loopback, otherwise container names.',
  },
  'max.connections': {
    type: 'int',
    default: '1000',
    min: 1,
    documentation:
      'Further connections are closed. With authentication, they replace idle ones, and this also limits the requests in flight.',
  },
  'max.request.bytes': {
    type: 'int',
    default: '8MiB',
    min: 1,
    documentation: 'Larger request bodies get status 413.',
  },
  'max.buffered.bytes': {
    type: 'long',
    default: '64MiB',
    min: 1,
    documentation:
      'Budget for the bodies of all connections. Beyond it, those over 8 KiB get status 429.',
  },
  'request.timeout.ms': {
    type: 'int',
    default: '30s',
    min: 1,
    documentation: 'Time for a client to send the headers of a request, and again for its body.',
  },
  'idle.timeout.ms': {
    type: 'int',
    default: '75s',
    min: 1,
    documentation: 'A connection without traffic is closed after this time.',
  },
  'shutdown.graceful.ms': {
    type: 'int',
    default: '5s',
    min: 0,
    documentation: 'Time for requests in flight to complete at shutdown, and again for cleanup.',
  },
  'log.level': {
    type: 'string',
    default: 'info',
    oneOf: ['debug', 'info', 'warn', 'error'],
    documentation: 'Minimum log level.',
  },
  'log.format': {
    type: 'string',
    default: 'auto',
    oneOf: ['auto', 'json', 'pretty'],
    documentation: 'Log output format; `auto` selects `pretty` on a terminal.',
  },
  ...securityKeys,
} as const satisfies ServiceKeys

export function advertisedHostOf(config: ServiceConfig): string {
  const listener = new URL(config.listeners).hostname
  return (
    config['host.name'] || (listener === '0.0.0.0' || listener === '[::]' ? hostname() : listener)
  )
}

/** The client's security keys with the prefix of Confluent's service, such as `client.`. */
export function securityAliases(prefix: string): Record<string, string> {
  return Object.fromEntries(Object.keys(clientSecurityKeys).map((name) => [prefix + name, name]))
}

/** Later settings win. Throws `ConfigError` for an unknown key or an invalid value. */
export function resolveConfig<Keys extends ServiceKeys>(
  definition: ConfigDefinition<Keys>,
  settings: readonly Setting[],
): ServiceConfig<Keys> {
  const keys: Record<string, ServiceKeys[string]> = { ...commonKeys, ...definition.keys }
  for (const { name } of settings) {
    const key = definition.keyOf?.(name)
    if (key !== undefined) keys[name] = key
  }
  const aliases = new Map(Object.entries(definition.aliases ?? {}))
  const { values, problems } = resolveSettings(
    keys,
    settings.map((setting) => ({ ...setting, name: aliases.get(setting.name) ?? setting.name })),
  )
  if (problems[0] === undefined) return values as ServiceConfig<Keys>
  const { key, setting, message } = problems[0]
  const { name, where } = setting
  if (key !== undefined) {
    const { documentation: hint } = keys[key] as ServiceKeys[string]
    throw new ConfigError('NARU-CFG-003', { message, where, hint })
  }
  const hint = suggestKey(name, [...Object.keys(keys), ...aliases.keys()])
  throw new ConfigError('NARU-CFG-001', { message, where, hint })
}

export function environmentSettings(
  { environmentPrefix }: ConfigDefinition,
  environment: Readonly<Record<string, string | undefined>>,
): Setting[] {
  return Object.entries(environment).flatMap(([variable, value = '']) => {
    if (!variable.startsWith(`${environmentPrefix}_`) || isServiceLink(variable, value)) return []
    const name = keyOfVariable(variable.slice(environmentPrefix.length + 1))
    // PREFIX_URL conventionally configures the clients of a service.
    return name === 'url' ? [] : { name, value, where: `environment variable ${variable}` }
  })
}

function suggestKey(mistyped: string, names: readonly string[]): string {
  const nearest = nearestName(mistyped, names)
  return nearest ? `Did you mean ${nearest}?` : `Valid keys: ${names.toSorted().join(', ')}`
}
