/**
 * The conversions that codec-compiler.ts runs in its sandbox, a separate process, when they are too
 * costly for the event loop. Each call carries its schema, so the process can restart at any time.
 */
import { systemClock } from '@naru/platform'
import type { SchemaSource } from '@naru/schemas'
import { type CompiledSchema, compileSchema } from '../compile.ts'
import { SerializationError } from '../errors.ts'
import type { DecimalStyle } from '../format.ts'
import { RecordCodec } from '../record-codec.ts'
import { LoadingCache } from '../registry/loading-cache.ts'

export const moduleUrl = import.meta.url

export type Tasks = typeof tasks

export interface RegisteredSource {
  readonly id: number
  readonly source: SchemaSource
}

interface KeyedSource extends RegisteredSource {
  /** The cache key. The schema id would not do: it is unique only within one registry context. */
  readonly key: number
}

const maxOutputLength = 64 << 20
const cacheCapacity = 8
const compiled = new LoadingCache<CompiledSchema>(systemClock, cacheCapacity)

export const tasks = {
  nameOf: async (source: SchemaSource) => (await compileSchema(source)).name,
  fromJson: async (input: KeyedSource & { text: string }) =>
    checkLength((await codecOf(input)).fromJson(input.text)),
  toJson: async (input: KeyedSource & { data: Buffer; decimals: DecimalStyle }) =>
    checkLength((await codecOf(input)).render(input.data, input.decimals)),
}

async function codecOf({ key, id, source }: KeyedSource): Promise<RecordCodec> {
  return new RecordCodec(id, await compiled.get(key, () => compileSchema(source)))
}

function checkLength<T extends string | Buffer>(output: T): T {
  if (output.length <= maxOutputLength) return output
  throw new SerializationError(`record expands to more than ${maxOutputLength} bytes`)
}
