import type { AvroType } from '@naru/schemas/avro'
import type { PayloadCodec } from '../format.ts'
import type { Traversal } from '../traversal.ts'
import { parseJson, stringifyJson } from '../values/json.ts'
import { DatumReader } from './datum-reader.ts'
import { toDatum } from './to-datum.ts'
import { WireType } from './wire.ts'

export class AvroCodec implements PayloadCodec {
  readonly #type: AvroType
  readonly #wire: WireType

  constructor(type: AvroType) {
    this.#type = type
    this.#wire = new WireType(type)
  }

  encode(value: unknown, traversal: Traversal): Buffer {
    return this.#wire.write(toDatum(this.#type, value, 'value', traversal))
  }

  decode(payload: Buffer, traversal: Traversal): unknown {
    return this.decodeFrom(this, payload, traversal)
  }

  decodeFrom(writer: this, payload: Buffer, traversal: Traversal): unknown {
    const datum = writer.#wire.read(payload, traversal)
    return new DatumReader('value', traversal).read(writer.#type, this.#type, datum)
  }

  fromJson(text: string, traversal: Traversal): Buffer {
    return this.#wire.write(toDatum(this.#type, parseJson(text), 'json', traversal))
  }

  toJson(payload: Buffer, traversal: Traversal): string {
    const datum = this.#wire.read(payload, traversal)
    return stringifyJson(new DatumReader('json', traversal).read(this.#type, this.#type, datum))
  }
}
