/** The Avro files of a table's metadata, with exact 64-bit integers. */
import { Readable } from 'node:stream'
import { containerBlock, containerHeader, readContainer } from '@naru/storage-sink/containers'
import avro from 'avsc'

export interface AvroField {
  readonly name: string
  readonly type: unknown
  readonly 'field-id': number
  readonly default?: null
}

export interface AvroRecordSchema {
  readonly type: 'record'
  readonly name: string
  readonly fields: readonly AvroField[]
}

const blockBytes = 64 << 10

const bigintType = avro.types.LongType.__with({
  fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
  toBuffer(value: bigint) {
    const bytes = Buffer.allocUnsafe(8)
    bytes.writeBigInt64LE(value)
    return bytes
  },
  fromJSON: BigInt,
  toJSON: Number,
  isValid: (value: unknown) => typeof value === 'bigint',
  compare: (a: bigint, b: bigint) => Number(a > b) - Number(a < b),
})

function compile(schema: AvroRecordSchema): avro.Type {
  const isLong = (type: unknown) => type === 'long' || Object(type).type === 'long'
  return avro.Type.forSchema(schema as unknown as avro.Schema, {
    wrapUnions: false,
    typeHook: (type) => (isLong(type) ? bigintType : undefined),
  })
}

/** Encodes and compresses records as they are added. */
export class AvroWriter<Item> {
  readonly #type: avro.Type
  readonly #sync: Buffer
  readonly #output: Buffer[]
  #block: Buffer[] = []
  #blockBytes = 0

  /** @param sync 16 random bytes. */
  constructor(schema: AvroRecordSchema, metadata: Readonly<Record<string, string>>, sync: Buffer) {
    this.#type = compile(schema)
    this.#sync = sync
    const entries = { 'avro.schema': JSON.stringify(schema), 'avro.codec': 'deflate', ...metadata }
    this.#output = [containerHeader(entries, sync)]
  }

  add(item: Item): void {
    const bytes = this.#type.toBuffer(item)
    this.#block.push(bytes)
    this.#blockBytes += bytes.length
    if (this.#blockBytes >= blockBytes) this.#endBlock()
  }

  finish(): Buffer {
    if (this.#block.length > 0) this.#endBlock()
    return Buffer.concat(this.#output)
  }

  #endBlock(): void {
    this.#output.push(containerBlock(this.#block, 'deflate', this.#sync))
    this.#block = []
    this.#blockBytes = 0
  }
}

/**
 * The writer's schema, and the records, which are decoded on demand.
 *
 * @param revive Changes the nodes of the schema, as in `JSON.parse`.
 */
export async function readAvro<Item>(bytes: Buffer, revive?: Parameters<typeof JSON.parse>[1]) {
  const { schema: text, blocks } = await readContainer(Readable.from([bytes]))
  const schema: AvroRecordSchema = JSON.parse(text, revive)
  const type = compile(schema)
  async function* items(): AsyncGenerator<Item> {
    for await (const { count, datums } of blocks) {
      for (let index = 0, position = 0; index < count; index++) {
        const { value, offset } = type.decode(datums, position)
        if (offset < 0)
          throw new RangeError(`An Avro block ends after ${index} of ${count} records`)
        position = offset
        yield value
      }
    }
  }
  return { schema, items: items() }
}

export function record(name: string, fields: readonly AvroField[]): AvroRecordSchema {
  return { type: 'record', name, fields }
}

export function required(id: number, name: string, type: unknown): AvroField {
  return { name, type, 'field-id': id }
}

export function optional(id: number, name: string, type: unknown): AvroField {
  return { name, type: ['null', type], default: null, 'field-id': id }
}

export function list(elementId: number, items: unknown) {
  return { type: 'array', items, 'element-id': elementId }
}
