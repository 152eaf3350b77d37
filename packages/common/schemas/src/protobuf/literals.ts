import { isUtf8 } from 'node:buffer'
import { invalid } from '../limits.ts'

const escapeLetters = 'abfnrtv\\\'"'
const escapedCharacters = '\x07\b\f\n\r\t\v\\\'"'
const escapes =
  /\\(?:([0-7]{1,3})|[xX]([\da-fA-F]{1,2})|u([\da-fA-F]{4})|U(00(?:0[\da-fA-F]|10)[\da-fA-F]{4})|(.))/gs

/** Decodes the content of a string literal. */
export function unescapeBytes(text: string): Buffer {
  const binary = (unicode: string) => Buffer.from(unicode).toString('latin1')
  const decoded = binary(text).replace(escapes, (sequence, octal, hex, short, long, letter) => {
    if (octal || hex) return String.fromCharCode(Number.parseInt(octal ?? hex, octal ? 8 : 16))
    if (short || long) return binary(String.fromCodePoint(Number.parseInt(short ?? long, 16)))
    if (letter === '?') return letter
    return escapedCharacters[escapeLetters.indexOf(letter)] ?? invalid(`Invalid escape ${sequence}`)
  })
  return Buffer.from(decoded, 'latin1')
}

export function escapeBytes(bytes: Buffer, isText = isUtf8(bytes)): string {
  return bytes.toString(isText ? 'utf8' : 'latin1').replace(/[^ -~]|["'\\]/g, (character) => {
    const code = character.charCodeAt(0)
    if (isText && code >= 0x80) return character
    const letter = escapeLetters[escapedCharacters.indexOf(character)]
    return `\\${letter ?? code.toString(8).padStart(3, '0')}`
  })
}

export function quote(value: Buffer | string): string {
  return `"${escapeBytes(Buffer.from(value))}"`
}

/** Reads a decimal, octal or hexadecimal literal. */
export function parseInteger(literal: string): bigint | undefined {
  const [, sign, digits] = /^([+-]?)(0x[\da-f]+|0[0-7]*|[1-9]\d*)$/i.exec(literal) ?? []
  if (digits === undefined) return undefined
  const magnitude = BigInt(digits.replace(/^0(?=\d)/, '0o'))
  return sign === '-' ? -magnitude : magnitude
}

export function parseDouble(literal: string): number | undefined {
  if (/^-?nan$/.test(literal)) return Number.NaN
  const value = Number(parseInteger(literal) ?? literal.replace(/inf$/, 'Infinity'))
  return Number.isNaN(value) ? undefined : value
}

export function printDouble(value: number): string {
  return String(value).replace('Infinity', 'inf').replace('NaN', 'nan')
}

/** Writes a number in its shortest decimal form. Identifiers stay as they are. */
export function normalizeLiteral(literal: string): string {
  if (!/^[+-]?[\d.]/.test(literal)) return literal
  return parseInteger(literal)?.toString() ?? printDouble(Number(literal))
}
