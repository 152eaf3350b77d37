import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { Decimal } from './decimal.ts'
import { parseFloat32, shortestFloat32 } from './float32.ts'
import { toFloat32 } from './primitives.ts'

const floatOf = (bits: number) => new Float32Array(Uint32Array.of(bits).buffer)[0] as number
const finiteBits = fc.integer({ min: 0, max: 0x7f7fffff })

/** The value of a positive bit pattern, in units of 2^-149. */
function unitsOf(bits: number): bigint {
  const [exponent, fraction] = [BigInt(bits >> 23), BigInt(bits & 0x7fffff)]
  return exponent === 0n ? fraction : (fraction + 0x800000n) << (exponent - 1n)
}

describe('parseFloat32', () => {
  // The bits are those of Java's Float.parseFloat.
  it.each([
    ['7.038531e-26', 0x15ae43fd],
    ['16777217', 0x4b800000],
    ['16777219', 0x4b800002],
    [' +16777217.0000000001 ', 0x4b800001],
    ['1.0000000596046448', 0x3f800001],
    ['340282356779733661637539395458142568447', 0x7f7fffff],
    ['340282356779733661637539395458142568448', 0x7f800000],
    ['7.006492321624085354618647916449580656401309709382578858785341419448955413429304e-46', 1],
  ])('rounds %s like Java', (text, bits) => {
    expect(parseFloat32(text)).toBe(floatOf(bits))
  })

  it.each(['NaN', '-Infinity', '-0', '-1e-999', '1e999', '', 'x'])(
    'reads %j like Number',
    (text) => {
      expect(parseFloat32(text)).toBe(Number(text))
    },
  )

  it('rounds to the nearer float around a midpoint, and to the even one on it', async () => {
    const bits = fc.oneof(finiteBits, fc.constantFrom(0, 1, 0x7fffff, 0x3f7fffff, 0x7f7fffff))
    await fc.assert(
      fc.property(bits, fc.constantFrom(-1n, 0n, 1n), fc.boolean(), (low, offset, isNegative) => {
        const midpoint = (unitsOf(low) + unitsOf(low + 1)) * 5n ** 150n
        const expected = floatOf(low + (offset === 0n ? low % 2 : Number(offset > 0n)))
        const text = `${isNegative ? '-' : ''}${midpoint + offset}e-150`
        expect(parseFloat32(text)).toBe(isNegative ? -expected : expected)
      }),
      { numRuns: 3000 },
    )
  })

  it('lets the last of five million digits break a tie', () => {
    const tie = `16777217.${'0'.repeat(5_000_000)}`
    expect(parseFloat32(tie)).toBe(16777216)
    expect(parseFloat32(`${tie}1`)).toBe(16777218)
  })
})

describe('shortestFloat32', () => {
  it.each([
    [0x3dcccccd, 0.1],
    [0x80000000, -0],
    [0x00000001, 1.4e-45],
    [0x7f7fffff, 3.4028235e38],
    [0x15ae43fd, 7.0385307e-26],
    [0x15ae43fe, 7.0385313e-26],
  ])('shortens the float with the bits %i to %d', (bits, expected) => {
    expect(shortestFloat32(floatOf(bits))).toBe(expected)
  })

  it('identifies the float both as text and as a double', async () => {
    await fc.assert(
      fc.property(finiteBits.map(floatOf), (float) => {
        expect(parseFloat32(String(shortestFloat32(float)))).toBe(float)
        expect(Math.fround(shortestFloat32(float))).toBe(float)
      }),
      { numRuns: 3000 },
    )
  })
})

describe('toFloat32', () => {
  it('rounds a decimal once, and a double that is a midpoint to even', () => {
    expect(toFloat32(new Decimal('1.0000000596046448'))).toBe(1 + 2 ** -23)
    expect(toFloat32(1 + 2 ** -24)).toBe(1)
  })
})
