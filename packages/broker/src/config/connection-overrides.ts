import { ConfigError, listOf } from '@naru/model'
import type { Placed } from './addresses.ts'

/** Parses `max.connections.per.ip.overrides` into limits by IP address. Throws ConfigError. */
export function parseConnectionOverrides({ name, text, where }: Placed): Map<string, number> {
  const overrides = new Map<string, number>()
  for (const entry of listOf(text)) {
    const [, host = '', count] = /^\[?(.*?)\]?\s*:\s*(\d+)$/.exec(entry) ?? []
    const addresses = ipAddressesOf(host)
    if (addresses.length === 0) {
      throw new ConfigError('NARU-CFG-003', {
        message: `${name} entries must be IP:count, got ${entry}`,
        hint: 'Host names other than localhost are not resolved',
        where,
      })
    }
    for (const address of addresses) overrides.set(address, Number(count))
  }
  return overrides
}

/** In the canonical form that sockets report. Empty if `host` is not an IP address. */
function ipAddressesOf(host: string): string[] {
  if (host === 'localhost') return ['127.0.0.1', '::1']
  const address = /^\d+(\.\d+){3}$/.test(host)
    ? URL.parse(`http://${host}`)?.hostname
    : URL.parse(`http://[${host}]`)?.hostname.slice(1, -1)
  return address === undefined ? [] : [address]
}
