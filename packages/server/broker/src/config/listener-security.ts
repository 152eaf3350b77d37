/**
 * Resolves the security protocol and the `ssl.*` and `sasl.*` settings of each port. A port gets
 * them by name, so the order of `listeners` never decides who may connect to it.
 */
import type { Address } from '@naru/base'
import {
  type BrokerKeyName,
  ConfigError,
  type ConfigKey,
  listenerSecurityKeys,
  listOf,
  type Setting,
  validateConfigValue,
} from '@naru/model'
import { type SaslMechanism, saslMechanisms } from '@naru/sasl'
import type { ListenAddress, SourcedSetting } from './addresses.ts'
import type { Endpoint } from './endpoints.ts'
import type { GrpcAddresses } from './grpc-addresses.ts'

/** The names of Naru's own listeners in `listener.security.protocol.map` and in key prefixes. */
export const grpcListenerName = 'GRPC'
export const httpListenerName = 'HTTP'

/** The name of the gRPC port that is named after a Kafka listener. No listener can have it. */
export const namedGrpcPort = (listener: string) => `${grpcListenerName}/${listener}`

export interface Port {
  readonly name: string
  readonly api: 'kafka' | 'grpc' | 'internal' | 'http'
  readonly address: Address
  /** The listener whose settings apply where this port has none. Usually `name`. */
  readonly source: string
  readonly protocol: string
}

export interface SecuredListener extends Port {
  readonly usesTls: boolean
  readonly clientAuth: 'none' | 'requested' | 'required'
  /** Empty without SASL. */
  readonly mechanisms: readonly SaslMechanism[]
  /** The most specific value of a key. It may be a secret. */
  setting(key: BrokerKeyName, mechanism?: string): SourcedSetting
}

export interface SecurityConfig {
  readonly ports: readonly Port[]
  /** The secured ports by name. A PLAINTEXT port is absent. */
  readonly listeners: ReadonlyMap<string, SecuredListener>
  /** The name of the internal listener. */
  readonly controller: string
}

export interface SecuritySettings {
  /** All keys that are set. */
  readonly explicit: ReadonlyMap<string, Setting>
  readonly getSetting: (name: BrokerKeyName) => SourcedSetting
  readonly listeners: readonly Endpoint[]
  readonly interBrokerListener: string
  readonly internal: ListenAddress | undefined
  readonly grpc: GrpcAddresses | undefined
  readonly http: ListenAddress | undefined
}

const protocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']
const keysByName = new Map<string, ConfigKey>(listenerSecurityKeys.map((key) => [key.name, key]))

/** @throws ConfigError if the settings leave the security of a port open to interpretation. */
export function resolveSecurity(settings: SecuritySettings): SecurityConfig {
  const { internal, grpc, http } = settings
  const controller = controllerOf(settings)
  const mapped = parseProtocols(settings.getSetting('listener.security.protocol.map'))
  const protocolOf = protocolLookup(settings, mapped)
  const portOf = (api: Port['api'], name: string, address: Address, source = name): Port => ({
    name,
    api,
    address,
    source,
    protocol: protocolOf(source),
  })
  const kafka = settings.listeners.map((endpoint) => portOf('kafka', endpoint.listener, endpoint))
  const clientListeners = clientListenersOf(settings)
  const unnamed = (api: Port['api'], name: string, { listen }: ListenAddress) => {
    const sources = mapped.has(name) ? [name] : clientListeners
    const candidates = sources.map((source) => portOf(api, name, listen, source))
    rejectAmbiguity(candidates, settings, {
      subject: `The security of the ${name} port`,
      hint: `Set naru.client.listener.name to one of ${sources.join(', ')}, or add ${name} to listener.security.protocol.map`,
    })
    return candidates[0] as Port
  }
  const ports = [
    ...kafka,
    ...(internal ? [portOf('internal', controller, internal.listen)] : []),
    ...(grpc ? [unnamed('grpc', grpcListenerName, grpc)] : []),
    ...(grpc?.named ?? []).map(({ listener, listen }) =>
      portOf('grpc', namedGrpcPort(listener), listen, listener),
    ),
    ...(http ? [unnamed('http', httpListenerName, http)] : []),
  ]
  if (!isInterBrokerListenerNamed(settings)) {
    rejectAmbiguity(kafka, settings, {
      subject: 'The inter-broker listener',
      hint: `Set inter.broker.listener.name to one of ${kafka.map(({ name }) => name).join(', ')}`,
    })
  }
  const secured = ports.filter(({ protocol }) => protocol !== 'PLAINTEXT')
  rejectSharedNames(secured, settings)
  const listeners = new Map(secured.map((port) => [port.name, resolveListener(port, settings)]))
  // A dedicated controller often shares its file with brokers, whose listeners it lacks.
  const shared =
    kafka.length > 0 ? [] : [...mapped.keys()].filter((name) => protocolOf(name) !== 'PLAINTEXT')
  rejectUnusedClientAuth(settings, [...listeners.keys(), controller, ...shared])
  return { ports, listeners, controller }
}

