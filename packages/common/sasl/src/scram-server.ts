import type { Result } from '@naru/model'
import {
  authenticationFailed,
  impersonation,
  invalidCredentials,
  scramMechanisms,
} from './mechanisms.ts'
import {
  type ScramCredential,
  type ScramOptions,
  saltBytes,
  scramIterations,
  sign,
  unescapeName,
  xor,
} from './scram.ts'

export interface ScramServerOptions extends ScramOptions {
  /** Must be unpredictable, and is what makes a recorded exchange useless. */
  readonly nonce: string
  credentialOf(username: string): ScramCredential
}

/** `isComplete` means that the client has proven to be `username`. */
export interface ScramReply {
  readonly message: Buffer
  readonly isComplete: boolean
}

interface Challenge {
  readonly gs2Header: string
  readonly nonce: string
  readonly transcript: string
  readonly credential: ScramCredential
}

const maxMessageBytes = 4_096

/** One SCRAM exchange: two messages, after which every further one fails. */
export class ScramServer {
  readonly #options: ScramServerOptions
  #state: 'initial' | Challenge | 'done' = 'initial'
  /** The name that the client has claimed. */
  username: string | undefined

  constructor(options: ScramServerOptions) {
    this.#options = options
  }

  receive(message: Buffer): Result<ScramReply> {
    const state = this.#state
    this.#state = 'done'
    if (state === 'done' || message.length > maxMessageBytes) return malformed
    const text = message.toString()
    return state === 'initial' ? this.#challenge(text) : this.#verify(text, state)
  }

  #challenge(text: string): Result<ScramReply> {
    const match = /^([ny],(?:a=([^,]+))?,)(n=([^,]+),r=([^,]+)(?:,.*)?)$/.exec(text)
    if (match === null) return malformed
    const [, gs2Header = '', authorizationId, clientFirst, name = '', clientNonce] = match
    if (authorizationId !== undefined && authorizationId !== name) return impersonation
    this.username = unescapeName(name)
    const credential = this.#options.credentialOf(this.username)
    const nonce = clientNonce + this.#options.nonce
    const challenge = `r=${nonce},s=${credential.salt.toString('base64')},i=${credential.iterations}`
    this.#state = { gs2Header, nonce, credential, transcript: `${clientFirst},${challenge}` }
    return { message: Buffer.from(challenge), isComplete: false }
  }

  #verify(text: string, challenge: Challenge): Result<ScramReply> {
    const match = /^(c=([^,]+),r=([^,]+)(?:,.*)?),p=([^,]+)$/.exec(text)
    if (match === null) return malformed
    const [, clientFinal, binding, nonce = '', encodedProof = ''] = match
    if (binding !== Buffer.from(challenge.gs2Header).toString('base64')) return malformed
    // librdkafka before 2.6.1 repeats its own nonce in front, which Kafka accepts too.
    if (!nonce.endsWith(challenge.nonce)) return authenticationFailed('the nonce does not match')
    const options = this.#options
    const { storedKey, serverKey } = challenge.credential
    const transcript = `${challenge.transcript},${clientFinal}`
    const clientKey = xor(Buffer.from(encodedProof, 'base64'), sign(options, storedKey, transcript))
    const { cryptography, mechanism } = options
    const hashed = cryptography.hash(scramMechanisms[mechanism].algorithm, clientKey)
    // The credential may have been changed or deleted since the challenge.
    const current = options.credentialOf(this.username as string)
    if (!cryptography.equals(hashed, current.storedKey)) return invalidCredentials
    const signature = sign(options, serverKey, transcript).toString('base64')
    return { message: Buffer.from(`v=${signature}`), isComplete: true }
  }
}

/**
 * A credential that no proof matches, with a stable salt. An unknown user thus fails at the same
 * step as a wrong password (RFC 5802 §9).
 */
export function decoyCredential(
  options: ScramOptions,
  secret: Buffer,
  username: string,
): ScramCredential {
  const salt = sign(options, secret, username).subarray(0, saltBytes)
  const key = Buffer.alloc(scramMechanisms[options.mechanism].keyBytes)
  return { salt, iterations: scramIterations.min, storedKey: key, serverKey: key }
}

const malformed = authenticationFailed('the SCRAM message is malformed')
