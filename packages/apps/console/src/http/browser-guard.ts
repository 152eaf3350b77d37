/** Keeps other web sites from using the console through a user's browser. */
import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { type HttpApp, HttpError } from '@naru/service-kit'

const securityHeaders = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
}

export function addSecurityHeaders(app: HttpApp): void {
  app.addHook('onSend', (_request, reply, _body, done) => {
    void reply.headers(securityHeaders)
    if (!reply.hasHeader('cache-control')) void reply.header('cache-control', 'no-store')
    // A challenge would open the browser's own login dialog, which has no logout.
    void reply.removeHeader('www-authenticate')
    done()
  })
}

/** Returns a check that throws status 403. `route` is undefined for an unknown path. */
export function browserGuard(hostNames: readonly string[]) {
  const allowed = new Set(['localhost', ...hostNames.map((name) => name.trim().toLowerCase())])
  allowed.delete('')
  return (route: string | undefined, headers: IncomingHttpHeaders): void => {
    // Probes and scrapers use whatever name their platform assigns.
    if (route === '/metrics' || route?.startsWith('/healthz/')) return
    const name = URL.parse(`http://${headers.host ?? ''}`)?.hostname ?? ''
    // DNS rebinding needs a name, so an address is always safe.
    if (!allowed.has(name) && isIP(name.replace(/^\[|\]$/g, '')) === 0)
      throw new HttpError(40302, `Host "${name}" is not in allowed.hosts`)
    if (route?.startsWith('/api/') && isCrossOrigin(headers))
      throw new HttpError(40303, 'Cross-origin requests are not allowed')
  }
}

/** A browser sends one of these headers with every cross-origin request that can change state. */
function isCrossOrigin({ host, origin, 'sec-fetch-site': site }: IncomingHttpHeaders): boolean {
  if (site !== undefined) return site !== 'same-origin' && site !== 'none'
  return origin !== undefined && URL.parse(origin)?.host !== host
}
