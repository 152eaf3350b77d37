import { readFile } from 'node:fs/promises'
import { abortable } from '@naru/async'
import type { Clock, Cryptography, Logger } from '@naru/base'
import { isError, kafkaErrors, type Result } from '@naru/model'
import { defaultFetch, readResponse } from '@naru/platform/http'
import { fileVersion } from '@naru/platform/tls'
import { authenticationFailed } from '@naru/sasl'
import type { FetchImplementation, JWTVerifyGetKey } from 'jose'
import { expiringCache } from './expiring-cache.ts'
import type { FairQueue } from './fair-queue.ts'
import { type GroupClaims, groupsOf } from './group-claims.ts'

/** The `sasl.oauthbearer.*` settings (KIP-768). */
export interface TokenVerifierOptions {
  readonly jwksUrl: URL
  readonly jwksRefreshMs: number
  readonly issuer: string
  /** The accepted audiences, of which a token must have one. */
  readonly audience: string[]
  readonly subjectClaim: string
  /** Default: tokens have no groups. */
  readonly groupClaims?: GroupClaims
  readonly clockSkewSeconds: number
  readonly clock: Pick<Clock, 'now' | 'monotonic'>
  readonly cryptography: Cryptography
  readonly queue: FairQueue
  readonly logger: Logger
}

export interface VerifiedToken {
  readonly subject: string
  /** Principals such as `Group:admins`. */
  readonly groups: readonly string[]
  readonly expiresAtMs: number
}

export type TokenVerifier = (token: string, clientAddress: string) => Promise<Result<VerifiedToken>>

/** The errors of `jose` that are the token's fault. Any other one concerns the key set. */
const tokenErrors = /^ERR_(JWT_|JWS_|JOSE_(ALG_NOT_ALLOWED|NOT_SUPPORTED)|JWKS_\w+_MATCHING_KEY)/
const keysUnavailable = kafkaErrors.BROKER_NOT_AVAILABLE.withMessage(
  'The token cannot be verified, because the JWKS is not available',
)
const maxJwksBytes = 1 << 20
/** Keeps forged tokens from turning into requests to a failing identity provider. */
const retryBackoffMs = 5_000
const requestTimeoutMs = 30_000
/** After this time, a login uses the last set, while the request for the next one continues. */
const refreshWaitMs = 5_000

/** Accepts only JWTs that are signed with a public key of the set, and that expire. */
export async function createTokenVerifier(options: TokenVerifierOptions): Promise<TokenVerifier> {
  const { clock, cryptography, queue, issuer, audience, subjectClaim, clockSkewSeconds } = options
  const { jwtVerify } = await import('jose')
  const keys = await (options.jwksUrl.protocol === 'file:' ? fileKeySet : keySet)(options)
  const verified = expiringCache<VerifiedToken>(clock)
  const checks = { issuer, audience, clockTolerance: clockSkewSeconds, requiredClaims: ['exp'] }

  async function verify(token: string): Promise<Result<VerifiedToken>> {
    try {
      const { payload } = await jwtVerify(token, keys, checks)
      const subject = payload[subjectClaim]
      if (typeof subject !== 'string' || subject === '') {
        return authenticationFailed(`the token must have the claim ${subjectClaim}`)
      }
      const groups = options.groupClaims ? groupsOf(payload, options.groupClaims) : []
      if (isError(groups)) return groups
      return { subject, groups, expiresAtMs: (Number(payload.exp) + clockSkewSeconds) * 1_000 }
    } catch (error) {
      const { code = '', message } = error as NodeJS.ErrnoException
      if (tokenErrors.test(code)) return authenticationFailed(`the token is invalid: ${message}`)
      return keysUnavailable
    }
  }

  return async (token, clientAddress) => {
    const key = cryptography.hash('sha256', token).toString('base64')
    const result = verified.get(key) ?? (await queue.run(clientAddress, () => verify(token)))
    if (isError(result)) return result
    if (verified.get(key) === undefined) verified.set(key, result)
    return result.expiresAtMs > clock.now() ? result : authenticationFailed('the token has expired')
  }
}

/** Reads the file again once it has changed. The last set remains while the file is invalid. */
async function fileKeySet({ jwksUrl, logger }: TokenVerifierOptions): Promise<JWTVerifyGetKey> {
  const { createLocalJWKSet } = await import('jose')
  let version: string | undefined
  let keys: Promise<JWTVerifyGetKey | undefined> = Promise.resolve(undefined)
  const load = async (last: typeof keys) => {
    try {
      const file = await readResponse(new Response(await readFile(jwksUrl)), maxJwksBytes)
      return createLocalJWKSet(file.json())
    } catch (error) {
      const { message, code } = error as NodeJS.ErrnoException
      // A lack of descriptors passes without a change of the file.
      if (code === 'EMFILE' || code === 'ENFILE') version = undefined
      logger.warn('jwks-unavailable', { reason: message })
      return last
    }
  }
  return async (header, token) => {
    const latest = fileVersion(jwksUrl)
    if (latest !== version) [version, keys] = [latest, load(keys)]
    const find = await keys
    if (find === undefined) throw new Error('The JWKS file is unreadable')
    return find(header, token)
  }
}

/**
 * Refetches the set when it is old, and at most every 30 s for an unknown key id. While that fails,
 * the keys of the last set remain valid, as in Kafka.
 */
async function keySet(options: TokenVerifierOptions): Promise<JWTVerifyGetKey> {
  const { jwksUrl, jwksRefreshMs, clock, logger } = options
  const { createLocalJWKSet, createRemoteJWKSet, customFetch } = await import('jose')
  let retryAtMs = 0
  const load: FetchImplementation = async (url, request) => {
    if (clock.monotonic() < retryAtMs) throw new Error('The last request for the JWKS failed')
    try {
      const response = await defaultFetch(url, request)
      if (!response.ok) throw new Error(`The JWKS endpoint returned HTTP ${response.status}`)
      const keys = (await readResponse(response, maxJwksBytes)).json<{ keys?: unknown }>()
      if (!Array.isArray(keys.keys)) throw new Error('The JWKS must have an array of keys')
      return Response.json(keys)
    } catch (error) {
      retryAtMs = clock.monotonic() + retryBackoffMs
      const { message, cause } = error as Error
      logger.warn('jwks-unavailable', { reason: cause instanceof Error ? cause.message : message })
      throw error
    }
  }
  const remote = createRemoteJWKSet(jwksUrl, {
    cacheMaxAge: jwksRefreshMs,
    timeoutDuration: requestTimeoutMs,
    [customFetch]: load,
  })
  const deadline = () =>
    remote.jwks() === undefined ? undefined : AbortSignal.timeout(refreshWaitMs)
  return (header, token) =>
    abortable(remote(header, token), deadline()).catch((error: NodeJS.ErrnoException) => {
      const last = remote.jwks()
      if (last === undefined || tokenErrors.test(error.code ?? '')) throw error
      // An unknown key may be in the set that is unavailable.
      return createLocalJWKSet(last)(header, token).catch(() => Promise.reject(error))
    })
}
