/** A trusted host key is a public key as in `known_hosts`, or a SHA-256 fingerprint. */
import { createHash } from 'node:crypto'

const publicKey = /(?:^| )((?:ssh|ecdsa)-[\w-]+) ([A-Za-z0-9+/]+=*)(?: |$)/

/** The fingerprint of a key, as `ssh-keygen -l` prints it. */
export function fingerprintOf(key: Buffer): string {
  return `SHA256:${createHash('sha256').update(key).digest('base64').replace(/=+$/, '')}`
}

/** Undefined if the text is malformed. */
export function parseHostKey(text: string) {
  if (/^SHA256:[A-Za-z0-9+/]{43}$/.test(text)) return { fingerprint: text, algorithms: undefined }
  const [, type, base64] = publicKey.exec(text) ?? []
  if (type === undefined || base64 === undefined) return undefined
  return {
    fingerprint: fingerprintOf(Buffer.from(base64, 'base64')),
    algorithms: type === 'ssh-rsa' ? ['rsa-sha2-512', 'rsa-sha2-256'] : [type],
  }
}
