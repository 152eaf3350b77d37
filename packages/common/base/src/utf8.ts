/** `Buffer` replaces what it cannot convert with U+FFFD, which makes different texts equal. */

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Keeps a byte order mark. Throws a `TypeError` unless the bytes are valid UTF-8. */
export const decodeUtf8 = (bytes: Uint8Array): string => decoder.decode(bytes)

/** Throws a `TypeError` if the text has half of a surrogate pair, which UTF-8 cannot encode. */
export function encodeUtf8(text: string): Buffer {
  if (text.isWellFormed()) return Buffer.from(text)
  const got = JSON.stringify(text.slice(0, 100))
  throw new TypeError(`Text in UTF-8 must not have a lone surrogate, got ${got}`)
}
