/**
 * Generates the field values of one request. Most are plausible, so that the extreme ones reach
 * code beyond the initial validation.
 */
import { ByteWriter } from '@naru/base'
import type { SeededRandom } from '@naru/fakes'
import { maxStringBytes, offsetsTopic } from '@naru/model'
import type { Session } from './session.ts'

/** Stands for a byte that is not UTF-8, which a JavaScript string cannot hold. */
const invalidByte = '\x7f'

/** Writes `invalidByte` as 0xff. */
export class RawStringWriter extends ByteWriter {
  override utf8(value: string): void {
    const bytes = Buffer.from(value)
    // Generated strings have such bytes only at their end.
    const first = bytes.indexOf(invalidByte)
    this.bytes(first < 0 ? bytes : bytes.fill(0xff, first))
  }

  override nested(): ByteWriter {
    return new RawStringWriter()
  }
}

const edgeCaseStrings = [
  ['', ' ', '.', '..', '../x', 'a/b', 'a:b', ',', '*', '%', '\0', '\n', 'ä', '😀', '\ufeff'],
  ['__proto__', 'constructor', 'toString', 'code', invalidByte, `a${invalidByte}`],
  [offsetsTopic, offsetsTopic, '__cluster_metadata', '__transaction_state'],
  ['0', '-1', '1e999', 'NaN', '0x10', '4294967296', '9223372036854775808', '99999999999d'],
  ['(', '(a*)*b', 'a{1000}', '\\', '[^\\x00-\\x{10ffff}]', '\\pL+'],
]
const stringUnits = ['a', 'a', '1', '😀', invalidByte, invalidByte, '0:1,', '(', 'a{999}']
/** Around the limits of topic names, offset metadata, and strings that triple when decoded. */
const stringSizes = [249, 250, 1_024, 4_096, 10_922, 10_923, 32_750, maxStringBytes, 70_000]
const integerBits = [7n, 15n, 16n, 31n, 32n, 53n, 63n]

export class Values {
  readonly session: Session
  readonly random: SeededRandom
  readonly #extremeRate: number
  #remainingBytes = 2 << 20
  #remainingElements = 3_000

  constructor(session: Session) {
    this.session = session
    this.random = session.random
    this.#extremeRate = this.random.pick([0, 0, 0, 0.03, 0.1, 0.1, 0.4])
  }

  /** Whether the next value should be extreme. */
  isExtreme(): boolean {
    return this.random.chance(this.#extremeRate)
  }

  isNull(role: string): boolean {
    if (this.isExtreme()) return this.random.chance(0.3)
    if (role === 'records' || role === 'configName') return false
    const plausible = this.session.plausible(role)
    return plausible === null || this.random.chance(plausible === undefined ? 0.3 : 0.05)
  }

  boolean(role: string): boolean {
    const plausible = this.session.plausible(role)
    return typeof plausible === 'boolean' ? plausible : this.random.chance(0.5)
  }

  /** A signed integer of that width. */
  integer(role: string, bits: number): bigint {
    const { random } = this
    if (this.isExtreme()) {
      const exponent = random.pick([0n, 1n, BigInt(bits - 1), random.pick(integerBits)])
      const value = random.pick([1n, -1n]) * 2n ** exponent - BigInt(random.below(3))
      return BigInt.asIntN(bits, value)
    }
    const plausible = this.session.plausible(role)
    const isInteger = typeof plausible === 'bigint' || Number.isInteger(plausible)
    return BigInt.asIntN(bits, BigInt(isInteger ? (plausible as number) : random.below(3)))
  }

  string(role: string, maxBytes = Number.POSITIVE_INFINITY): string {
    const value = this.isExtreme() ? this.#extremeString(role) : this.session.plausible(role)
    const size = typeof value === 'string' ? Buffer.byteLength(value) : Number.POSITIVE_INFINITY
    if (size > Math.min(maxBytes, this.#remainingBytes)) return this.random.pick(['a', 'b'])
    this.#remainingBytes -= size
    return value as string
  }

  bytes(): Buffer {
    const { random } = this
    if (!this.isExtreme()) return random.bytes(random.below(12))
    const targetSize = random.chance(0.01) ? 1 << 20 : random.pick([0, 1, 1_023, 1_024, 33_000])
    const size = Math.min(targetSize, this.#remainingBytes)
    this.#remainingBytes -= size
    return Buffer.alloc(size, random.pick([0, 0x61, 0xff]))
  }

  array<T>(role: string, element: () => T): T[] {
    const { random } = this
    if (this.isExtreme() && random.chance(0.000_3)) return this.#repeated(element)
    let length = random.chance(0.8) ? 1 : 2
    if (this.isExtreme()) length = random.chance(0.01) ? 1_000 : random.pick([0, 0, 3, 5, 30])
    else if (this.session.plausible(role) === null) length = 0
    length = Math.min(length, this.#remainingElements)
    this.#remainingElements -= length
    return Array.from({ length }, element)
  }

  /** Repeats one element, sometimes beyond the argument limit of a spread call. */
  #repeated<T>(element: () => T): T[] {
    const [bytes, elements] = [this.#remainingBytes, this.#remainingElements]
    const value = element()
    if (this.#remainingElements === 0) return [value]
    const copies = Math.min(
      this.random.pick([10_000, 90_000, 150_000]) / (1 + elements - this.#remainingElements),
      bytes / (1 + bytes - this.#remainingBytes),
    )
    this.#remainingElements = 0
    return Array(Math.ceil(copies)).fill(value)
  }

  #extremeString(role: string): string {
    const { random } = this
    const unit = random.pick(stringUnits)
    const value = random.chance(0.8)
      ? random.pick(random.pick(edgeCaseStrings))
      : unit.repeat(random.pick(stringSizes) / Buffer.byteLength(unit))
    this.session.adopt(role, value)
    return value
  }
}
