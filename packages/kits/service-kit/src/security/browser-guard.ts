/** Keeps web sites from using a service through the browser of someone who can reach it. */
import type { IncomingHttpHeaders } from 'node:http'
import type { HostGuard } from '@naru/platform/http'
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

/** Returns a check that throws status 403. */
export function browserGuard(
  acceptsHost: HostGuard,
): (request: GuardedRequest, mayCrossOrigins?: boolean) => void {
  return ({ method, headers, routeOptions: { url, config } }, mayCrossOrigins = false) => {
    if (!acceptsHost(headers.host, { isProbe: url?.startsWith('/healthz/') === true }))
      throw new HttpError(40302, `Host "${headers.host ?? ''}" is not in allowed.hosts`)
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
