/** PLAIN (RFC 4616): one message, `authzid NUL username NUL password`. */
import type { Result } from '@naru/model'
import { authenticationFailed, impersonation } from './mechanisms.ts'

export interface PasswordCredentials {
  readonly username: string
  readonly password: string
}

export function encodePlain({ username, password }: PasswordCredentials): Buffer {
  return Buffer.from(`\0${username}\0${password}`)
}

export function decodePlain(message: Buffer): Result<PasswordCredentials> {
  const [authorizationId, username, password, extra] = message.toString().split('\0', 4)
  if (!username || !password || extra !== undefined) {
    return authenticationFailed('a PLAIN message must have a username and a password')
  }
  if (authorizationId !== '' && authorizationId !== username) return impersonation
  return { username, password }
}
