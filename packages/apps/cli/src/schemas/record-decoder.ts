import { escapeText, messageOf, printHint, warn } from '@naru/cli-kit'
import type { ConnectionOptions } from '@naru/cli-kit/client'
import { type ConsumedRecord, formatPartition } from '@naru/client'
import { type SchemaRegistryClient, SchemaRegistryError, schemaIdOf } from '@naru/serdes'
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
    this.#isExplicit = Boolean(options.registry)
    if (!hasRegistry(options)) this.#disable()
    else this.#registry = connectRegistry(options, this.#isExplicit ? undefined : 0)
  }

  async decode(record: ConsumedRecord): Promise<ConsumedRecord> {
    const key = await this.#decodePart(record, 'key')
    return { ...record, key, value: await this.#decodePart(record, 'value') }
  }

  async #decodePart(record: ConsumedRecord, part: 'key' | 'value'): Promise<Buffer | null> {
    const data = record[part]
    const id = data && schemaIdOf(data)
    // Registries start at id 1, whereas every small int64 looks like id 0.
    if (data === null || !id || this.#registry === undefined) return data
    try {
      return Buffer.from((await this.#registry.codec(id)).toJson(data))
    } catch (error) {
      const operation = `decode the ${part} of ${formatPartition(record)}@${record.offset}`
      if (error instanceof SchemaRegistryError && error.errorCode !== schemaNotFound) {
        if (this.#isExplicit) throw registryFailure(operation, error)
        this.#disable()
      } else if (!this.#warned.has(part)) {
        this.#warned.add(part)
        warn(`cannot ${operation}: ${escapeText(messageOf(error))}; printing such ${part}s raw`)
      }
      return data
    }
  }

  #disable(): void {
    this.#registry = undefined
    printHint('If these records have a schema, add --registry URL to decode them')
  }
}
