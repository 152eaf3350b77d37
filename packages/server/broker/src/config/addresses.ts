/** Parses addresses without a listener name, used by the quorum, internal and gRPC configs. */
import type { Address } from '@naru/base'
import { ConfigError, listOf } from '@naru/model'

/** A config value with its source location, for error messages. */
export interface SourcedSetting {
  readonly name: string
  readonly text: string
  readonly where: string
}

export interface NodeAddress extends Address {
  readonly nodeId: number
}

/** A listener's bind address (an empty host is the wildcard) and advertised address. */
export interface ListenAddress {
  readonly listen: Address
  readonly advertised: Address
}

const maxPort = 65_535
const addressPattern = /^(?:\[([^\]\s]+)\]|([^:\s@/[\]]*)):(\d{1,5})$/

/** Parses a list of `host:port` entries. */
export function parseAddresses(setting: SourcedSetting): Address[] {
  return listOf(setting.text).map((entry) => {
    const address = parseAddress(entry)
    if (address === undefined) throw parseError(setting, entry, 'host:port')
    requireRoutable(setting, entry, address)
    return address
  })
}

/** Parses a list of `id@host:port` entries. Ids and addresses must be unique. */
export function parseNodeAddresses(setting: SourcedSetting): NodeAddress[] {
  const nodes = listOf(setting.text).map((entry) => {
    const match = /^(\d{1,10})@(.+)$/.exec(entry)
    const address = parseAddress(match?.[2] ?? '')
    const nodeId = Number(match?.[1])
    if (address === undefined || nodeId > 2 ** 31 - 1) {
      throw parseError(setting, entry, 'id@host:port')
    }
    requireRoutable(setting, entry, address)
    return { nodeId, ...address }
  })
  rejectDuplicates(
    setting,
    nodes.map(({ nodeId }) => `node ${nodeId}`),
  )
  rejectDuplicates(setting, nodes.map(formatAddress))
  return nodes
}

/**
 * Parses a bind address. An empty host is the wildcard and port 0 is ephemeral. Returns undefined
 * if the config is unset.
 */
export function parseListenAddress(setting: SourcedSetting): Address | undefined {
  const [entry, second] = listOf(setting.text)
  if (entry === undefined) return undefined
  const address = parseAddress(entry)
  if (address === undefined) throw parseError(setting, entry, 'host:port')
  if (second === undefined) return address
  throw invalidSetting(setting, `${setting.name} must be a single address, got ${setting.text}`)
}

/** Replaces a wildcard host with `hostname`. */
export function toRoutable({ host, port }: Address, hostname = 'localhost'): Address {
  return { host: isWildcardHost(host) ? hostname : host, port }
}

/** Every wildcard is dual-stack, as on the JVM: for '' Node binds `::`, or 0.0.0.0 without IPv6. */
export function bindHost(host: string): string {
  return isWildcardHost(host) ? '' : host
}

export function isWildcardHost(host: string): boolean {
  return host === '' || host === '0.0.0.0' || host === '::'
}

export function formatAddress({ host, port }: Address): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

export function invalidSetting(
  { where }: SourcedSetting,
  message: string,
  hint?: string,
): ConfigError {
  return new ConfigError('NARU-CFG-003', { message, where, ...(hint !== undefined && { hint }) })
}

function parseAddress(text: string): Address | undefined {
  const match = addressPattern.exec(text)
  const port = Number(match?.[3])
  if (match === null || port > maxPort) return undefined
  return { host: match[1] ?? match[2] ?? '', port }
}

function requireRoutable(setting: SourcedSetting, entry: string, { host, port }: Address): void {
  if (!isWildcardHost(host) && port > 0) return
  const hint = 'Name the host and the port at which other nodes reach that node'
  throw invalidSetting(setting, `${setting.name} must list routable addresses, got ${entry}`, hint)
}

function rejectDuplicates(setting: SourcedSetting, texts: readonly string[]): void {
  const duplicate = texts.find((text, index) => texts.indexOf(text) !== index)
  if (duplicate !== undefined)
    throw invalidSetting(setting, `${setting.name} lists ${duplicate} more than once`)
}

function parseError(setting: SourcedSetting, entry: string, format: string): ConfigError {
  const message = `Cannot parse ${entry} in ${setting.name}`
  return invalidSetting(
    setting,
    message,
    `Expected ${format}; separate multiple entries with commas`,
  )
}
