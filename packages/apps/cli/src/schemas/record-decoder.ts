import { messageOf, printHint, warn } from '@naru/cli-kit'
import { type ConnectionOptions, givenAddress } from '@naru/cli-kit/client'
import { type ConsumedRecord, formatPartition } from '@naru/client'
import { type SchemaRegistryClient, SchemaRegistryError } from '@naru/serdes'
import {
  detectWriterSchema,
  ReadRulesError,
  schemaIdHeaderName,
  withPrefix,
} from '@naru/serdes/internal'
import { endpoints } from '../services/endpoints.ts'
import { connectRegistry, hasRegistry, registryFailure } from './registry-connection.ts'
import type { RegistryOptions } from './registry-options.ts'

const schemaNotFound = 40403

/**
 * Replaces schema-encoded keys and values by their JSON encoding. Other binary data can start with
 * the magic byte too, so whatever cannot be decoded is left as it is.
 */
export class RecordDecoder {
  readonly #isExplicit: boolean
  readonly #warned = new Set<'key' | 'value'>()
  #registry: SchemaRegistryClient | undefined

  constructor(options: ConnectionOptions & RegistryOptions) {
    this.#isExplicit = givenAddress(endpoints.registry, options.registry, options) !== undefined
    if (!hasRegistry(options)) this.#disable()
    else this.#registry = connectRegistry(options, this.#isExplicit ? undefined : 0)
  }

  async decode(record: ConsumedRecord): Promise<ConsumedRecord> {
    return this.#decodePart(await this.#decodePart(record, 'key'), 'value')
  }

  async #decodePart(record: ConsumedRecord, part: 'key' | 'value'): Promise<ConsumedRecord> {
    const data = record[part]
    if (data === null || this.#registry === undefined) return record
    try {
      const isKey = part === 'key'
      const schema = detectWriterSchema(data, {
        topic: record.topic,
        isKey,
        headers: record.headers,
      })
      if (schema === undefined) return record
      const codec = await ('guid' in schema
        ? this.#registry.codecOfGuid(schema.guid)
        : this.#registry.codec(schema.id, undefined, schema.subject))
      const json = Buffer.from(codec.toJson(withPrefix(data, codec.id, schema.header)))
      // Like the prefix, the header describes the encoded bytes, and must not be copied with JSON.
      const headers = record.headers.filter(({ key }) => key !== schemaIdHeaderName(isKey))
      return { ...record, [part]: json, headers }
    } catch (error) {
      const operation = `decode the ${part} of ${formatPartition(record)}@${record.offset}`
      // The raw bytes would show what the rules hide.
      if (error instanceof ReadRulesError) throw registryFailure(operation, error)
      if (error instanceof SchemaRegistryError && error.errorCode !== schemaNotFound) {
        if (this.#isExplicit) throw registryFailure(operation, error)
        this.#disable()
      } else if (!this.#warned.has(part)) {
        this.#warned.add(part)
        warn(`cannot ${operation}: ${messageOf(error)}; printing such ${part}s raw`)
      }
      return record
    }
  }

  #disable(): void {
    this.#registry = undefined
    printHint('If these records have a schema, add --registry URL to decode them')
  }
}
