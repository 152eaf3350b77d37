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
  /** If omitted, a new version inherits the metadata of the previous one. */
  readonly metadata?: SchemaMetadata | undefined
  /** Inherited like `metadata`. The serdes run no rules, and refuse to skip one. */
  readonly ruleSet?: RuleSet | undefined
  /** Set by the registry: a hash of the schema in UUID form, which is the same in any registry. */
  readonly guid?: string | undefined
}

/** The annotations of a schema. */
export interface SchemaMetadata {
  /** Tags by field path, such as `{ 'User.ssn': ['PII'] }`. */
  readonly tags?: Readonly<Record<string, readonly string[]>> | undefined
  readonly properties?: Readonly<Record<string, string>> | undefined
  /** The names of the properties that hold secrets. */
  readonly sensitive?: readonly string[] | undefined
}

/** A condition or transformation that Confluent's serializers and deserializers run. */
export interface Rule {
  readonly name: string
  /** The executor, such as `CEL`, `CEL_FIELD`, `JSONATA` or `ENCRYPT`. */
  readonly type: string
  readonly doc?: string | undefined
  /** Defaults to `TRANSFORM`. */
  readonly kind?: 'TRANSFORM' | 'CONDITION' | undefined
  /** Defaults to `WRITEREAD`. The first three are for migration rules. */
  readonly mode?: 'UPGRADE' | 'DOWNGRADE' | 'UPDOWN' | 'WRITE' | 'READ' | 'WRITEREAD' | undefined
  /** Restricts a field rule to the fields with one of these tags. */
  readonly tags?: readonly string[] | undefined
  readonly params?: Readonly<Record<string, string>> | undefined
  readonly expr?: string | undefined
  readonly onSuccess?: string | undefined
  readonly onFailure?: string | undefined
  readonly disabled?: boolean | undefined
}

/** The rules of a schema. */
export interface RuleSet {
  /** Convert a value between versions when it is read. */
  readonly migrationRules?: readonly Rule[] | undefined
  /** Check or transform a value. */
  readonly domainRules?: readonly Rule[] | undefined
  /** Transform the encoded bytes. */
  readonly encodingRules?: readonly Rule[] | undefined
  /** Where the rules run. Defaults to `ALL`. */
  readonly enableAt?: 'ALL' | 'CLIENT' | 'GATEWAY' | 'SERVER' | 'NONE' | undefined
}

/** The id of a schema in one context. */
export interface ContextId {
  /** `.` for the default context, or a name such as `.prod`. */
  readonly context: string
  readonly id: number
}

/** A schema that is registered under a subject, with its version there and its id. */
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
  /** A metadata property. Only versions with the same value of it must be compatible. */
  readonly compatibilityGroup?: string | undefined
  /** Merged into each new version, below its own metadata. */
  readonly defaultMetadata?: SchemaMetadata | undefined
  /** Merged into each new version, above its own metadata. */
  readonly overrideMetadata?: SchemaMetadata | undefined
  /** Merged into each new version, below its own rules. */
  readonly defaultRuleSet?: RuleSet | undefined
  /** Merged into each new version, above its own rules. */
  readonly overrideRuleSet?: RuleSet | undefined
  /** Whether the names in the metadata property `confluent:reserved` are enforced. */
  readonly validateFields?: boolean | undefined
  /** If false, new schemas may have invalid Avro defaults and names, as stored ones may. */
  readonly validateNewSchemas?: boolean | undefined
  /** The subject that this one stands for. */
  readonly alias?: string | undefined
}

/** Whether the registry or a subject accepts schemas. `IMPORT` lets the caller choose ids. */
export type RegistryMode = 'READWRITE' | 'READONLY' | 'READONLY_OVERRIDE' | 'IMPORT'
