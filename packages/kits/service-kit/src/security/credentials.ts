import type { SaslOptions } from '@naru/client'

export type PasswordMechanism = Exclude<SaslOptions['mechanism'], 'OAUTHBEARER'>

export interface Credentials {
  readonly sasl: SaslOptions
  /** Claimed, until the cluster has accepted `sasl`. */
  readonly principal: string
}

/** Parses a Basic (RFC 7617) or Bearer (RFC 6750) header. Undefined if it is malformed. */
export function parseAuthorization(
  header: string,
  mechanism: PasswordMechanism,
): Credentials | undefined {
  const [, scheme, value = ''] = /^(basic|bearer) +([\w.~+/=-]+)$/i.exec(header) ?? []
  if (scheme?.toLowerCase() === 'bearer') {
    const subject = subjectOf(value)
    if (subject === undefined) return undefined
    return { sasl: { mechanism: 'OAUTHBEARER', token: value }, principal: `User:${subject}` }
  }
  const text = Buffer.from(value, 'base64').toString()
  // PLAIN separates its fields with NUL.
  const [, username, password] = /^([^:\0]+):([^\0]+)$/.exec(text) ?? []
  if (username === undefined || password === undefined) return undefined
  return { sasl: { mechanism, username, password }, principal: `User:${username}` }
}

/** The header for the same credentials. */
export async function formatAuthorization(sasl: SaslOptions): Promise<string> {
  if (sasl.mechanism !== 'OAUTHBEARER') {
    return `Basic ${Buffer.from(`${sasl.username}:${sasl.password}`).toString('base64')}`
  }
  return `Bearer ${typeof sasl.token === 'string' ? sasl.token : await sasl.token()}`
}

/** The broker verifies the token's signature, which covers this claim. */
function subjectOf(token: string): string | undefined {
  try {
    const { sub } = JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString())
    return typeof sub === 'string' ? sub : undefined
  } catch {
    return undefined
  }
}
