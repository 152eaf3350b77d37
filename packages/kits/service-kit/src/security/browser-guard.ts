/** Keeps web sites from using a service through the browser of someone who can reach it. */
import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { HttpError } from '../http-error.ts'

export interface GuardedRequest {
  readonly method: string
  readonly headers: IncomingHttpHeaders
  /** `url` is undefined for an unknown path. */
  readonly routeOptions: {
    readonly url?: string | undefined
    readonly config: { readonly access?: unknown }
  }
}

/** Names that public DNS cannot resolve: single labels, and the suffixes of private networks. */
const privateName = /^[^.]+$|\.(localhost|local|internal|svc)$/

/**
 * Returns a check that throws status 403.
 * @param hostNames The other names of the service. `*` stands for any.
 */
export function browserGuard(
  hostNames: readonly string[],
): (request: GuardedRequest, mayCrossOrigins?: boolean) => void {
  const allowed = new Set(hostNames.map((name) => name.trim().toLowerCase()).filter(Boolean))
  // DNS rebinding needs a public name, so an address is always safe.
  const isAllowed = (name: string) =>
    allowed.has(name) || privateName.test(name) || isIP(name.replace(/^\[|\]$/g, '')) !== 0
  return ({ method, headers, routeOptions: { url, config } }, mayCrossOrigins = false) => {
    // Probes and scrapers use whatever name their platform assigns.
    if (url === '/metrics' || url?.startsWith('/healthz/')) return
    if (!allowed.has('*')) {
      const name = URL.parse(`http://${headers.host ?? ''}`)?.hostname.replace(/\.$/, '') ?? ''
      if (!isAllowed(name)) throw new HttpError(40302, `Host "${name}" is not in allowed.hosts`)
    }
    const isPage = method === 'GET' && (config.access ?? 'public') === 'public'
    if (!isPage && !mayCrossOrigins && isCrossOrigin(headers))
      throw new HttpError(40303, 'Cross-origin requests are not allowed')
  }
}

/** A browser sends one of these headers with every cross-origin request that can change state. */
function isCrossOrigin({ host, origin, 'sec-fetch-site': site }: IncomingHttpHeaders): boolean {
  if (site !== undefined) return site !== 'same-origin' && site !== 'none'
  return origin !== undefined && URL.parse(origin)?.host !== host
}
