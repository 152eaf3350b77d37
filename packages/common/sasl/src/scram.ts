/** The key derivation and encodings that both sides of SCRAM use (RFC 5802 §3, §5.1). */
import type { Cryptography, Random } from '@naru/base'
import { type ScramMechanism, scramMechanisms } from './mechanisms.ts'

/** Kafka's bounds on the iteration count. */
export const scramIterations = { min: 4_096, max: 16_384 } as const
export const saltBytes = 24

export interface ScramParameters {
  readonly salt: Buffer
  readonly iterations: number
}

/** What a server stores. It can verify a client's proof, but not produce one. */
export interface ScramCredential extends ScramParameters {
  readonly storedKey: Buffer
  readonly serverKey: Buffer
}

export interface ScramOptions {
  readonly mechanism: ScramMechanism
  readonly cryptography: Cryptography
}

export function saltPassword(
  { mechanism, cryptography }: ScramOptions,
  password: string,
  parameters: ScramParameters,
): Promise<Buffer> {
  return cryptography.pbkdf2(scramMechanisms[mechanism].algorithm, password, parameters)
}

export function deriveKeys({ mechanism, cryptography }: ScramOptions, saltedPassword: Buffer) {
  const { algorithm } = scramMechanisms[mechanism]
  const clientKey = cryptography.hmac(algorithm, saltedPassword, 'Client Key')
  const serverKey = cryptography.hmac(algorithm, saltedPassword, 'Server Key')
  return { clientKey, storedKey: cryptography.hash(algorithm, clientKey), serverKey }
}

export function scramCredential(
  options: ScramOptions,
  saltedPassword: Buffer,
  { salt, iterations }: ScramParameters,
): ScramCredential {
  const { storedKey, serverKey } = deriveKeys(options, saltedPassword)
  return { salt, iterations, storedKey, serverKey }
}

export function sign({ mechanism, cryptography }: ScramOptions, key: Buffer, text: string): Buffer {
  return cryptography.hmac(scramMechanisms[mechanism].algorithm, key, text)
}

export function newNonce(random: Pick<Random, 'bytes'>): string {
  return random.bytes(18).toString('hex')
}

export function xor(a: Buffer, b: Buffer): Buffer {
  return Buffer.from(a.map((byte, index) => byte ^ (b[index] ?? 0)))
}

export function escapeName(name: string): string {
  return name.replaceAll('=', '=3D').replaceAll(',', '=2C')
}

export function unescapeName(name: string): string {
  return name.replaceAll('=2C', ',').replaceAll('=3D', '=')
}
