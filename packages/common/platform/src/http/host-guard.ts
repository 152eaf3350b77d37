/**
 * Prevents DNS rebinding: a web page whose name is made to resolve to a server's address has the
 * server's origin, and may read its responses. Only the `Host` header reveals such a request.
 */
import { isIP } from 'node:net'

export interface HostGuardOptions {
  /** The host that the server binds. Empty for every address. */
  readonly listenHost: string
  /** The hosts that the server advertises. */
  readonly advertisedHosts: readonly string[]
  /** The names that the operator has listed. `*` stands for any. */
  readonly allowedHosts: readonly string[]
}

/** Whether to serve a request with this `Host` header. A probe reveals only the server's health. */
export type HostGuard = (host: string | undefined, request: { isProbe: boolean }) => boolean

/** The names that Docker and Kubernetes assign, none of which public DNS resolves. */
const containerName = /^[^.]+$|\.(localhost|internal|svc|svc\.cluster\.local)$/

/**
 * Accepts addresses, `localhost` and the configured names.
 *
 * A server that is not on loopback may be a container, which does not know the names under which
 * others reach it. Such a server also serves all probes and, until `allowedHosts` lists its names,
 * all container names. The list replaces these instead of adding to them: a container's port may be
 * published on a laptop, whose neighbors can claim a private name through LLMNR or mDNS.
 */
export function hostGuard(options: HostGuardOptions): HostGuard {
  const listenHost = normalize(options.listenHost)
  const listed = options.allowedHosts.map(normalize).filter(Boolean)
  if (listed.includes('*')) return () => true
  const names = new Set([
    'localhost',
    listenHost,
    ...options.advertisedHosts.map(normalize),
    ...listed,
  ])
  names.delete('')
  const isLoopback = /^(localhost|::1|127(\.\d+){3})$/.test(listenHost)
  return (host = '', { isProbe }) => {
    const name = normalize(URL.parse(`http://${host}`)?.hostname ?? '')
    if (names.has(name) || isIP(name) !== 0) return true
    return !isLoopback && (isProbe || (listed.length === 0 && containerName.test(name)))
  }
}

/** Removes the brackets of an IPv6 address, and the final dot of an absolute name. */
function normalize(name: string): string {
  return name
    .trim()
    .toLowerCase()
    .replace(/^\[|[\].]$/g, '')
}
