/**
 * Bytes as a string with one character per byte. Unlike a `Buffer`, it can key a `Map`, compares in
 * byte order with `<`, has little overhead and does not pin a fetch response in memory.
 */
export type Binary = string

export const toBinary = (buffer: Buffer): Binary => buffer.toString('latin1')
export const toBuffer = (binary: Binary): Buffer => Buffer.from(binary, 'latin1')

export function int32(value: number): Binary {
  return String.fromCharCode(value >>> 24, (value >>> 16) & 255, (value >>> 8) & 255, value & 255)
}

/** Big-endian two's complement, so non-negative values sort numerically. */
export function int64(value: number): Binary {
  const high = Math.floor(value / 2 ** 32)
  return String.fromCharCode(
    high >>> 24,
    (high >>> 16) & 255,
    (high >>> 8) & 255,
    high & 255,
    value >>> 24,
    (value >>> 16) & 255,
    (value >>> 8) & 255,
    value & 255,
  )
}

export function readInt32(data: Binary, at: number): number {
  const high = (data.charCodeAt(at) << 24) | (data.charCodeAt(at + 1) << 16)
  return high | (data.charCodeAt(at + 2) << 8) | data.charCodeAt(at + 3)
}

export function readInt64(data: Binary, at: number): number {
  return readInt32(data, at) * 2 ** 32 + (readInt32(data, at + 4) >>> 0)
}

/** Prefixes `data` with its length, so that no result is a prefix of another. */
export function sized(data: Binary | null): Binary {
  return data === null ? int32(-1) : int32(data.length) + data
}

export function pack(fields: readonly (Binary | null)[]): Binary {
  return fields.map(sized).join('')
}

export function unpack<Fields extends (Binary | null)[]>(data: Binary): Fields {
  const fields: (Binary | null)[] = []
  for (let at = 0; at < data.length;) {
    const length = readInt32(data, at)
    const start = at + 4
    at = start + Math.max(0, length)
    if (at > data.length) throw new RangeError(`Expected ${at} bytes, got ${data.length}`)
    fields.push(length < 0 ? null : data.slice(start, at))
  }
  return fields as Fields
}

/** The smallest key above `key`. */
export const successor = (key: Binary): Binary => `${key}\0`

/** A bound above all keys that start with `prefix`. Only for comparisons: it is not a byte. */
export const prefixEnd = (prefix: Binary): string => `${prefix}\u0100`
