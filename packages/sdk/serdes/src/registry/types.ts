import type { CompatibilityLevel, CompatibilityPolicy, SchemaType } from '@naru/schemas'

/** A version of a subject that another schema imports. */
export interface SchemaReference {
  /** An Avro full name, a JSON Schema `$ref` URL, or a Protobuf import path. */
  readonly name: string
  readonly subject: string
  readonly version: number
}

/** A schema as the registry stores it: its text, and references to other subjects. */
export interface Schema {
  /** Defaults to `AVRO`. */
  readonly schemaType?: SchemaType | undefined
  readonly schema: string
  readonly references?: readonly SchemaReference[] | undefined
  /** Passed to and from the registry. The serdes do not execute rules. */
  readonly metadata?: unknown
  readonly ruleSet?: unknown
}

/** A schema that is registered under a subject, with its version there and its global id. */
export interface SubjectVersion extends Schema {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schemaType: SchemaType
}

/** The compatibility settings of the registry, or of one subject. */
export interface RegistryConfig {
  readonly compatibility?: CompatibilityLevel | undefined
  readonly compatibilityPolicy?: CompatibilityPolicy | undefined
  readonly normalize?: boolean | undefined
}

/** Whether the registry or a subject accepts schemas. `IMPORT` lets the caller choose ids. */
export type RegistryMode = 'READWRITE' | 'READONLY' | 'READONLY_OVERRIDE' | 'IMPORT'
