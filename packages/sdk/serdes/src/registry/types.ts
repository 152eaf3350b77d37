import type { CompatibilityLevel, CompatibilityPolicy, SchemaType } from '@naru/schemas'

export interface SchemaReference {
  /** An Avro full name, a JSON Schema `$ref` URL, or a Protobuf import path. */
  readonly name: string
  readonly subject: string
  readonly version: number
}

export interface Schema {
  /** Defaults to `AVRO`. */
  readonly schemaType?: SchemaType | undefined
  readonly schema: string
  readonly references?: readonly SchemaReference[] | undefined
  /** Passed to and from the registry. The serdes do not execute rules. */
  readonly metadata?: unknown
  readonly ruleSet?: unknown
}

export interface SubjectVersion extends Schema {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schemaType: SchemaType
}

export interface RegistryConfig {
  readonly compatibility?: CompatibilityLevel | undefined
  readonly compatibilityPolicy?: CompatibilityPolicy | undefined
  readonly normalize?: boolean | undefined
}

export type RegistryMode = 'READWRITE' | 'READONLY' | 'READONLY_OVERRIDE' | 'IMPORT'
