import type { Clock } from '@naru/base'
import {
  type HttpApp,
  HttpError,
  type HttpReply,
  type HttpRequest,
  type ServiceContext,
} from '@naru/service-kit'
import { renewHeader } from '../api-types.ts'
import type { consoleKeys } from '../config.ts'
import { oidcSettings } from './oidc-settings.ts'
import { type Opened, SealedCookie } from './sealed-cookie.ts'
import { type Login, SingleSignOn } from './single-sign-on.ts'
import type { TokenLogin } from './token-logins.ts'

/** The logins to one cluster. A request's cookie becomes its Authorization header. */
export class Logins {
  readonly cookie: SealedCookie<Login>
  /** Undefined without `oidc.issuer.url`. */
  readonly singleSignOn: SingleSignOn | undefined
  readonly #allowsPasswords: boolean
  readonly #clock: Clock
  readonly #opened = new WeakMap<HttpRequest, Opened<Login>>()

  /** @param isFirst Whether this is the cluster of the top-level keys. */
  constructor(service: ServiceContext<typeof consoleKeys>, isFirst: boolean) {
    const { config, clock } = service
    const settings = oidcSettings(config, isFirst)
    this.cookie = new SealedCookie(config, clock, { purpose: 'login', sameSite: 'Strict' })
    this.singleSignOn = settings && new SingleSignOn(service, settings, this.cookie)
    this.#allowsPasswords = config['password.login.enable']
    this.#clock = clock
  }

  async beforeAuthentication(request: HttpRequest): Promise<void> {
    const { method, headers, routeOptions } = request
    if (routeOptions.config.access === 'public') return
    // Logging in ignores the cookie. Otherwise an old cookie could be exchanged for a new one, and
    // extend its session beyond `session.timeout.ms`.
    const isLoggingIn = method === 'POST' && routeOptions.url?.endsWith('/api/session')
    const usesCookie = headers.authorization === undefined && !isLoggingIn
    const opened = usesCookie ? await this.cookie.openWithExpiry(headers.cookie) : undefined
    if (opened) this.#opened.set(request, opened)
    const login = opened?.value
    if (typeof login === 'string') headers.authorization = login
    else if (login && this.singleSignOn?.logins.isUsable(login))
      headers.authorization = `Bearer ${login.token}`
    if (!this.#allowsPasswords && /^basic/i.test(headers.authorization ?? ''))
      throw new HttpError(40101, 'Password login is disabled (password.login.enable)')
  }

  /** Adds the hooks that follow authentication to the later routes of `api`. */
  watch(api: HttpApp): void {
    api.addHook('onRequest', (request, reply, done) => {
      this.#endWithLogin(request, reply)
      done()
    })
    api.addHook('onSend', (request, reply, _body, done) => {
      this.#askForRenewal(request, reply)
      done()
    })
  }

  tokenLoginOf(request: HttpRequest): TokenLogin | undefined {
    const login = this.#opened.get(request)?.value
    return typeof login === 'object' ? login : undefined
  }

  /**
   * Closes a long-lived response when its login ends or expires. Closing the whole `Caller` would
   * not do, because other logins of the same user may share it.
   */
  #endWithLogin(request: HttpRequest, { raw }: HttpReply): void {
    const opened = this.#opened.get(request)
    const { socket, routeOptions } = request
    if (opened === undefined || !routeOptions.config.isLongLived || socket.destroyed) return
    const close = () => void socket.destroy()
    const login = this.tokenLoginOf(request)
    const registration = login && this.singleSignOn?.logins.onEnd(login, close)
    const timeout = this.#clock.setTimer(opened.expiresAtMs - this.#clock.now(), close)
    const release = () => {
      timeout.cancel()
      registration?.[Symbol.dispose]()
      socket.off('close', release)
    }
    raw.once('close', release)
    // A response that is queued behind another emits no `close` event of its own.
    socket.once('close', release)
  }

  /**
   * Asks the page to renew the login. If each request did so itself, concurrent ones on different
   * instances would spend the same refresh token.
   */
  #askForRenewal(request: HttpRequest, reply: HttpReply): void {
    const login = this.tokenLoginOf(request)
    if (login && this.singleSignOn?.logins.isDue(login)) void reply.header(renewHeader, 'true')
  }
}
