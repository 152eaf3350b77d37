/** Renders keys and values as text. JSON is never re-serialized, so numbers stay exact. */
import { isUtf8 } from 'node:buffer'
import type { Clock } from '@naru/base'
import { serdes } from '@naru/client'
import { schemaIdOf } from '@naru/serdes'
import type { Codec } from '@naru/serdes/internal/isolated'
import type { Payload } from '../api-types.ts'

export const payloadFormats = ['auto', 'text', 'hex', 'int32', 'int64', 'double'] as const
export type PayloadFormat = (typeof payloadFormats)[number]

const schemaFormats = { AVRO: 'Avro', JSON: 'JSON Schema', PROTOBUF: 'Protobuf' } as const
const controlCharacter = /[^\P{Cc}\t\n\r]/u
/** Binary data that starts with the magic byte could otherwise cause a lookup per record. */
const maxSchemas = 100
/** A live tail outlasts an outage of the registry. */
const lookupBackoffMs = 10_000
/** Parsing can take 50 times the memory of the text, and blocks the event loop. */
const maxParsedLength = 1 << 20

/** Decodes the records of one request. */
export class PayloadDecoder {
  readonly #loadCodec: (id: number) => Promise<Codec>
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #codecs = new Map<number, Promise<Codec>>()
  /** By schema id, the time at which a failed lookup is forgotten. */
  readonly #failures = new Map<number, number>()

  constructor(loadCodec: (id: number) => Promise<Codec>, clock: Pick<Clock, 'monotonic'>) {
    this.#loadCodec = loadCodec
    this.#clock = clock
  }

  /** Falls back to hex, with the reason, if the data does not have the format. */
  async decode(data: Buffer | null, format: PayloadFormat): Promise<Payload | null> {
    if (data === null) return null
    try {
      if (format === 'auto') return await this.#detect(data)
      if (format === 'hex') return hex(data)
      const value = format === 'text' ? data : serdes[format].deserialize(data)
      return payload(data, format, String(value))
    } catch (error) {
      return { ...hex(data), problem: (error as Error).message }
    }
  }

  async #detect(data: Buffer): Promise<Payload> {
    const schemaId = schemaIdOf(data)
    // Registries start at id 1, whereas every small int64 looks like id 0.
    if (!schemaId) return detectText(data)
    const codec = await this.#codec(schemaId)
    const json = payload(data, schemaFormats[codec.schemaType], await codec.toJson(data))
    return { ...json, isJson: true, schemaId }
  }

  #codec(id: number): Promise<Codec> {
    this.#forgetFailures()
    const known = this.#codecs.get(id)
    if (known !== undefined) return known
    if (this.#codecs.size >= maxSchemas) throw new Error(`More than ${maxSchemas} schema ids`)
    const codec = this.#loadCodec(id)
    this.#codecs.set(id, codec)
    codec.catch(() => this.#failures.set(id, this.#clock.monotonic() + lookupBackoffMs))
    return codec
  }

  #forgetFailures(): void {
    for (const [id, expiresAtMs] of this.#failures) {
      if (expiresAtMs > this.#clock.monotonic()) return
      this.#failures.delete(id)
      this.#codecs.delete(id)
    }
  }
}

export function detectText(data: Buffer): Payload {
  const text = isUtf8(data) ? data.toString() : undefined
  if (text === undefined || controlCharacter.test(text)) return hex(data)
  return isJson(text)
    ? { ...payload(data, 'JSON', text), isJson: true }
    : payload(data, 'text', text)
}

export function truncate(content: Payload | null, maxLength: number): Payload | null {
  if (content === null || content.text.length <= maxLength) return content
  // A slice would keep the whole text in memory.
  return { ...content, text: structuredClone(content.text.slice(0, maxLength)), isTruncated: true }
}

function isJson(text: string): boolean {
  if (!/^\s*[[{]/.test(text)) return false
  if (text.length > maxParsedLength) return /[\]}]/.test(text.trimEnd().slice(-1))
  try {
    return JSON.parse(text) !== undefined
  } catch {
    return false
  }
}

function hex(data: Buffer): Payload {
  return payload(data, 'hex', data.toString('hex'))
}

function payload({ length }: Buffer, format: string, text: string): Payload {
  return { format, isJson: false, text, sizeBytes: length, isTruncated: false }
}
