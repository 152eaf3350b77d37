/** Avro object container files. */
import { crc32, deflateRawSync, zstdCompressSync } from 'node:zlib'
import { ByteWriter, type Random } from '@naru/base'
import { DataError, RetriableError } from '@naru/connect-api'
import { compileDataCodec, type DataCodec, type DataSchema, toFormatSchema } from '@naru/data'
import { compressSync as snappyCompress } from 'snappy'
import { bytesPerBuffer, type FileEncoder, type FileFormat } from './format.ts'

const codecs = {
  null: (block: Buffer) => block,
  deflate: deflateRawSync,
  zstandard: zstdCompressSync,
  snappy(block: Buffer) {
    const checksum = Buffer.alloc(4)
    checksum.writeUInt32BE(crc32(block))
    return Buffer.concat([snappyCompress(block), checksum])
  },
}

export type AvroCodec = keyof typeof codecs

const magic = Buffer.from('Obj\x01')

const compiled = new WeakMap<DataSchema, { readonly text: string; readonly datums: DataCodec }>()

async function compile(schema: DataSchema) {
  let result = compiled.get(schema)
  if (result === undefined) {
    const source = toFormatSchema('AVRO', schema)
    // Compilation can time out on a busy worker, which is no reason to skip a record.
    const datums = await compileDataCodec(source).catch((cause: Error) => {
      throw new RetriableError(cause.message, { cause })
    })
    result = { text: source.schema, datums }
    compiled.set(schema, result)
  }
  return result
}

export function avroFormat(codec: AvroCodec, random: Random): FileFormat {
  return {
    extension: '.avro',
    hasSchema: true,
    blockBytes: 512 << 10,
    async open(schema) {
      if (schema !== null) return openEncoder(schema, codec, random.bytes(16))
      throw new DataError('Avro needs a schema', { hint: 'Use a value.converter with schemas.' })
    },
  }
}

async function openEncoder(
  schema: DataSchema,
  codec: AvroCodec,
  sync: Buffer,
): Promise<FileEncoder> {
  const { text, datums } = await compile(schema)
  const metadata = ['avro.schema', text, 'avro.codec', codec].map((item) => Buffer.from(item))
  const output = [magic, long(2), ...metadata.flatMap(sized), long(0), sync]
  const records: Buffer[] = []
  return {
    append(_, value) {
      const record = datums.encode(value)
      records.push(record)
      return record.length + bytesPerBuffer
    },
    flush() {
      const count = records.length
      if (count > 0)
        output.push(long(count), ...sized(codecs[codec](Buffer.concat(records.splice(0)))), sync)
      return Buffer.concat(output.splice(0))
    },
  }
}

function long(value: number): Buffer {
  const writer = new ByteWriter(8)
  writer.varint(value)
  return writer.finish()
}

function sized(bytes: Buffer): Buffer[] {
  return [long(bytes.length), bytes]
}
