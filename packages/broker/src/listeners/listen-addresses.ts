import { bindHost } from '../config/addresses.ts'

/** The hosts to bind. `localhost` is both loopback addresses: clients try either. */
export function addressesOf(host: string): string[] {
  if (host === 'localhost') return ['127.0.0.1', '::1']
  return [bindHost(host)]
}
