import type { Session } from '../api-types.ts'
import { type ConsoleContext, requires } from '../context.ts'
import type { SessionCookie } from '../http/session-cookie.ts'
import { configuredServices } from './service-routes.ts'

export function addSessionRoutes({ app, config }: ConsoleContext, cookie: SessionCookie): void {
  const options = { config: requires.user }
  app.get(
    '/api/session',
    options,
    ({ caller }): Session => ({
      principal: caller.isAuthenticated ? caller.principal : undefined,
      services: configuredServices(config),
    }),
  )

  // Exchanges the request's Authorization header, which the cluster has accepted, for a cookie.
  app.post('/api/session', options, async ({ caller, headers, protocol }, reply) => {
    const { authorization } = caller.headers
    if (authorization !== undefined) {
      const isHttps = protocol === 'https' || headers.origin?.startsWith('https:') === true
      void reply.header('set-cookie', await cookie.seal(authorization, isHttps))
    }
    return {}
  })

  // Logging out must also work while the cluster cannot verify the credentials.
  app.delete(
    '/api/session',
    { config: { access: 'public' }, schema: { hide: true } },
    (_, reply) => {
      void reply.header('set-cookie', cookie.clear())
      return {}
    },
  )
}
