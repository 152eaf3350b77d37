/**
 * File names for names that users choose. The file systems of macOS and Windows take `orders` and
 * `ORDERS` for one name, and APFS does the same with the Unicode forms of `é`. A name may also
 * contain a slash, be `..` or be too long.
 */
import { hash } from 'node:crypto'

/** NAME_MAX of the supported file systems. */
export const maxFileNameBytes = 255

/** Windows drops a trailing dot. */
const portableName = /^[a-z0-9._-]*[a-z0-9_-]$/
/** Windows takes these for devices, whatever their extension. */
const deviceName = /^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i
const hashSuffix = /~[0-9a-f]{32}$/

/**
 * Returns a single path component that no other name shares on any file system. A portable,
 * lower-case name is returned as it is, and any other as its {@link hashedFileName}.
 */
export function escapeFileName(name: string): string {
  const isPortable =
    name.length <= maxFileNameBytes && portableName.test(name) && !deviceName.test(name)
  return isPortable ? name : hashedFileName(name)
}

/** Inverts {@link escapeFileName}. Undefined if that had to replace or drop characters. */
export function unescapeFileName(fileName: string): string | undefined {
  const name = fileName.replace(hashSuffix, '')
  return escapeFileName(name) === fileName ? name : undefined
}

/**
 * Returns `NAME~HASH`: a readable form of the name, and 128 bits of its SHA-256, which make it
 * unique. Stored data is found by this name, so the result must never change.
 */
export function hashedFileName(name: string): string {
  // UTF-8 would encode all unpaired surrogates alike.
  const suffix = `~${hash('sha256', Buffer.from(name, 'utf16le')).slice(0, 32)}`
  const readable = name.replace(/[^\w.-]/g, '_').replace(deviceName, '_$&')
  return readable.slice(0, maxFileNameBytes - suffix.length) + suffix
}

/** Whether a file name has the form of a {@link hashedFileName}. */
export function isHashedFileName(fileName: string): boolean {
  return hashSuffix.test(fileName)
}
