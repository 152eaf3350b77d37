import { assert } from '@naru/base'
import { zeroTopicId } from '@naru/model'
import type { Api } from './api.ts'
import type { Codec, Shape } from './schema.ts'

/** The part of a response that echoes its request: the names of topics, partitions and groups. */
export type Skeleton<T> = T extends string | Buffer
  ? T
  : T extends readonly (infer Element)[]
    ? readonly Skeleton<Element>[]
    : { readonly [K in keyof T]?: Skeleton<T[K]> }

type Fields = Readonly<Record<string, unknown>>

const placeholders: Record<Exclude<Shape['kind'], 'struct'>, unknown> = {
  int8: -1,
  int16: -1,
  int32: -1,
  int64: -1n,
  uint16: 0,
  uint32: 0,
  float64: 0,
  boolean: false,
  uuid: zeroTopicId,
  string: '',
  bytes: Buffer.alloc(0),
  array: [],
}

/** Completes a skeleton to a response of `version` that reports the error at every level. */
export function errorResponse<Q, R>(
  api: Api<Q, R>,
  version: number,
  skeleton: Skeleton<R>,
  error: { readonly errorCode: number; readonly errorMessage: string },
): R {
  const codec = api.definition.response.resolve({ version, isFlexible: api.isFlexible(version) })
  // AddPartitionsToTxn has its own name for the field.
  const fields = { ...error, partitionErrorCode: error.errorCode }
  return fill(codec as Codec<unknown>, skeleton, fields) as R
}

function fill({ shape }: Codec<unknown>, value: unknown, error: Fields): unknown {
  assert(shape !== undefined, 'Response codec has no shape')
  if (shape.kind === 'array' && Array.isArray(value)) {
    return value.map((element) => fill(shape.element, element, error))
  }
  // A null that the skeleton echoes is meaningful, such as the name of a default quota entity.
  if (value === null && shape.isNullable) return null
  // Empty rather than null, which some clients fail to parse even where the schema allows it.
  if (shape.kind !== 'struct') return value ?? placeholders[shape.kind]
  if (shape.isNullable) return null
  const overrides: Fields = { ...error, ...(value as Fields | undefined) }
  return Object.fromEntries(
    shape.fields.map((field) => [
      field.name,
      'tag' in field ? field.absent : fill(field.codec, overrides[field.name], error),
    ]),
  )
}
