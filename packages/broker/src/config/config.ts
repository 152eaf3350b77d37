/** The configuration of one broker: turns settings into typed values, or into an error that names the place of the setting. */

import type { Address } from '@naru/base'
import {
  acceptedKeys,
  brokerConfigKeys,
  brokerKeyFallbacks,
  ConfigError,
  type ConfigKey,
  checkedValue,
  configSources,
  listOf,
  nearestName,
  type Setting,
  topicConfigKeys,
} from '@naru/model'
import type { DescribedConfig } from '@naru/services'
import {
  isEveryAddress,
  type ListenAddress,
  type Placed,
  parseListenAddress,
  parseNodeAddresses,
  reachable,
} from './addresses.ts'
import { type BoundAddresses, boundValue } from './bound-addresses.ts'
import {
  type Endpoint,
  resolveControllerListener,
  resolveInterBrokerListener,
  resolveListeners,
} from './endpoints.ts'
import { isForeignKey, unsupportedReason } from './foreign-keys.ts'
import { checkGroupTimes } from './group-times.ts'
import {
  checkSession,
  type QuorumConfig,
  refuseSharedPorts,
  refuseWithoutBroker,
  resolveListenAddress,
  resolveQuorum,
} from './quorum-settings.ts'

export interface BrokerConfig {
  readonly nodeId: number
  readonly rack: string | null
  readonly listeners: readonly Endpoint[]
  readonly advertised: readonly Endpoint[]
  /** Name of the listener for other brokers. */
  readonly interBrokerListener: string
  readonly quorum: QuorumConfig
  /** Listener for the other brokers of the cluster. Undefined for a single broker. */
  readonly internal: ListenAddress | undefined
  readonly grpc: ListenAddress | undefined
  readonly http: ListenAddress | undefined
  /** Addresses of other brokers, by node id, in place of the advertised ones. */
  readonly peerAddresses: ReadonlyMap<number, Address>
  readonly logDirs: readonly string[]
  readonly metadataDir: string
  /** Infinite if `connections.max.idle.ms` is negative. */
  readonly connectionsMaxIdleMs: number
  /** Keys that are set and have no effect here. */
  readonly withoutEffect: readonly string[]
  /** Defaults for topics that the configuration sets, by topic key. */
  readonly topicDefaults: ReadonlyMap<string, string>
  text(name: string): string
  number(name: string): number
  flag(name: string): boolean
  /** Whether the key is set, even if to its default. */
  isSet(name: string): boolean
  /** `bound`: the ports that were really bound. */
  describe(bound?: BoundAddresses): readonly (DescribedConfig & { readonly isSensitive: boolean })[]
}

const allKeys = [...brokerConfigKeys, ...acceptedKeys].sort((a, b) => (a.name < b.name ? -1 : 1))
const byName = new Map(allKeys.map((key) => [key.name, key]))
/** The old name of node.id, which tools still use. */
const brokerId: ConfigKey = {
  name: 'broker.id',
  type: 'int',
  default: '-1',
  effect: 'works',
  documentation: 'As node.id.',
}
const aliases = new Map([[brokerId.name, 'node.id']])
/** In edits. An unknown key further from every known one may belong to a plugin or a tool. */
const maxTypoDistance = 2
/** The ratio of Kafka's defaults. */
const heartbeatsPerSession = 4.5

export function isBrokerKey(name: string): boolean {
  return byName.has(name) || aliases.has(name) || isForeignKey(name)
}

/** The most similar key, if one is similar enough. */
export function nearestBrokerKey(mistyped: string): string | undefined {
  return nearestName(mistyped, byName.keys())
}

