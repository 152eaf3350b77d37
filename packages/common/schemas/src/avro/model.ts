import type { Json, JsonObject } from '../json.ts'

export const primitives = [
  'null',
  'boolean',
  'int',
  'long',
  'float',
  'double',
  'bytes',
  'string',
] as const

interface Annotated {
  /** Attributes that Avro does not reserve, including those of logical types. */
  readonly properties: JsonObject
}

export interface Named extends Annotated {
  /** The full name, for a type. So are its aliases. */
  readonly name: string
  readonly aliases: ReadonlySet<string>
  readonly doc: string | undefined
}

export interface AvroField extends Named {
  readonly type: AvroType
  readonly default: Json | undefined
  readonly order: string
}

export interface AvroRecord extends Named {
  readonly kind: 'record'
  readonly isError: boolean
  readonly fields: Map<string, AvroField>
}

export interface AvroEnum extends Named {
  readonly kind: 'enum'
  readonly symbols: ReadonlySet<string>
  readonly default: string | undefined
}

export type NamedType =
  AvroRecord | AvroEnum | (Named & { readonly kind: 'fixed'; readonly size: number })

export type AvroType =
  | NamedType
  | (Annotated & { readonly kind: (typeof primitives)[number] })
  | (Annotated & { readonly kind: 'array' | 'map'; readonly element: AvroType })
  | { readonly kind: 'union'; readonly branches: readonly AvroType[] }

export const elementKeys = { array: 'items', map: 'values' } as const

export const typeName = (type: AvroType) => ('name' in type ? type.name : type.kind)
export const simpleName = (name: string) => name.slice(name.lastIndexOf('.') + 1)
export const namespaceOf = (name: string) => name.slice(0, Math.max(0, name.lastIndexOf('.')))
