/** Extracts inter-broker addresses from broker registrations. */
import type { Address } from '@naru/base'
import { decodeMetadataRecords } from '@naru/metadata'
import type { Entry } from '@naru/raft'
import type { NodeAddress } from './peers/frame.ts'
import { internalListener } from './quorum/quorum-settings.ts'

interface Endpoints {
  readonly endpoints: readonly { listener: string; host: string; port: number }[]
}

export function internalAddressOf({ endpoints }: Endpoints): Address | undefined {
  return endpoints.find(({ listener }) => listener === internalListener)
}

/** The inter-broker addresses of all brokers registered in `entries`. */
export function internalAddressesIn(entries: readonly Entry[]): NodeAddress[] {
  const addresses: NodeAddress[] = []
  for (const entry of entries) {
    if (entry.kind !== 'data') continue
    for (const record of decodeMetadataRecords(entry.payload)) {
      const address = record.type === 'broker' ? internalAddressOf(record) : undefined
      if (record.type !== 'broker' || address === undefined) continue
      addresses.push({ nodeId: record.nodeId, host: address.host, port: address.port })
    }
  }
  return addresses
}
