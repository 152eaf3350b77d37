import { bytes, int8, int32, string, struct, type ValueOf } from '@naru/protocol'

/** `mechanism` is the code of KIP-554. The keys cannot be used to log in (RFC 5802 §3). */
export const scramCredential = struct({
  name: string,
  mechanism: int8,
  iterations: int32,
  salt: bytes,
  storedKey: bytes,
  serverKey: bytes,
})

export type StoredScramCredential = Readonly<ValueOf<typeof scramCredential>>

export function scramCredentialKey(name: string, mechanism: number): string {
  return `${mechanism}:${name}`
}

/** Decoded bytes are views, which would retain a whole batch or snapshot. */
export function copyCredential(credential: StoredScramCredential): StoredScramCredential {
  const { name, mechanism, iterations, salt, storedKey, serverKey } = credential
  const copy = (view: Buffer) => Buffer.from(new Uint8Array(view).buffer)
  return {
    name,
    mechanism,
    iterations,
    salt: copy(salt),
    storedKey: copy(storedKey),
    serverKey: copy(serverKey),
  }
}
