/**
 * Fast int64 accessors. The `Buffer` equivalents use bytewise BigInt arithmetic and take three to
 * five times as long.
 */
const word = new BigInt64Array(1)
const halves = new Int32Array(word.buffer)
/** Index of the upper 32 bits, which depends on host endianness. */
const upper = new Uint8Array(Int32Array.of(1).buffer)[0] === 1 ? 1 : 0
const lower = 1 - upper

export function readInt64BE(buffer: Buffer, position: number): bigint {
  halves[upper] = buffer.readInt32BE(position)
  halves[lower] = buffer.readInt32BE(position + 4)
  return word[0] as bigint
}

export function readInt64LE(buffer: Buffer, position: number): bigint {
  halves[lower] = buffer.readInt32LE(position)
  halves[upper] = buffer.readInt32LE(position + 4)
  return word[0] as bigint
}

export function writeInt64BE(buffer: Buffer, value: bigint, position: number): void {
  setWord(value)
  buffer.writeInt32BE(halves[upper] as number, position)
  buffer.writeInt32BE(halves[lower] as number, position + 4)
}

export function writeInt64LE(buffer: Buffer, value: bigint, position: number): void {
  setWord(value)
  buffer.writeInt32LE(halves[lower] as number, position)
  buffer.writeInt32LE(halves[upper] as number, position + 4)
}

function setWord(value: bigint): void {
  word[0] = value
  if (word[0] !== value) throw new RangeError(`Value ${value} is out of range for int64`)
}