/** Later settings win. `hostname` is advertised for wildcard listeners. Throws ConfigError. */
export function resolveConfig(settings: readonly Setting[], hostname = 'localhost'): BrokerConfig {
  const given = new Map<string, Setting>()
  for (const setting of settings) {
    // Kafka's default for broker.id, which defers to node.id.
    if (setting.name === brokerId.name && setting.value === brokerId.default) continue
    const name = aliases.get(setting.name) ?? setting.name
    given.set(name, { ...setting, name })
  }
  const values = new Map<string, Setting>()
  for (const [name, setting] of given) {
    const key = byName.get(name)
    if (key === undefined) validateIgnorable(setting)
    else values.set(name, checked(key, setting))
  }
  const text = (name: string) => values.get(name)?.value ?? byName.get(name)?.default ?? ''
  validateZooKeeperUnused(given.get('zookeeper.connect'), text)
  deriveSessionTimeout(values, text)
  const logDirs = listOf(text('log.dirs'))
  if (logDirs.length === 0) logDirs.push(text('log.dir'))
  const placed = (name: string) => ({
    name,
    text: text(name),
    where: values.get(name)?.where ?? 'default',
  })
  const network = resolveNetwork(Number(text('node.id')), placed, hostname)
  const idleMs = Number(text('connections.max.idle.ms'))
  return {
    nodeId: Number(text('node.id')),
    rack: text('broker.rack') || null,
    ...network,
    logDirs: [...new Set(logDirs)],
    metadataDir: text('metadata.log.dir') || (logDirs[0] as string),
    connectionsMaxIdleMs: idleMs < 0 ? Number.POSITIVE_INFINITY : idleMs,
    withoutEffect: [...given.keys()].filter((name) => byName.get(name)?.effect !== 'works'),
    topicDefaults: topicDefaultsOf(values),
    text,
    number: (name) => Number(text(name)),
    flag: (name) => text(name) === 'true',
    isSet: (name) => values.has(name),
    describe: (bound = network) => [
      ...allKeys.map((key) =>
        describe(key, boundValue(key.name, values.get(key.name)?.value, bound)),
      ),
      describe(brokerId, text('node.id')),
    ],
  }
}

/** All listeners and addresses. */
function resolveNetwork(nodeId: number, placed: (name: string) => Placed, hostname: string) {
  refuseWithoutBroker(placed('process.roles'))
  const listenerSettings = {
    listeners: placed('listeners'),
    advertised: placed('advertised.listeners'),
    protocols: placed('listener.security.protocol.map'),
    controllers: listOf(placed('controller.listener.names').text || 'CONTROLLER'),
  }
  const { listeners, advertised: configured } = resolveListeners(listenerSettings)
  const interBrokerListener = resolveInterBrokerListener(
    placed('inter.broker.listener.name'),
    listeners,
  )
  const controllerListener = () => resolveControllerListener(listenerSettings)
  const hostOf = (endpoints: readonly Endpoint[]) =>
    (endpoints.find(({ listener }) => listener === interBrokerListener) as Endpoint).host
  const interBrokerHosts = { listen: hostOf(listeners), advertised: hostOf(configured) }
  const { quorum, internal } = resolveQuorum({
    nodeId,
    placed,
    hostname,
    controllerListener,
    interBrokerHosts,
  })
  const advertised = configured.map((endpoint) => {
    if (!isEveryAddress(endpoint.host)) return endpoint
    // Kafka has no default for 0.0.0.0. localhost suits a single container with a published port.
    const isLocal = endpoint.host !== '' && quorum.isAlone
    return { ...endpoint, host: isLocal ? 'localhost' : hostname }
  })
  const grpc = resolveListenAddress(
    placed('naru.grpc.listeners'),
    placed('naru.grpc.advertised.listeners'),
  )
  const http = resolveHttp(placed('naru.http.listeners'))
  refuseSharedPorts(listeners, [
    [placed('naru.internal.listeners'), internal],
    [placed('naru.grpc.listeners'), grpc],
    [placed('naru.http.listeners'), http],
  ])
  checkSession(placed('broker.session.timeout.ms'), placed('broker.heartbeat.interval.ms'))
  checkGroupTimes(placed)
  const peers = parseNodeAddresses(placed('naru.peer.addresses'))
  const peerAddresses = new Map(peers.map(({ nodeId: id, host, port }) => [id, { host, port }]))
  return {
    ...{ listeners, advertised, interBrokerListener },
    ...{ quorum, internal, grpc, http, peerAddresses },
  }
}

