/** OAUTHBEARER (RFC 7628): a GS2 header, then key-value pairs that each end with 0x01. */
import type { Result } from '@naru/model'
import { authenticationFailed } from './mechanisms.ts'
import { unescapeName } from './scram.ts'

/** The server's challenge after a rejected token (§3.2.2). */
export const bearerRejection = Buffer.from('{"status":"invalid_token"}')
/** The client's obligatory reply to it (§3.2.3). */
export const bearerAcknowledgement = Buffer.from('\x01')

export function encodeBearer(token: string): Buffer {
  return Buffer.from(`n,,\x01auth=Bearer ${token}\x01\x01`)
}

/** `authorizationId` is empty if the client sent none. Extensions (KIP-342) are ignored. */
export function decodeBearer(message: Buffer): Result<{ token: string; authorizationId: string }> {
  const [gs2Header = '', ...pairs] = message.toString().split('\x01')
  const header = /^[ny],(?:a=([^,]+))?,$/.exec(gs2Header)
  const auth = pairs.find((pair) => pair.startsWith('auth='))
  const token = /^auth=Bearer +([\w.~+/-]+=*)$/i.exec(auth ?? '')?.[1]
  if (header === null || token === undefined) {
    return authenticationFailed('an OAUTHBEARER message must have a bearer token')
  }
  return { token, authorizationId: unescapeName(header[1] ?? '') }
}
