/**
 * Resolves the addresses of the brokers and services that a command contacts. A command sends the
 * credentials of its client properties there, so this also rejects an address that may belong to
 * another cluster than those properties.
 */

import { secureFetch } from '@naru/client'
import { defaultBootstrap, listOf } from '@naru/model'
import { type BaseUrl, type Fetch, parseBaseUrl } from '@naru/platform/http'
import { usageError } from '../failure.ts'
import { type ClientConfigOptions, clientConfig } from './client-config.ts'
import { type Bootstrap, defaultSource } from './client-failure.ts'

/** The ways to give the address of the brokers or of a service, by precedence. */
export interface Endpoint {
  readonly flag: string
  /** A key of the client properties. */
  readonly property: string
  readonly variables: readonly string[]
  /** The address in a cluster on this machine. */
  readonly local: string
}

export type AddressOptions = ClientConfigOptions & {
  readonly bootstrap?: string | undefined
  readonly bootstrapServer?: string | undefined
}

const brokers: Endpoint = {
  flag: '--bootstrap',
  property: 'bootstrap.servers',
  variables: ['NARU_BOOTSTRAP', 'KAFKA_BOOTSTRAP_SERVERS'],
  local: defaultBootstrap,
}

/** Resolves the bootstrap addresses, along with their source for error messages. */
export function bootstrapOf(options: AddressOptions): Bootstrap {
  const given = givenAddress(brokers, options.bootstrap ?? options.bootstrapServer, options)
  return given ?? { text: brokers.local, source: defaultSource }
}

/**
 * The address from the value of the endpoint's flag, the client properties or a variable.
 *
 * @throws Failure if the credentials of the client properties must not go there.
 */
export function givenAddress(
  endpoint: Endpoint,
  flagValue: string | undefined,
  options: ClientConfigOptions,
): Bootstrap | undefined {
  if (flagValue !== undefined) {
    // A command line that names both the file and the address pairs them on purpose.
    if (!(options.commandConfig || options.profile)) checkDestination(endpoint, flagValue, options)
    return { text: flagValue, source: 'from the command line' }
  }
  const { file, properties } = clientConfig(options)
  const named = properties[endpoint.property]
  if (named) return { text: named, source: `from ${file}` }
  for (const variable of endpoint.variables) {
    const text = process.env[variable]
    if (!text) continue
    checkDestination(endpoint, text, options)
    return { text, source: `from ${variable}` }
  }
  return undefined
}

/**
 * Like {@link givenAddress}, with a default if the cluster is on this machine. Beside a remote
 * cluster, the default port belongs to another cluster or to an unrelated program.
 */
export function findServiceUrl(
  endpoint: Endpoint,
  flagValue: string | undefined,
  options: AddressOptions,
): string | undefined {
  const given = givenAddress(endpoint, flagValue, options)
  if (given !== undefined) return given.text
  const { text, source } = bootstrapOf(options)
  // Credentials that come without a bootstrap address may belong to a remote cluster, so they are
  // not sent to a default port on this machine.
  const isUnknown = source === defaultSource && clientConfig(options).security().sasl !== undefined
  const isLocal = !isUnknown && listOf(text).every(isLoopback)
  return isLocal && mayReceiveCredentials(endpoint, endpoint.local, options)
    ? endpoint.local
    : undefined
}

/** Like {@link findServiceUrl}, but throws a usage error if there is no URL. */
export function requireServiceUrl(
  endpoint: Endpoint,
  flagValue: string | undefined,
  options: AddressOptions,
): string {
  const url = findServiceUrl(endpoint, flagValue, options)
  if (url !== undefined) return url
  const { file } = clientConfig(options)
  throw usageError(
    `${endpoint.flag} is required, because the cluster is not known to be on this machine`,
    `Or set ${file === undefined ? endpoint.variables[0] : `${endpoint.property} in ${file}`}`,
  )
}

export interface ServiceConnection {
  readonly base: BaseUrl
  /** Follows no redirect. */
  readonly fetch: Fetch
}

/** Resolves the URL of a service. Credentials in the URL replace those of the properties. */
export function serviceConnection(
  endpoint: Endpoint,
  flagValue: string | undefined,
  options: AddressOptions,
): ServiceConnection {
  const base = parseBaseUrl(requireServiceUrl(endpoint, flagValue, options))
  if (base === undefined)
    throw usageError(`${endpoint.flag} must be an http or https URL, such as ${endpoint.local}`)
  const security = clientConfig(options).security()
  const hasOwn = base.headers.authorization !== undefined
  return { base, fetch: secureFetch(hasOwn ? { ...security, sasl: undefined } : security) }
}

function checkDestination(endpoint: Endpoint, addresses: string, options: ClientConfigOptions) {
  const foreign = listOf(addresses).find((it) => !mayReceiveCredentials(endpoint, it, options))
  if (foreign === undefined) return
  throw usageError(
    `${endpoint.property} in ${clientConfig(options).file} must list ${canonical(foreign)}, which would receive its credentials`,
    'Add the address to that file, or select other client properties',
  )
}

/**
 * A file that names its cluster keeps its credentials to the addresses that it lists, so that a
 * variable which is left over from another cluster cannot divert them. A cluster on this machine
 * may use any port. A file without addresses leaves the choice to the user, as for Kafka's tools.
 */
function mayReceiveCredentials(endpoint: Endpoint, address: string, options: ClientConfigOptions) {
  const config = clientConfig(options)
  const cluster = listOf(config.properties[brokers.property] ?? '')
  const listed = listOf(config.properties[endpoint.property] ?? '')
  if (cluster.length + listed.length === 0) return true
  if (listed.some((each) => canonical(each) === canonical(address))) return true
  if ([...cluster, ...listed, address].every(isLoopback)) return true
  const hasOwn = parseBaseUrl(address)?.headers.authorization !== undefined
  return hasOwn || config.security().sasl === undefined
}

/** The origin of a URL, or the `host:port` of a broker, without a listener name. */
function canonical(address: string): string {
  const broker = address.replace(/^[\w-]+:\/\//, '').toLowerCase()
  return parseBaseUrl(address)?.origin ?? (/:\d+$/.test(broker) ? broker : `${broker}:9092`)
}

function isLoopback(address: string): boolean {
  return /^(https?:\/\/)?(localhost|127(\.\d+){3}|\[::1\])(:\d+)?$/.test(canonical(address))
}
