/** Substitutes the bound ports into configs that specify port 0. */
import { listOf } from '@naru/model'
import { formatAddress, isWildcardHost, type ListenAddress } from './addresses.ts'
import type { Endpoint } from './endpoints.ts'
import { formatGrpcAddresses, type GrpcAddresses } from './grpc-addresses.ts'

export interface BoundAddresses {
  /** Kafka listeners. */
  readonly listeners: readonly Endpoint[]
  readonly grpc: GrpcAddresses | undefined
  readonly http: ListenAddress | undefined
}

/** Returns the effective value of a config after binding. `value` is the configured value. */
export function boundValue(
  name: string,
  value: string | undefined,
  { listeners, grpc, http }: BoundAddresses,
): string | undefined {
  switch (name) {
    case 'listeners':
    case 'advertised.listeners':
      return value === undefined ? undefined : listOf(value).map(withPort).join()
    case 'naru.grpc.listeners':
      return value && grpc ? formatGrpcAddresses(grpc, ({ listen }) => listen) : value
    case 'naru.http.listeners':
      return value && http !== undefined ? formatAddress(http.listen) : value
    case 'naru.grpc.advertised.listeners':
      return grpc === undefined ? value : advertisedGrpcAddress(grpc, Boolean(value))
    default:
      return value
  }

  function withPort(entry: string): string {
    const listener = entry.slice(0, entry.indexOf(':')).toUpperCase()
    const port = listeners.find((endpoint) => endpoint.listener === listener)?.port ?? 0
    return entry.replace(/:0+$/, `:${port}`)
  }
}

/**
 * Kafka clients discover the gRPC port through this config, so it has a value even when unset. An
 * empty host means the host the client connected to, which may differ between networks.
 */
function advertisedGrpcAddress({ listen, advertised }: ListenAddress, isSet: boolean): string {
  const isAnyHost = !isSet && isWildcardHost(listen.host)
  return formatAddress(isAnyHost ? { host: '', port: listen.port } : advertised)
}
