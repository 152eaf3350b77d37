import { listOf } from '../config-key.ts'
import { canonicalIpAddress } from '../ip-address.ts'

/** Parses `max.connections.per.ip.overrides` into limits by IP address. Undefined if malformed. */
export function parseConnectionOverrides(text: string): Map<string, number> | undefined {
  const overrides = new Map<string, number>()
  for (const entry of listOf(text)) {
    const [, host = '', count] = /^(.*):\s*(\d+)$/.exec(entry) ?? []
    const addresses = ipAddressesOf(host.trim().replace(/^\[|\]$/g, ''))
    if (addresses.length === 0) return undefined
    for (const address of addresses) overrides.set(address, Number(count))
  }
  return overrides
}

/** In the canonical form that sockets report. Empty if `host` is not an IP address. */
function ipAddressesOf(host: string): string[] {
  if (host === 'localhost') return ['127.0.0.1', '::1']
  const address = canonicalIpAddress(host)
  return address === undefined ? [] : [address]
}
