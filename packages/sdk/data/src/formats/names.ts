import { SchemaError } from '@naru/serdes'

/** Validates a name. Avro and Protobuf have the same rule for identifiers. */
export function checkIdentifier(name: string): string {
  if (/^[A-Za-z_]\w*$/.test(name)) return name
  throw new SchemaError(
    `A name must consist of letters, digits and _, and not start with a digit, got "${name}". ` +
      'Rename it, or set scrub.invalid.names=true',
  )
}

export function splitName(fullName: string): { namespace: string; name: string } {
  const parts = fullName.split('.').map(checkIdentifier)
  return { name: parts.pop() as string, namespace: parts.join('.') }
}

export const simpleName = (fullName: string) => fullName.slice(fullName.lastIndexOf('.') + 1)

/** The names and parameters with which Confluent's converters mark types that Connect lacks. */
export const avroNames = {
  namespace: 'io.confluent.connect.avro',
  union: 'io.confluent.connect.avro.Union',
  enum: 'io.confluent.connect.avro.Enum',
  mapEntry: 'io.confluent.connect.avro.MapEntry',
  fixedSize: 'connect.fixed.size',
} as const

export const jsonSchemaNames = {
  union: 'io.confluent.connect.json.OneOf',
  enum: 'io.confluent.connect.json.Enum',
} as const

export const protobufNames = {
  union: 'io.confluent.connect.protobuf.Union',
  enum: 'io.confluent.connect.protobuf.Enum',
  tag: 'io.confluent.connect.protobuf.Tag',
  name: 'connect.name',
  default: 'connect.default',
  initialValue: 'naru.initial.value',
  nullFlag: 'naru.null.flag.of',
} as const

/** The parameters of the option `lossless`. A time has its `logicalType` in any case. */
export const losslessNames = { aliases: 'naru.aliases', logicalType: 'naru.logicalType' } as const

/** On an Avro field, replaces the parameters of its record type, which is defined only once. */
export const fieldParametersName = 'naru.parameters'
