import type { SchemaAndValue } from '@naru/data'
import { schemaIdHeaderName } from '@naru/serdes/internal'

/** A key or value on both sides of its converter. */
type Conversion = readonly [bytes: Buffer | null, data: SchemaAndValue]

const [keyHeader, valueHeader] = [schemaIdHeaderName(true), schemaIdHeaderName(false)]

/**
 * Whether a header with a schema id must be dropped. Deserializers prefer that header to the id at
 * the start of the key or value, so it is valid only if the converter left the bytes unchanged.
 */
export function isStaleHeader(name: string, key: Conversion, value: Conversion): boolean {
  if (name === keyHeader) return !isVerbatim(key)
  return name === valueHeader && !isVerbatim(value)
}

function isVerbatim([bytes, { value }]: Conversion): boolean {
  if (bytes === null) return value === null
  const raw = typeof value === 'string' ? Buffer.from(value) : value
  return Buffer.isBuffer(raw) && bytes.equals(raw)
}