/** The Kafka listeners in alphabetical order. A dedicated controller has only its own listener. */
function listenerNamesOf(settings: SecuritySettings): string[] {
  const names = settings.listeners.map(({ listener }) => listener).sort()
  return names.length > 0 ? names : [controllerOf(settings)]
}

/** Once one listener is secured, no other becomes PLAINTEXT by omission. */
function protocolLookup(settings: SecuritySettings, mapped: ReadonlyMap<string, string>) {
  const stated = (name: string) => mapped.get(name) ?? protocols.find((known) => known === name)
  const isSecured = (name: string) => (stated(name) ?? 'PLAINTEXT') !== 'PLAINTEXT'
  const secured = listenerNamesOf(settings).find(isSecured)
  return (name: string): string => {
    const protocol = stated(name)
    if (protocol !== undefined || secured === undefined) return protocol ?? 'PLAINTEXT'
    const map = settings.getSetting('listener.security.protocol.map')
    const message = `Listener ${name} must be in ${map.name}, because ${secured} is secured`
    throw invalid(map, message, `Add ${name}:SSL, or ${name}:PLAINTEXT to leave it open`)
  }
}

/** The listeners from which a port without a listener name could take its security. */
function clientListenersOf(settings: SecuritySettings): string[] {
  const names = listenerNamesOf(settings)
  const selected = settings.getSetting('naru.client.listener.name')
  const name = selected.text.toUpperCase()
  if (name === '' || settings.listeners.length === 0) return names
  if (names.includes(name)) return [name]
  const message = `${selected.name} must name a listener (${names.join(', ')}), got ${name}`
  throw invalid(selected, message)
}

function isInterBrokerListenerNamed({ getSetting, interBrokerListener }: SecuritySettings) {
  const keys = ['inter.broker.listener.name', 'security.inter.broker.protocol'] as const
  return keys.some((key) => getSetting(key).text.toUpperCase() === interBrokerListener)
}

/**
 * A choice among listeners may be left to a default only if it makes no difference. With
 * `INTERNAL:SSL,EXTERNAL:SASL_SSL`, a guess could give external clients a port without a login.
 */
function rejectAmbiguity(
  [first, ...others]: readonly Port[],
  settings: SecuritySettings,
  { subject, hint }: { subject: string; hint: string },
): void {
  if (first === undefined) return
  const expected = effectiveSettings(first, settings)
  for (const other of others) {
    const actual = effectiveSettings(other, settings)
    const [key] = expected.find(([, value], index) => value !== actual[index]?.[1]) ?? []
    if (key === undefined) continue
    const message = `${subject} is ambiguous: listeners ${first.source} and ${other.source} differ in ${key}`
    throw invalid(settings.getSetting('listeners'), message, hint)
  }
}

/** All that a client of the port depends on. Earlier entries determine the keys of later ones. */
function effectiveSettings(port: Port, settings: SecuritySettings): [string, string][] {
  const entries: [string, string][] = [['their protocol', port.protocol]]
  if (port.protocol === 'PLAINTEXT') return entries
  const { usesTls, clientAuth, setting, ...listener } = resolveListener(port, settings)
  const mechanisms = listener.mechanisms.toSorted()
  entries.push(['ssl.client.auth', clientAuth], ['sasl.enabled.mechanisms', mechanisms.join()])
  for (const { name: key } of listenerSecurityKeys) {
    if (key === 'ssl.client.auth' || key === 'sasl.enabled.mechanisms') continue
    if (key.startsWith('ssl.')) {
      if (usesTls) entries.push([key, setting(key).text])
      continue
    }
    for (const mechanism of [undefined, ...mechanisms]) {
      // Only the entry of PLAIN defines users. Any other holds the broker's own login.
      if (key === 'sasl.jaas.config' && mechanism !== 'PLAIN') continue
      entries.push([key, setting(key, mechanism).text])
    }
  }
  return entries
}

/** A Kafka listener named HTTP would share that port's handshake, which needs no certificate. */
function rejectSharedNames(ports: readonly Port[], { getSetting }: SecuritySettings): void {
  const names = ports.map(({ name }) => name)
  const name = names.find((candidate, index) => names.indexOf(candidate) !== index)
  if (name === undefined) return
  const message = `A secured listener must not have the name of the ${name} port`
  throw invalid(getSetting('listeners'), message, 'Rename the listener')
}

/** A mistyped listener name must not turn off the verification of clients. */
function rejectUnusedClientAuth({ explicit }: SecuritySettings, listeners: readonly string[]) {
  for (const setting of explicit.values()) {
    const name = /^listener\.name\.(.*)\.ssl\.client\.auth$/.exec(setting.name)?.[1]
    const isUsed = listeners.some((listener) => listener.toLowerCase() === name)
    if (name === undefined || isUsed || /^(none)?$/i.test(setting.value.trim())) continue
    throw invalid(setting, `${setting.name} must name a listener with TLS, got ${name}`)
  }
}

