import { mismatch } from '../errors.ts'
import type { PayloadCodec } from '../format.ts'
import type { Traversal } from '../traversal.ts'
import { parseJson, stringifyJson } from '../values/json.ts'
import { isStruct } from '../values/primitives.ts'
import { type Shape, shapeOf } from './shape.ts'
import { Validator } from './validator.ts'

const utf8 = new TextDecoder('utf-8', { fatal: true })

/** Validates on write. Like Confluent's deserializer, it trusts what the writer has validated. */
export class JsonSchemaCodec implements PayloadCodec {
  readonly #validator: Validator
  readonly #shape: Shape | undefined

  constructor(text: string, references: ReadonlyMap<string, string>, timeoutMs: number) {
    const schema = JSON.parse(text)
    const documents = new Map([...references].map(([name, source]) => [name, JSON.parse(source)]))
    this.#validator = new Validator(schema, documents, timeoutMs)
    this.#shape = shapeOf(schema, documents)
  }

  encode(value: unknown, traversal: Traversal): Buffer {
    const text = stringifyJson(convert('encode', this.#shape, value, traversal))
    this.#validator.validate(text)
    return Buffer.from(text)
  }

  decode(payload: Buffer, traversal: Traversal): unknown {
    return convert('decode', this.#shape, parseJson(utf8.decode(payload)), traversal)
  }

  decodeFrom(_writer: this, payload: Buffer, traversal: Traversal): unknown {
    this.#validator.validate(utf8.decode(payload))
    return this.decode(payload, traversal)
  }

  fromJson(text: string, traversal: Traversal): Buffer {
    return this.encode(parseJson(text), traversal)
  }

  toJson(payload: Buffer, traversal: Traversal): string {
    return stringifyJson(convert('decode', undefined, parseJson(utf8.decode(payload)), traversal))
  }
}

function convert(
  direction: 'encode' | 'decode',
  shape: Shape | undefined,
  value: unknown,
  traversal: Traversal,
): unknown {
  if (value === null || value === undefined) return value
  // JSON.stringify would silently write a non-finite number as null, and a Map or Set as {}.
  if (
    (typeof value === 'number' && !Number.isFinite(value)) ||
    value instanceof Map ||
    value instanceof Set
  ) {
    throw mismatch('a JSON value', value)
  }
  if (shape?.logicalType !== undefined) return shape.logicalType[direction](value)
  if (Array.isArray(value)) {
    return traversal.items(value, (item) => convert(direction, shape?.items, item, traversal))
  }
  if (!isStruct(value)) return value
  return traversal.properties(value, (item, key) => {
    const child = shape?.properties?.has(key)
      ? shape.properties.get(key)
      : shape?.additionalProperties
    return convert(direction, child, item, traversal)
  })
}
