/**
 * A `__key_schema_id` or `__value_schema_id` header names the schema of the encoded key or value,
 * and overrides its prefix. Headers follow a record through a topology, so such a header is
 * written only with the bytes with which it was read.
 */
import type { RecordHeader } from '@naru/records'
import { StateStoreError } from '../errors.ts'
import { type Binary, pack, toBinary, toBuffer, unpack } from './binary.ts'

type Headers = readonly RecordHeader[]
interface Encoded {
  readonly key: Buffer | null
  readonly value: Buffer | null
}

/** By the value of a header, the bytes that it describes. */
const described = new WeakMap<Buffer, Buffer | null>()

function partOf({ key, value }: RecordHeader): keyof Encoded | undefined {
  if (value === null) return undefined
  if (key === '__key_schema_id') return 'key'
  return key === '__value_schema_id' ? 'value' : undefined
}

/** Ties the schema headers of an input to its bytes. */
export function bindSchemaHeaders(headers: Headers, input: Encoded): Headers {
  if (headers.length === 0 || !headers.some(partOf)) return headers
  return headers.map((header) => {
    const part = partOf(header)
    if (part === undefined) return header
    // Records may share the buffer of a header, so each gets its own view.
    const value = (header.value as Buffer).subarray()
    described.set(value, input[part])
    return { ...header, value }
  })
}

/**
 * Removes the bound headers that do not describe `output`, or all of them if there is none yet.
 * Keeps those that the application has created.
 */
export function withoutStaleHeaders(headers: Headers, output?: Encoded): Headers {
  if (headers.length === 0 || !headers.some(partOf)) return headers
  return headers.filter((header) => {
    const part = partOf(header)
    const bytes = part && described.get(header.value as Buffer)
    if (part === undefined || bytes === undefined) return true
    const written = output?.[part]
    return bytes && written ? bytes.equals(written) : bytes === written
  })
}

function encoded(key: Binary | null, value: Binary | null): Encoded {
  return {
    key: key === null ? null : toBuffer(key),
    value: value === null ? null : toBuffer(value),
  }
}

/** Encodes the headers of a record that an operator keeps as `key` and `value`. */
export function packHeaders(headers: Headers, key: Binary | null, value: Binary | null): Binary[] {
  if (headers.length === 0) return []
  return withoutStaleHeaders(headers, encoded(key, value)).map((header) =>
    pack([toBinary(Buffer.from(header.key)), header.value && toBinary(header.value)]),
  )
}

export function unpackHeaders(packed: Binary[], key: Binary | null, value: Binary | null): Headers {
  if (packed.length === 0) return []
  const headers = packed.map((data) => {
    const [name, bytes] = unpack<[Binary, Binary | null]>(data)
    return { key: toBuffer(name).toString(), value: bytes === null ? null : toBuffer(bytes) }
  })
  return bindSchemaHeaders(headers, encoded(key, value))
}

/** A store keeps no headers, so it could neither decode nor find such a record. */
export function checkNoSchemaHeader(topic: string, record: Encoded & { headers?: Headers }): void {
  for (const header of record.headers ?? []) {
    const part = partOf(header)
    if (part === undefined || record[part] === null) continue
    throw new StateStoreError(
      `A global table cannot read ${topic}, which has a record with the header ${header.key}. ` +
        'Copy the topic with a stream that serializes it again, and read the copy',
    )
  }
}
