/** Resolves the gRPC ports: a default one, and one for each Kafka listener on another network. */
import type { Address } from '@naru/base'
import { listOf } from '@naru/model'
import {
  formatAddress,
  invalidSetting,
  type ListenAddress,
  type SourcedSetting,
} from './addresses.ts'
import type { Endpoint } from './endpoints.ts'
import { resolveListenAddress } from './quorum-settings.ts'

export interface NamedGrpcPort extends ListenAddress {
  /** The Kafka listener whose clients are directed to this port. */
  readonly listener: string
}

/** The default port, and any others. */
export interface GrpcAddresses extends ListenAddress {
  readonly named?: readonly NamedGrpcPort[]
}

/** A named port is by default advertised with the host of its listener in `kafka`. */
export function resolveGrpcAddresses(
  listeners: SourcedSetting,
  advertisedListeners: SourcedSetting,
  kafka: readonly Endpoint[],
): GrpcAddresses | undefined {
  const listen = entriesOf(listeners, kafka)
  const advertised = entriesOf(advertisedListeners, kafka)
  const resolve = (name: string) => resolveListenAddress(listen(name), advertised(name))
  const named = kafka.flatMap(({ listener, host }) => {
    const port = resolve(listener)
    if (port === undefined) return []
    const isSet = advertised(listener).text !== ''
    return { ...port, listener, ...(!isSet && { advertised: { ...port.advertised, host } }) }
  })
  const main = resolve('')
  return main && { ...main, ...(named.length > 0 && { named }) }
}

/** The value of one of the two configs. */
export function formatGrpcAddresses(
  grpc: GrpcAddresses,
  addressOf: (port: ListenAddress) => Address,
): string {
  const named = (grpc.named ?? []).map(
    (port) => `${port.listener}://${formatAddress(addressOf(port))}`,
  )
  return [formatAddress(addressOf(grpc)), ...named].join()
}

/** Returns a function that selects the entries of a listener name; '' selects unnamed ones. */
function entriesOf(setting: SourcedSetting, kafka: readonly Endpoint[]) {
  const names = kafka.map(({ listener }) => listener)
  const entries = listOf(setting.text).map((entry) => {
    const [, prefix, address = entry] = /^([\w-]+):\/\/(.+)$/.exec(entry) ?? []
    const name = prefix?.toUpperCase() ?? ''
    if (name === '' || names.includes(name)) return { name, address }
    throw invalidSetting(
      setting,
      `${setting.name} must name a listener (${names.join(', ')}), got ${name}`,
      'Expected host:port, and optionally NAME://host:port for the clients of another listener',
    )
  })
  if (entries.length > 0 && entries.every(({ name }) => name !== '')) {
    const message = `${setting.name} must have an entry without a listener name, got ${setting.text}`
    throw invalidSetting(setting, message, 'Add host:port for the clients of other listeners')
  }
  return (name: string): SourcedSetting => {
    const selected = entries.filter((entry) => entry.name === name)
    return { ...setting, text: selected.map(({ address }) => address).join() }
  }
}
