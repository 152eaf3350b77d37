/** Reads the records of a subject, whichever version of its schema wrote them. */
import { type DataSchema, SchemaError } from '@naru/data'
import type { SchemaRegistryClient } from '@naru/serdes'
import { isUnwrapped, type Payload, payloadType, readType } from './capabilities.ts'
import { type Reader, readerOf } from './reader.ts'
import { type Convert, Resolver } from './resolution.ts'
import { codecOf, findSchema, isNotFound, type RegisteredSchema } from './schemas.ts'

/** Undefined for a schema that the columns cannot have come from. */
export async function dataSchemaOf(
  registry: SchemaRegistryClient,
  schema: RegisteredSchema | undefined,
  { format }: Pick<Payload, 'format'>,
): Promise<DataSchema | undefined> {
  try {
    return schema && (await codecOf(registry, schema, format)).schema
  } catch (error) {
    if (error instanceof SchemaError) return undefined
    throw error
  }
}

export class SubjectReader {
  readonly #payload: Payload
  readonly #subject: string
  readonly #registry: SchemaRegistryClient
  readonly #read: Reader
  readonly #readers = new WeakMap<DataSchema, Reader | Promise<Reader>>()
  readonly #byId = new Map<number, DataSchema | undefined>()
  readonly #byVersion = new Map<number, DataSchema | undefined>()

  constructor(payload: Payload, subject: string, registry: SchemaRegistryClient) {
    this.#payload = payload
    this.#subject = subject
    this.#registry = registry
    this.#read = readerOf(readType(payload))
  }

  /** A promise only until the schemas are loaded. A failure is not remembered. */
  readerFor(writer: DataSchema): Reader | Promise<Reader> {
    let reader = this.#readers.get(writer)
    if (reader !== undefined) return reader
    reader = this.#load(writer)
    this.#readers.set(writer, reader)
    reader.then(
      (loaded) => this.#readers.set(writer, loaded),
      () => this.#readers.delete(writer),
    )
    return reader
  }

  async #load(writer: DataSchema): Promise<Reader> {
    for (const { schemaId: id } of this.#payload.columns) {
      if (id === undefined || this.#byId.has(id)) continue
      const schema = await findSchema(this.#registry, this.#subject, id)
      this.#byId.set(id, await dataSchemaOf(this.#registry, schema, this.#payload))
    }
    const resolver = new Resolver()
    const direct = this.#resolve(resolver, writer, [])
    const convert = resolver.needsVersions
      ? this.#resolve(resolver, writer, await this.#versions())
      : direct
    const read = this.#read
    return convert ? (value) => read(value === null ? null : convert(value as never)) : read
  }

  #resolve(resolver: Resolver, writer: DataSchema, versions: DataSchema[]): Convert | undefined {
    const { columns, skipped } = this.#payload
    const declaredOf = ({ schemaId = -1 }: Payload['columns'][number]) => this.#byId.get(schemaId)
    const used = columns.filter(({ name }) => !skipped?.has(name))
    if (!isUnwrapped(this.#payload) && writer.type === 'struct')
      return resolver.struct(used, writer, declaredOf, versions)
    const first = columns[0] as Payload['columns'][number]
    const lineage = { writer, declared: declaredOf(first), versions }
    return resolver.value(payloadType(this.#payload), lineage, first.name)
  }

  async #versions(): Promise<DataSchema[]> {
    const registry = this.#registry
    const numbers = (await registry.listVersions(this.#subject).catch(ifMissing)) ?? []
    for (const number of numbers.filter((each) => !this.#byVersion.has(each))) {
      const schema = await registry.getVersion(this.#subject, number).catch(ifMissing)
      this.#byVersion.set(number, await dataSchemaOf(registry, schema, this.#payload))
    }
    return numbers.flatMap((number) => this.#byVersion.get(number) ?? [])
  }
}

function ifMissing(error: unknown): undefined {
  if (!isNotFound(error)) throw error
}
