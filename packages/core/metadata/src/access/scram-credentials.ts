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
