import { bindHost } from '../config/addresses.ts'

/** The hosts to bind. `localhost` expands to both loopback addresses, as clients may use either. */
export function addressesOf(host: string): string[] {
  if (host === 'localhost') return ['127.0.0.1', '::1']
  return [bindHost(host)]
}
