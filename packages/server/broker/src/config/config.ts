/** Resolves broker settings into typed values. Errors include the setting's source location. */

import type { Address } from '@naru/base'
import {
  acceptedKeys,
  type BrokerKeyName,
  type BrokerValues,
  brokerConfigKeys,
  brokerKeyFallbacks,
  ConfigError,
  type ConfigKey,
  configSources,
  cordonKey,
  listOf,
  nearestName,
  resolveSettings,
  type Setting,
  topicConfigKeys,
} from '@naru/model'
import type { DescribedConfig } from '@naru/replicas'
import {
  isWildcardHost,
  type ListenAddress,
  parseListenAddress,
  parseNodeAddresses,
  type SourcedSetting,
  toRoutable,
} from './addresses.ts'
import { type BoundAddresses, boundValue } from './bound-addresses.ts'
import {
  type Endpoint,
  type ListenerSettings,
  rejectClientListeners,
  resolveControllerListener,
  resolveInterBrokerListener,
  resolveListeners,
} from './endpoints.ts'
import { validateGroupTimeouts } from './group-timeouts.ts'
import { type GrpcAddresses, resolveGrpcAddresses } from './grpc-addresses.ts'
import { isKafkaOnlyKey, unsupportedReason } from './kafka-only-keys.ts'
import { isListenerKey, resolveSecurity, type SecurityConfig } from './listener-security.ts'
import { loweredDefaults } from './memory-bounds.ts'
import {
  type QuorumConfig,
  type Role,
  rejectPortConflicts,
  resolveQuorum,
  roleOf,
  validateSessionTimeout,
} from './quorum-settings.ts'
import { resolveStoreLocation, type StoreLocation } from './remote-storage.ts'
import { parseStartupTopics, type StartupTopic } from './startup-topics.ts'

/** Looks up broker keys. A name that is not a key does not compile. */
export interface BrokerLookup {
  get<Name extends BrokerKeyName>(name: Name): BrokerValues[Name]
  /** The canonical text of the value, as a topic config or the metadata would store it. */
  text(name: BrokerKeyName): string
}

export interface BrokerConfig extends BrokerLookup {
  readonly nodeId: number
  /** `naru.cluster.id`, with its source. */
  readonly clusterId: SourcedSetting
  readonly role: Role
  readonly rack: string | null
  /** Null if the broker is a host of its own. */
  readonly hostId: string | null
  readonly shardId: number
  /** Empty for a dedicated controller, like `advertised` and `interBrokerListener`. */
  readonly listeners: readonly Endpoint[]
  readonly advertised: readonly Endpoint[]
  readonly interBrokerListener: string
  readonly security: SecurityConfig
  readonly quorum: QuorumConfig
  /** Listener for Raft and replication traffic. Undefined for a standalone broker. */
  readonly internal: ListenAddress | undefined
  readonly grpc: GrpcAddresses | undefined
  readonly http: ListenAddress | undefined
  /** Overrides for the advertised addresses of other brokers, by node id. */
  readonly peerAddresses: ReadonlyMap<number, Address>
  /** `naru.base.dir`. Paths inside it are stored as relative ones, so that it can be moved. */
  readonly baseDir: string | undefined
  readonly logDirs: readonly string[]
  /** The static `cordoned.log.dirs`, with `*` expanded. */
  readonly cordonedLogDirs: readonly string[]
  readonly metadataDir: string
  /** `naru.remote.storage.url`, even if tiered storage is disabled. */
  readonly storeLocation: StoreLocation | undefined
  /** Infinite if `connections.max.idle.ms` is negative. */
  readonly connectionsMaxIdleMs: number
  /** The limit of the host's container, from which defaults derive. Infinite without one. */
  readonly memoryLimitBytes: number
  /** Keys that are set but ignored. */
  readonly ignoredKeys: readonly string[]
  /** The values of config providers, which no error may quote. */
  readonly secrets: readonly string[]
  /** Statically configured topic defaults, by topic config name. */
  readonly topicDefaults: ReadonlyMap<string, string>
  /**
   * Resolves the same settings with the current contents of the files that they name. Undefined if
   * they name none. Resolves with the previous result while nothing has changed.
   */
  readonly reread?: () => Promise<BrokerConfig>
  readonly startupTopics: readonly StartupTopic[]
  /** Whether the key is set, even if to its default. */
  isSet(name: BrokerKeyName): boolean
  /** `bound` supplies the actual ports of listeners configured with port 0. */
  describe(bound?: BoundAddresses): readonly (DescribedConfig & { readonly isSensitive: boolean })[]
}

