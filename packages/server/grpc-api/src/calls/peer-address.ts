import type { Address } from '@naru/base'

/** Parses `host:port`. An IPv6 host may or may not be bracketed. */
export function parsePeer(peer: string): Address {
  const separator = peer.lastIndexOf(':')
  return {
    host: peer.slice(0, separator).replace(/^\[|\]$/g, ''),
    port: Number(peer.slice(separator + 1)),
  }
}
