/** Formats that write each record followed by a separator. */
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { DataError } from '@naru/connect-api'
import { type DataSchema, jsonWriter, type Value } from '@naru/data'
import { bytesPerBuffer, type FileFormat } from './format.ts'

// gzip and zstd both allow a file to be a concatenation of compressed blocks.
const compressions = {
  none: { extension: '', compress: (block: Buffer) => block },
  gzip: { extension: '.gz', compress: gzipSync },
  zstd: { extension: '.zst', compress: zstdCompressSync },
}

export type Compression = keyof typeof compressions

/** A null stays null, instead of becoming the default of its column. */
const jsonOptions = { replaceNullWithDefault: false }

export function jsonFormat(compression: Compression): FileFormat {
  return linesFormat('.json', compression, (schema, value) =>
    Buffer.from(`${jsonWriter(schema, jsonOptions)(value)}\n`),
  )
}

/** Writes strings and bytes unchanged. */
export function rawFormat(extension: string, separator: string, compression: Compression) {
  const suffix = Buffer.from(separator)
  return linesFormat(extension, compression, (_, value) => {
    if (typeof value === 'string') return Buffer.from(value + separator)
    if (value instanceof Uint8Array) return Buffer.concat([value, suffix])
    throw new DataError('The value must be a string or bytes', {
      hint: 'Use ByteArrayConverter or StringConverter as value.converter.',
    })
  })
}

function linesFormat(
  extension: string,
  compression: Compression,
  lineOf: (schema: DataSchema | null, value: Value) => Buffer,
): FileFormat {
  return {
    extension: extension + compressions[compression].extension,
    hasSchema: false,
    blockBytes: 512 << 10,
    async open() {
      const lines: Buffer[] = []
      return {
        append(schema, value) {
          const line = lineOf(schema, value)
          lines.push(line)
          return line.length + bytesPerBuffer
        },
        flush() {
          if (lines.length === 0) return Buffer.alloc(0)
          return compressions[compression].compress(Buffer.concat(lines.splice(0)))
        },
      }
    },
  }
}