const allKeys = [...brokerConfigKeys, ...acceptedKeys].sort((a, b) => (a.name < b.name ? -1 : 1))
const byName = new Map(allKeys.map((key) => [key.name, key]))
const keyTable = Object.fromEntries(byName)
/** Legacy name of node.id, which tools still use. */
const brokerId: ConfigKey = {
  name: 'broker.id',
  type: 'int',
  default: '-1',
  effect: 'supported',
  documentation: 'Alias of node.id.',
}
const aliases = new Map([[brokerId.name, 'node.id']])
/** Edit distance. An unknown key further from every known key may belong to a plugin or tool. */
const maxTypoDistance = 2
/** The ratio of Kafka's defaults. */
const heartbeatsPerSession = 4.5

export function isBrokerKey(name: string): boolean {
  return byName.has(name) || aliases.has(name) || isKafkaOnlyKey(name)
}

/** The most similar key, if one is similar enough. */
export function nearestBrokerKey(mistyped: string): string | undefined {
  return nearestName(mistyped, byName.keys())
}

/** Later settings win. `hostname` is advertised for wildcard listeners. Throws ConfigError. */
export function resolveConfig(
  settings: readonly Setting[],
  hostname = 'localhost',
  memoryLimitBytes = Number.POSITIVE_INFINITY,
): BrokerConfig {
  const explicit = new Map<string, Setting>()
  for (const setting of settings) {
    // Kafka's default for broker.id, which defers to node.id.
    if (setting.name === brokerId.name && setting.value === brokerId.default) continue
    const name = aliases.get(setting.name) ?? setting.name
    explicit.set(name, { ...setting, name })
  }
  const { values, known } = resolveValues(withDefaultListeners(explicit), memoryLimitBytes)
  const text = (name: BrokerKeyName) => known.get(name)?.value ?? byName.get(name)?.default ?? ''
  validateZooKeeperUnused(explicit.get('zookeeper.connect'), known)
  const getSetting = (name: BrokerKeyName) => ({
    name,
    text: text(name),
    where: known.get(name)?.where ?? 'default',
  })
  if (values['naru.storage.moved'] && values['naru.storage.restored']) {
    throw new ConfigError('NARU-CFG-003', {
      message: 'naru.storage.moved must be false if naru.storage.restored is set, got true',
      where: getSetting('naru.storage.moved').where,
      hint: 'Remove naru.storage.moved, unless the directories are the latest',
    })
  }
  const network = resolveNetwork(values['node.id'], getSetting, hostname)
  const logDirs = [...values['log.dirs']]
  // A dedicated controller needs no directory but that of its metadata log.
  if (logDirs.length === 0)
    logDirs.push((network.role === 'controller' && text('metadata.log.dir')) || text('log.dir'))
  const security = resolveSecurity({ ...network, explicit, getSetting })
  const idleMs = values['connections.max.idle.ms']
  return {
    nodeId: values['node.id'],
    clusterId: getSetting('naru.cluster.id'),
    rack: text('broker.rack') || null,
    ...resolveShard(getSetting),
    ...network,
    security,
    baseDir: text('naru.base.dir') || undefined,
    logDirs: [...new Set(logDirs)],
    cordonedLogDirs: resolveCordons(getSetting(cordonKey), logDirs),
    metadataDir: text('metadata.log.dir') || (logDirs[0] as string),
    storeLocation: resolveStoreLocation(getSetting, network.role === 'controller'),
    connectionsMaxIdleMs: idleMs < 0 ? Number.POSITIVE_INFINITY : idleMs,
    memoryLimitBytes,
    ignoredKeys: [...explicit.keys()].filter(
      (name) => byName.get(name)?.effect !== 'supported' && !isListenerKey(security, name),
    ),
    secrets: settings.flatMap(({ secrets = [] }) => secrets),
    topicDefaults: topicDefaultsOf(known),
    startupTopics: parseStartupTopics(getSetting('naru.startup.topics')),
    get: (name) => values[name],
    text,
    isSet: (name) => known.has(name),
    describe: (bound = network) => [
      ...allKeys.map((key) => {
        const setting = known.get(key.name)
        const isSensitive = key.type === 'password' || setting?.secrets !== undefined
        return describe(key, boundValue(key.name, setting?.value, bound), isSensitive)
      }),
      describe(brokerId, text('node.id')),
    ],
  }
}

function withDefaultListeners(explicit: ReadonlyMap<string, Setting>): Setting[] {
  const fallback = explicit.get('naru.default.listeners')
  const applies = fallback?.value && !explicit.has('listeners')
  return [...explicit.values(), ...(applies ? [{ ...fallback, name: 'listeners' }] : [])]
}

