/**
 * 32-bit HalfSipHash-1-3 (Aumasson, Bernstein 2012). The hash is keyed to resist hash flooding by
 * producers. It takes 100 ns in JavaScript, against 3 µs for Node's MD5.
 */
export class KeyHash {
  readonly #seed0: number
  readonly #seed1: number
  #v0 = 0
  #v1 = 0
  #v2 = 0
  #v3 = 0

  /** `seed`: eight random bytes. */
  constructor(seed: Buffer) {
    this.#seed0 = seed.readInt32LE(0)
    this.#seed1 = seed.readInt32LE(4)
  }

  hash(bytes: Uint8Array, from: number, to: number): number {
    this.#v0 = this.#seed0
    this.#v1 = this.#seed1
    this.#v2 = 0x6c796765 ^ this.#seed0
    this.#v3 = 0x74656462 ^ this.#seed1
    const length = to - from
    const wordsEnd = from + (length & ~3)
    for (let position = from; position < wordsEnd; position += 4) {
      const low = (bytes[position] as number) | ((bytes[position + 1] as number) << 8)
      const high = (bytes[position + 2] as number) | ((bytes[position + 3] as number) << 8)
      this.#absorb(low | (high << 16))
    }
    let last = length << 24
    for (let position = wordsEnd; position < to; position++)
      last |= (bytes[position] as number) << (8 * (position - wordsEnd))
    this.#absorb(last)
    this.#v2 ^= 0xff
    for (let i = 0; i < 3; i++) this.#round()
    return (this.#v1 ^ this.#v3) >>> 0
  }

  #absorb(word: number): void {
    this.#v3 ^= word
    this.#round()
    this.#v0 ^= word
  }

  #round(): void {
    let v0 = (this.#v0 + this.#v1) | 0
    let v1 = rotateLeft(this.#v1, 5) ^ v0
    let v2 = (this.#v2 + this.#v3) | 0
    let v3 = rotateLeft(this.#v3, 8) ^ v2
    v0 = (rotateLeft(v0, 16) + v3) | 0
    v3 = rotateLeft(v3, 7) ^ v0
    v2 = (v2 + v1) | 0
    v1 = rotateLeft(v1, 13) ^ v2
    v2 = rotateLeft(v2, 16)
    this.#v0 = v0
    this.#v1 = v1
    this.#v2 = v2
    this.#v3 = v3
  }
}

function rotateLeft(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits))
}
