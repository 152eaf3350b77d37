/**
 * Converts between an HTTP Authorization header and the SASL credentials with which a service logs
 * in to the cluster as its caller. Nothing is verified here: the brokers do that.
 */
import type { SaslOptions } from '@naru/client'

export type PasswordMechanism = Exclude<SaslOptions['mechanism'], 'OAUTHBEARER'>

export interface Credentials {
  readonly sasl: SaslOptions
  /** The user whom the header names. Not to be trusted until the cluster has accepted `sasl`. */
  readonly principal: string
  /** The header in a canonical form, which is equal for all of its spellings. */
  readonly header: string
  /** A key that is equal for a token and its renewals, so that they can share a session. */
  readonly grant: string
  /** Seconds since the epoch, or infinity for a password. */
  readonly expiresAt: number
}

/** The claims that differ between a token and its renewal, including those of Entra ID. */
const volatileClaims = new Set(
  'aio at_hash auth_time c_hash exp iat jti nbf nonce rh s_hash session_state sid uti xms_ftd'.split(
    ' ',
  ),
)

/** Parses a Basic (RFC 7617) or Bearer (RFC 6750) header. Undefined if it is malformed. */
export function parseAuthorization(
  header: string,
  mechanism: PasswordMechanism,
  subjectClaim = 'sub',
): Credentials | undefined {
  const [, scheme, value = ''] = /^(basic|bearer) +([\w.~+/=-]+)$/i.exec(header) ?? []
  if (scheme?.toLowerCase() === 'bearer') return parseToken(value, subjectClaim)
  const text = Buffer.from(value, 'base64').toString()
  // PLAIN separates its fields with NUL.
  const [, username, password] = /^([^:\0]+):([^\0]+)$/.exec(text) ?? []
  if (username === undefined || password === undefined) return undefined
  const canonical = `Basic ${Buffer.from(text).toString('base64')}`
  return {
    sasl: { mechanism, username, password },
    principal: `User:${username}`,
    header: canonical,
    grant: canonical,
    expiresAt: Infinity,
  }
}

/** The header for the same credentials. */
export async function formatAuthorization(sasl: SaslOptions): Promise<string> {
  if (sasl.mechanism !== 'OAUTHBEARER') {
    return `Basic ${Buffer.from(`${sasl.username}:${sasl.password}`).toString('base64')}`
  }
  return `Bearer ${typeof sasl.token === 'string' ? sasl.token : await sasl.token()}`
}

/** Reads the claims of a JWT without verifying it. The broker checks the signature at the login. */
function parseToken(token: string, subjectClaim: string): Credentials | undefined {
  try {
    const claims = JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString())
    const subject = claims[subjectClaim]
    if (typeof subject !== 'string') return undefined
    return {
      sasl: { mechanism: 'OAUTHBEARER', token },
      principal: `User:${subject}`,
      header: `Bearer ${token}`,
      grant: JSON.stringify(Object.entries(claims).filter(([name]) => !volatileClaims.has(name))),
      expiresAt: Number(claims.exp),
    }
  } catch {
    return undefined
  }
}