/** `known` has the canonical settings of the keys that Naru defines. */
function resolveValues(settings: readonly Setting[], memoryLimitBytes: number) {
  const resolved = resolveSettings(keyTable, settings)
  for (const { key, setting, message } of resolved.problems) {
    if (key !== undefined) throw new ConfigError('NARU-CFG-003', { message, where: setting.where })
    validateIgnorable(setting)
  }
  const values = { ...resolved.values } as BrokerValues
  const known = new Map(resolved.explicit)
  const setDefault = (name: BrokerKeyName, value: number) => {
    if (known.has(name)) return
    known.set(name, { name, value: String(value), where: 'default' })
    Object.assign(values, { [name]: value })
  }
  // Our default session is shorter than Kafka's, so it grows with a configured heartbeat interval.
  const sessionKey = 'broker.session.timeout.ms'
  const timeoutMs = Math.ceil(heartbeatsPerSession * values['broker.heartbeat.interval.ms'])
  if (timeoutMs > values[sessionKey]) setDefault(sessionKey, timeoutMs)
  // Kafka's configs spell out this key's default, which selects no size.
  if (values['queued.max.request.bytes'] <= 0 && Number.isFinite(memoryLimitBytes)) {
    known.delete('queued.max.request.bytes')
  }
  for (const [name, value] of loweredDefaults(values, memoryLimitBytes)) setDefault(name, value)
  return { values, known }
}

/** Resolves all listeners and addresses. */
function resolveNetwork(
  nodeId: number,
  getSetting: (name: BrokerKeyName) => SourcedSetting,
  hostname: string,
) {
  const role = roleOf(getSetting('process.roles'))
  const listenerSettings = {
    listeners: getSetting('listeners'),
    advertised: getSetting('advertised.listeners'),
    controllers: listOf(getSetting('controller.listener.names').text || 'CONTROLLER'),
  }
  const clients = resolveClientListeners(role, listenerSettings, getSetting)
  const { listeners, advertised: configured, interBrokerListener } = clients
  const controllerListener = () => resolveControllerListener(listenerSettings)
  const hostOf = (endpoints: readonly Endpoint[]) =>
    endpoints.find(({ listener }) => listener === interBrokerListener)?.host ?? ''
  const interBrokerHosts = { listen: hostOf(listeners), advertised: hostOf(configured) }
  const { quorum, internal } = resolveQuorum({
    nodeId,
    getSetting,
    hostname,
    controllerListener,
    interBrokerHosts,
  })
  const advertised = configured.map((endpoint) => {
    if (!isWildcardHost(endpoint.host)) return endpoint
    // Kafka has no default for 0.0.0.0. localhost suits a single container with a published port.
    const isLocal = endpoint.host !== '' && quorum.isStandalone
    return { ...endpoint, host: isLocal ? 'localhost' : hostname }
  })
  const grpcSetting = getSetting('naru.grpc.listeners')
  const grpc =
    role === 'controller'
      ? undefined
      : resolveGrpcAddresses(grpcSetting, getSetting('naru.grpc.advertised.listeners'), advertised)
  const http = resolveHttp(getSetting('naru.http.listeners'))
  rejectPortConflicts(listeners, [
    [getSetting('naru.internal.listeners'), internal],
    ...[grpc, ...(grpc?.named ?? [])].map((port) => [grpcSetting, port] as const),
    [getSetting('naru.http.listeners'), http],
  ])
  validateSessionTimeout(
    getSetting('broker.session.timeout.ms'),
    getSetting('broker.heartbeat.interval.ms'),
  )
  validateGroupTimeouts(getSetting)
  const peers = parseNodeAddresses(getSetting('naru.peer.addresses'))
  const peerAddresses = new Map(peers.map(({ nodeId: id, host, port }) => [id, { host, port }]))
  return {
    role,
    listeners,
    advertised,
    interBrokerListener,
    quorum,
    internal,
    grpc,
    http,
    peerAddresses,
  }
}

function resolveShard(getSetting: (name: BrokerKeyName) => SourcedSetting) {
  const hostId = getSetting('naru.host.id').text || null
  const { name, text, where } = getSetting('naru.shard.id')
  const shardId = Number(text)
  // A host with shards has a default id.
  const hasShards = getSetting('naru.shards').text !== '1'
  if (hostId !== null || shardId === 0 || hasShards) return { hostId, shardId }
  throw new ConfigError('NARU-CFG-003', {
    message: `${name} must be 0 unless naru.host.id is set, got ${text}`,
    where,
  })
}

