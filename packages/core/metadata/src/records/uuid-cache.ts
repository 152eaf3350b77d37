/**
 * Caches the string form of recurring UUIDs, such as directory and topic ids. A lookup is 10x
 * faster than a conversion and deduplicates the strings.
 */
import { assert, type ByteReader, type ByteWriter, copyBytes } from '@naru/base'
import { topicIdToBytes } from '@naru/model'

const uuidBytes = 16
/** Must be a power of two. The cache is direct-mapped: a collision evicts the older entry. */
const slotCount = 1_024

/** Indexed by slot. */
const cachedBytes = new Uint8Array(slotCount * uuidBytes)
const cachedTexts: (string | undefined)[] = new Array(slotCount).fill(undefined)
const bytesOf = new Map<string, Buffer>()

export function readUuid(reader: ByteReader): string {
  const { buffer } = reader
  const from = reader.advance(uuidBytes)
  const slot = slotOf(buffer, from)
  const slotOffset = slot * uuidBytes
  const cached = cachedTexts[slot]
  if (cached !== undefined && matchesSlot(slotOffset, buffer, from)) return cached
  for (let byte = 0; byte < uuidBytes; byte++) {
    cachedBytes[slotOffset + byte] = buffer[from + byte] as number
  }
  const text = buffer.toString('base64url', from, from + uuidBytes)
  cachedTexts[slot] = text
  return text
}

export function writeUuid(writer: ByteWriter, text: string): void {
  let bytes = bytesOf.get(text)
  if (bytes === undefined) {
    bytes = copyBytes(topicIdToBytes(text))
    assert(bytes.length === uuidBytes, `UUID must be ${uuidBytes} bytes, got ${text}`)
    if (bytesOf.size >= slotCount) bytesOf.clear()
    bytesOf.set(text, bytes)
  }
  writer.bytes(bytes)
}

/** Hashes the last bytes, which vary in both random UUIDs and sequential test UUIDs. */
function slotOf(buffer: Buffer, from: number): number {
  const last = from + uuidBytes - 1
  return ((buffer[last - 1] as number) * 256 + (buffer[last] as number)) & (slotCount - 1)
}

function matchesSlot(slotOffset: number, buffer: Buffer, from: number): boolean {
  for (let byte = 0; byte < uuidBytes; byte++) {
    if (cachedBytes[slotOffset + byte] !== buffer[from + byte]) return false
  }
  return true
}
