import type { Fetch } from '@naru/platform/http'

export const challenge = 'Basic realm="naru", charset="UTF-8", Bearer realm="naru"'

/**
 * Sends the credentials only when a Naru service asks for them, so that a third party's registry
 * does not receive the cluster's password. The body must be repeatable.
 */
export function withCredentials(
  send: Fetch,
  credentials: () => Promise<Record<string, string>>,
): Fetch {
  return async (url, init = {}) => {
    const response = await send(url, init)
    const headers = new Headers(init.headers)
    const isChallenged = response.headers.get('www-authenticate') === challenge
    const { authorization } = isChallenged && !response.redirected ? await credentials() : {}
    if (authorization === undefined || headers.has('authorization')) return response
    await response.body?.cancel()
    headers.set('authorization', authorization)
    return send(url, { ...init, headers })
  }
}