/** A dedicated controller ignores the keys that Kafka's examples and the image set on all nodes. */
function resolveClientListeners(
  role: Role,
  settings: ListenerSettings,
  getSetting: (name: BrokerKeyName) => SourcedSetting,
) {
  if (role === 'controller') {
    rejectClientListeners(settings)
    return { listeners: [], advertised: [], interBrokerListener: '' }
  }
  const { listeners, advertised } = resolveListeners(settings)
  const named = getSetting('inter.broker.listener.name')
  const byProtocol = getSetting('security.inter.broker.protocol')
  const interBrokerListener = resolveInterBrokerListener(
    named.text === '' && byProtocol.text.toUpperCase() !== 'PLAINTEXT' ? byProtocol : named,
    listeners,
  )
  return { listeners, advertised, interBrokerListener }
}

/** The HTTP listener has no advertised config: probes are configured with its address. */
function resolveHttp(setting: SourcedSetting): ListenAddress | undefined {
  const listen = parseListenAddress(setting)
  return listen && { listen, advertised: toRoutable(listen) }
}

/**
 * Kafka ignores all unknown keys. Those that request a missing feature or look mistyped fail here.
 */
function validateIgnorable({ name, value, where }: Setting): void {
  const reason = unsupportedReason(name, value)
  if (reason !== undefined) {
    throw new ConfigError('NARU-CFG-002', {
      message: `Unsupported config ${name}: ${reason}`,
      where,
    })
  }
  // Java's other `ssl.*` and `sasl.*` keys are ignored, but a typo must not turn off a protection.
  const securityKey = /^(?:listener\.name\.[^.]+\.)?((?:ssl|sasl)\..*)/.exec(name)?.[1]
  if (securityKey === undefined ? isKafkaOnlyKey(name) : byName.has(securityKey)) return
  const isNaruKey = name.startsWith('naru.')
  const maxDistance = isNaruKey ? undefined : maxTypoDistance
  const nearest = nearestName(securityKey ?? name, byName.keys(), maxDistance)
  if (nearest === undefined && !isNaruKey) return
  const hint = nearest === undefined ? {} : { hint: `Did you mean ${nearest}?` }
  throw new ConfigError('NARU-CFG-001', { message: `Unknown key ${name}`, where, ...hint })
}

function resolveCordons({ name, text, where }: SourcedSetting, logDirs: readonly string[]) {
  const entries = text === '*' ? logDirs : listOf(text)
  const unknown = entries.find((entry) => !logDirs.includes(entry))
  if (unknown === undefined) return entries
  throw new ConfigError('NARU-CFG-003', {
    message: `${name} must list entries of log.dirs (${logDirs.join(', ')}), got ${unknown}`,
    where,
  })
}

/**
 * Without a quorum, each broker of a ZooKeeper cluster would bootstrap a cluster of its own. No
 * broker can tell whether it has peers, but at most one has the id 1: it starts, and the others
 * fail visibly.
 */
function validateZooKeeperUnused(
  connect: Setting | undefined,
  known: ReadonlyMap<string, Setting>,
): void {
  const textOf = (name: BrokerKeyName) => known.get(name)?.value
  if (!connect?.value || textOf('node.id') === '1') return
  if (textOf('controller.quorum.voters') || textOf('controller.quorum.bootstrap.servers')) return
  throw new ConfigError('NARU-CFG-002', {
    message: `Unsupported config ${connect.name}: Naru uses no ZooKeeper, so its brokers would form separate clusters`,
    where: connect.where,
    hint: 'For several brokers, set controller.quorum.voters. For a single one, remove the key or set broker.id=1',
  })
}

/** Derives topic defaults from broker configs, including their hour and minute synonyms. */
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
  staticValue: string | undefined,
  isSensitive = false,
): DescribedConfig & { readonly isSensitive: boolean } {
  const { name, type, documentation } = key
  if (isSensitive) {
    const source = staticValue === undefined ? configSources.default : configSources.staticBroker
    return { name, value: '', source, type, documentation, synonyms: [], isSensitive: true }
  }
  const isUnset = key.default === '' && key.type !== 'string' && key.type !== 'list'
  const defaultEntry = { name, value: key.default, source: configSources.default }
  const synonyms = [
    ...(staticValue === undefined
      ? []
      : [{ name, value: staticValue, source: configSources.staticBroker }]),
    ...(isUnset ? [] : [defaultEntry]),
  ]
  const { value, source } = synonyms[0] ?? defaultEntry
  return { name, value, source, type, documentation, synonyms, isSensitive: false }
}