/** Is not advertised: probes know the address. */
function resolveHttp(setting: Placed): ListenAddress | undefined {
  const listen = parseListenAddress(setting)
  return listen && { listen, advertised: reachable(listen) }
}

/** Kafka ignores all unknown keys. Those that request a missing feature or look mistyped fail here. */
function validateIgnorable({ name, value, where }: Setting): void {
  const reason = unsupportedReason(name, value)
  if (reason !== undefined) {
    throw new ConfigError('NARU-CFG-002', { message: `Cannot honour ${name}: ${reason}`, where })
  }
  if (isForeignKey(name)) return
  const isOurs = name.startsWith('naru.')
  const nearest = nearestName(name, byName.keys(), isOurs ? undefined : maxTypoDistance)
  if (nearest === undefined && !isOurs) return
  const hint = nearest === undefined ? {} : { hint: `Did you mean ${nearest}?` }
  throw new ConfigError('NARU-CFG-001', { message: `Unknown key ${name}`, where, ...hint })
}

/** Without a quorum, each broker of a ZooKeeper cluster would found a cluster of its own. */
function validateZooKeeperUnused(
  connect: Setting | undefined,
  text: (name: string) => string,
): void {
  if (!connect?.value) return
  if (text('controller.quorum.voters') || text('controller.quorum.bootstrap.servers')) return
  throw new ConfigError('NARU-CFG-002', {
    message: `Cannot honour ${connect.name}: there is no ZooKeeper: metadata is kept by the brokers`,
    where: connect.where,
    hint: 'Set controller.quorum.voters, or remove the key for a single broker',
  })
}

/** Our default session is shorter than Kafka's, so it grows with a configured heartbeat interval. */
function deriveSessionTimeout(values: Map<string, Setting>, text: (name: string) => string): void {
  const name = 'broker.session.timeout.ms'
  const timeoutMs = Math.ceil(heartbeatsPerSession * Number(text('broker.heartbeat.interval.ms')))
  if (values.has(name) || timeoutMs <= Number(text(name))) return
  values.set(name, { name, value: String(timeoutMs), where: 'default' })
}

function checked(key: ConfigKey, setting: Setting): Setting {
  const { where } = setting
  const { value, problem } = checkedValue(key, setting.value)
  if (problem === undefined) return { ...setting, value }
  throw new ConfigError('NARU-CFG-003', { message: problem, where })
}

/** Defaults for topics from broker settings, also from synonyms in hours and minutes. */
function topicDefaultsOf(values: ReadonlyMap<string, Setting>): Map<string, string> {
  const defaults = new Map<string, string>()
  for (const { name, synonym } of topicConfigKeys) {
    const value = values.get(synonym)?.value ?? fallbackValue(values, synonym)
    if (value !== undefined) defaults.set(name, value)
  }
  return defaults
}

function fallbackValue(values: ReadonlyMap<string, Setting>, name: string): string | undefined {
  for (const [fallback, unitMs] of Object.entries(brokerKeyFallbacks[name] ?? {})) {
    const value = values.get(fallback)?.value
    if (value !== undefined) return Number(value) < 0 ? '-1' : String(BigInt(value) * unitMs)
  }
  return undefined
}

function describe(
  key: ConfigKey,
  own: string | undefined,
): DescribedConfig & { readonly isSensitive: boolean } {
  const { name, type, documentation } = key
  const isUnset = key.default === '' && key.type !== 'string' && key.type !== 'list'
  const standard = { name, value: key.default, source: configSources.default }
  const synonyms = [
    ...(own === undefined ? [] : [{ name, value: own, source: configSources.staticBroker }]),
    ...(isUnset ? [] : [standard]),
  ]
  const { value, source } = synonyms[0] ?? standard
  return { name, value, source, type, documentation, synonyms, isSensitive: false }
}
