import { assert } from '@naru/base'
import type { KafkaError, Result } from '@naru/model'
import { authenticationFailed } from './mechanisms.ts'
import {
  deriveKeys,
  escapeName,
  type ScramOptions,
  type ScramParameters,
  scramIterations,
  sign,
  xor,
} from './scram.ts'

const gs2Header = 'n,,'
/** Bounds the CPU time that a server can demand. */
const maxIterations = 1_000_000

/** One SCRAM exchange. Call `start`, `receiveChallenge`, `prove` and `verifyServer` in order. */
export class ScramClient {
  readonly #options: ScramOptions
  readonly #nonce: string
  readonly #clientFirst: string
  #challenge: { readonly text: string; readonly nonce: string } | undefined
  #serverSignature: Buffer | undefined

  constructor(options: ScramOptions, username: string, nonce: string) {
    this.#options = options
    this.#nonce = nonce
    this.#clientFirst = `n=${escapeName(username)},r=${nonce}`
  }

  start(): Buffer {
    return Buffer.from(gs2Header + this.#clientFirst)
  }

  /** Returns the parameters with which the caller must salt the password. */
  receiveChallenge(message: Buffer): Result<ScramParameters> {
    const text = message.toString()
    const [, nonce = '', salt = '', count] = /^r=([^,]+),s=([^,]+),i=(\d+)(?:,|$)/.exec(text) ?? []
    if (!nonce.startsWith(this.#nonce) || nonce === this.#nonce) {
      return authenticationFailed('the server nonce must extend the client nonce')
    }
    const iterations = Number(count)
    if (iterations < scramIterations.min || iterations > maxIterations) {
      return authenticationFailed(
        `the iteration count must be between ${scramIterations.min} and ${maxIterations}, got ${iterations}`,
      )
    }
    this.#challenge = { text, nonce }
    return { salt: Buffer.from(salt, 'base64'), iterations }
  }

  prove(saltedPassword: Buffer): Buffer {
    assert(this.#challenge !== undefined, 'SCRAM proof requires a challenge')
    const { clientKey, storedKey, serverKey } = deriveKeys(this.#options, saltedPassword)
    const binding = Buffer.from(gs2Header).toString('base64')
    const clientFinal = `c=${binding},r=${this.#challenge.nonce}`
    const transcript = `${this.#clientFirst},${this.#challenge.text},${clientFinal}`
    this.#serverSignature = sign(this.#options, serverKey, transcript)
    const proof = xor(clientKey, sign(this.#options, storedKey, transcript))
    return Buffer.from(`${clientFinal},p=${proof.toString('base64')}`)
  }

  /** Checks that the server knows the credential too. */
  verifyServer(message: Buffer): KafkaError | undefined {
    assert(this.#serverSignature !== undefined, 'SCRAM verification requires a proof')
    const signature = Buffer.from(/^v=([^,]+)/.exec(message.toString())?.[1] ?? '', 'base64')
    if (this.#options.cryptography.equals(signature, this.#serverSignature)) return undefined
    return authenticationFailed('the server signature is invalid')
  }
}
