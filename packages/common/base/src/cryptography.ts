export type HashAlgorithm = 'sha256' | 'sha512'

/** The primitives of password authentication, injected to keep the mechanisms free of I/O. */
export interface Cryptography {
  hash(algorithm: HashAlgorithm, data: Buffer | string): Buffer
  hmac(algorithm: HashAlgorithm, key: Buffer, data: Buffer | string): Buffer
  /** Derives a key of the hash's length (RFC 8018), off the event loop. */
  pbkdf2(
    algorithm: HashAlgorithm,
    password: string,
    parameters: { readonly salt: Buffer; readonly iterations: number },
  ): Promise<Buffer>
  /** Takes the same time for all values of equal length. */
  equals(a: Buffer, b: Buffer): boolean
}
