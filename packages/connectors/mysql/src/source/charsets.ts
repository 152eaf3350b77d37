import type { Session } from '../connection.ts'
import type { TextDecoder } from './binlog/columns.ts'

const utf8: TextDecoder = (buffer, start, end) => buffer.toString('utf8', start, end)

const utf16: TextDecoder = (buffer, start, end) =>
  Buffer.from(buffer.subarray(start, end)).swap16().toString('utf16le')

const unicodeDecoders: Readonly<Record<string, TextDecoder>> = {
  utf8,
  utf8mb3: utf8,
  utf8mb4: utf8,
  ucs2: utf16,
  utf16,
  utf16le: (buffer, start, end) => buffer.toString('utf16le', start, end),
  utf32(buffer, start, end) {
    let text = ''
    for (let at = start; at < end; at += 4) text += String.fromCodePoint(buffer.readUInt32BE(at))
    return text
  },
}

/** MariaDB lists the ids of collations that apply to several character sets elsewhere. */
const collationsQuery = ({ isMariaDb }: Session) => `
  SELECT ID AS id, CHARACTER_SET_NAME AS name, MAXLEN AS maxSize
  FROM information_schema.${isMariaDb ? 'COLLATION_CHARACTER_SET_APPLICABILITY' : 'COLLATIONS'}
  JOIN information_schema.CHARACTER_SETS
  USING (CHARACTER_SET_NAME)`

interface Charset {
  readonly name: string
  readonly maxSize: number
}

/**
 * Decodes text as the server does for a snapshot. MySQL's legacy character sets differ from the
 * standards that they are named after, so their tables are read from the server.
 */
export class Charsets {
  readonly #session: Session
  #byCollation: Map<number, Charset> | undefined
  readonly #decoders = new Map(Object.entries(unicodeDecoders))

  constructor(session: Session) {
    this.#session = session
  }

  /** Returns undefined for `binary`. */
  async decoderOf(collation: number | undefined): Promise<TextDecoder | undefined> {
    if (collation === undefined) return undefined
    if (this.#byCollation === undefined) {
      const rows = await this.#session.query<(Charset & { id: number })[]>(
        collationsQuery(this.#session),
      )
      this.#byCollation = new Map(rows.map((row) => [row.id, row]))
    }
    const charset = this.#byCollation.get(collation)
    if (charset === undefined) throw new RangeError(`the server lacks collation ${collation}`)
    if (charset.name === 'binary') return undefined
    const decoder = this.#decoders.get(charset.name) ?? tableDecoder(await this.#load(charset))
    this.#decoders.set(charset.name, decoder)
    return decoder
  }

  /** Returns the characters by their bytes, read as a big-endian number. */
  async #load(charset: Charset): Promise<Map<number, string>> {
    const character = `CONVERT(UNHEX(HEX(code)) USING ${charset.name})`
    const rows = await this.#session.query<{ code: number; text: string }[]>(
      `SELECT code, CONVERT(${character} USING utf8mb4) AS text
       FROM JSON_TABLE(?, '$[*]' COLUMNS (code bigint PATH '$')) AS codes
       WHERE CHAR_LENGTH(${character}) = 1 LIMIT 1000000`,
      [JSON.stringify(candidateCodes(charset))],
    )
    // In some character sets, the first byte of a character converts to nothing.
    return new Map(rows.flatMap(({ code, text }) => (text ? [[code, text]] : [])))
  }
}

/** All byte sequences whose bytes lie in the given inclusive ranges. */
function codesOf(...ranges: (readonly [number, number])[]): number[] {
  return ranges.reduce(
    (prefixes, [first, last]) =>
      prefixes.flatMap((prefix) =>
        Array.from({ length: last - first + 1 }, (_, index) => prefix * 256 + first + index),
      ),
    [0],
  )
}

/** Only EUC-JP has characters of three bytes, and only GB 18030 of four. */
function candidateCodes({ maxSize }: Charset): number[] {
  return [
    codesOf([0, 0xff]),
    maxSize >= 2 ? codesOf([0x81, 0xfe], [0x40, 0xfe]) : [],
    maxSize === 3 ? codesOf([0x8f, 0x8f], [0xa1, 0xfe], [0xa1, 0xfe]) : [],
    maxSize === 4 ? codesOf([0x81, 0x84], [0x30, 0x39], [0x81, 0xfe], [0x30, 0x39]) : [],
  ].flat()
}

/** GB 18030 numbers the supplementary planes consecutively, from 0x90308130 on. */
function supplementaryCharacter(code: number): string | undefined {
  if (code < 0x90308130 || code > 0xe3329a35) return undefined
  const [first, second] = [(code >>> 24) - 0x90, ((code >> 16) & 0xff) - 0x30]
  const [third, fourth] = [((code >> 8) & 0xff) - 0x81, (code & 0xff) - 0x30]
  if (second < 0 || second > 9 || third < 0 || third > 125 || fourth < 0 || fourth > 9) {
    return undefined
  }
  return String.fromCodePoint(0x10000 + ((first * 10 + second) * 126 + third) * 10 + fourth)
}

/** No character is a prefix of another. Like the server, this prints `?` for an invalid byte. */
function tableDecoder(characters: ReadonlyMap<number, string>): TextDecoder {
  const extendsAscii = codesOf([0, 0x7f]).every(
    (code) => characters.get(code) === String.fromCharCode(code),
  )
  return (buffer, start, end) => {
    let at = start
    while (extendsAscii && at < end && (buffer[at] as number) < 0x80) at++
    let text = buffer.toString('latin1', start, at)
    while (at < end) {
      let character: string | undefined
      let size = 0
      for (let code = 0; character === undefined && size < 4 && at + size < end; size++) {
        code = code * 256 + (buffer[at + size] as number)
        character = characters.get(code) ?? supplementaryCharacter(code)
      }
      text += character ?? '?'
      at += character === undefined ? 1 : size
    }
    return text
  }
}