/** Whether a prefixed key configures one of the secured listeners. */
export function isListenerKey({ listeners }: SecurityConfig, key: string): boolean {
  return listeners.values().some(({ name, mechanisms }) =>
    [undefined, ...mechanisms].some((mechanism) => {
      const prefix = prefixOf(name, mechanism)
      return key.startsWith(prefix) && keysByName.has(key.slice(prefix.length))
    }),
  )
}

function resolveListener(port: Port, settings: SecuritySettings): SecuredListener {
  const { explicit, getSetting } = settings
  const { name, source, protocol } = port
  const isController = name === controllerOf(settings)
  const setting = (key: BrokerKeyName, mechanism?: string): SourcedSetting => {
    const prefixes = [name, source].flatMap((listener) => [
      prefixOf(listener, mechanism),
      prefixOf(listener),
    ])
    const found = prefixes.map((prefix) => explicit.get(prefix + key)).find(Boolean)
    const definition = keysByName.get(key)
    if (found === undefined || definition === undefined) return getSetting(key)
    const { value, problem } = validateConfigValue({ ...definition, name: found.name }, found.value)
    if (problem !== undefined) throw invalid(found, problem)
    return { name: found.name, text: value, where: found.where }
  }
  const usesTls = protocol.endsWith('SSL')
  const usesSasl = protocol.startsWith('SASL')
  const auth = setting('ssl.client.auth')
  const ignoresAuth = !usesTls || (usesSasl && auth.name === 'ssl.client.auth')
  const configured = ignoresAuth ? 'none' : (auth.text as SecuredListener['clientAuth'])
  const clientAuth = isController && !usesSasl ? 'required' : configured
  const requireOne = (purpose: string, ...keys: BrokerKeyName[]) => {
    if (keys.some((key) => setting(key).text !== '')) return
    const message = `Listener ${name} ${purpose}, which requires ${keys.join(' or ')}`
    throw invalid(getSetting('listeners'), message)
  }
  if (usesTls) requireOne(`uses ${protocol}`, 'ssl.keystore.location', 'ssl.keystore.key')
  if (clientAuth !== 'none') {
    // Otherwise every public authority could issue client certificates.
    requireOne('verifies certificates', 'ssl.truststore.location', 'ssl.truststore.certificates')
  }
  const listener = { ...port, usesTls, clientAuth, setting }
  if (!usesSasl) return { ...listener, mechanisms: [] }
  if (source === controllerOf(settings))
    return { ...listener, mechanisms: [controllerMechanismOf(listener)] }
  return { ...listener, mechanisms: mechanismsOf(name, setting('sasl.enabled.mechanisms')) }
}

function controllerMechanismOf({ name, setting }: Pick<SecuredListener, 'name' | 'setting'>) {
  const selected = setting('sasl.mechanism.controller.protocol')
  const enabled = selected.text === '' ? setting('sasl.enabled.mechanisms') : selected
  const mechanism = mechanismsOf(name, enabled).find((candidate) => candidate !== 'OAUTHBEARER')
  if (mechanism !== undefined) return mechanism
  const message = `Listener ${name} must use PLAIN or SCRAM, got ${enabled.text}`
  throw invalid(enabled, message, `Set ${selected.name}, or use ${name}:SSL`)
}

function controllerOf({ getSetting }: SecuritySettings): string {
  return listOf(getSetting('controller.listener.names').text)[0]?.toUpperCase() ?? 'CONTROLLER'
}

function mechanismsOf(listener: string, setting: SourcedSetting): SaslMechanism[] {
  const names = listOf(setting.text.toUpperCase()) as SaslMechanism[]
  if (names.length > 0 && names.every((name) => saslMechanisms.includes(name))) return names
  const message = `${setting.name} of listener ${listener} must list some of ${saslMechanisms.join(', ')}, got "${setting.text}"`
  throw invalid(setting, message)
}

function prefixOf(listener: string, mechanism?: string): string {
  return `listener.name.${listener}.${mechanism ? `${mechanism}.` : ''}`.toLowerCase()
}

function parseProtocols(setting: SourcedSetting): ReadonlyMap<string, string> {
  const mapped = new Map<string, string>()
  for (const entry of listOf(setting.text)) {
    const [name = '', protocol = ''] = entry.toUpperCase().split(/\s*:\s*/)
    if (name === '' || !protocols.includes(protocol)) {
      const message = `Cannot parse ${entry} in ${setting.name}: expected NAME:PROTOCOL with one of ${protocols.join(', ')}`
      throw invalid(setting, message)
    }
    const earlier = mapped.get(name) ?? protocol
    if (earlier !== protocol) {
      const message = `Listener ${name} must have one protocol in ${setting.name}, got ${earlier} and ${protocol}`
      throw invalid(setting, message, 'Remove one of the entries')
    }
    mapped.set(name, protocol)
  }
  return mapped
}

function invalid({ where }: { where: string }, message: string, hint?: string): ConfigError {
  return new ConfigError('NARU-CFG-003', { message, where, ...(hint !== undefined && { hint }) })
}
