/** The converters of `@naru/data`, under the class names and keys of their Java counterparts. */
import type { ConfigKeys, ConfigOf } from '@naru/connect-api'
import * as data from '@naru/data'
import { SchemaRegistryClient, type SchemaType } from '@naru/serdes'
import { choice, flag, text } from '../config/connector-keys.ts'
import type { WorkerContext } from '../config/worker-keys.ts'

export interface ConverterPlugin<Keys extends ConfigKeys = ConfigKeys> {
  readonly name: string
  readonly aliases: readonly string[]
  readonly keys: Keys
  /** @param fetch Calls the schema registry. */
  create(config: ConfigOf<Keys>, isKey: boolean, fetch?: WorkerContext['fetch']): data.Converter
}

const define = <const Keys extends ConfigKeys>(plugin: ConverterPlugin<Keys>) =>
  plugin as ConverterPlugin

function simple(name: string, javaPackage: string, converter: data.Converter): ConverterPlugin {
  const aliases = [`org.apache.kafka.connect.${javaPackage}.${name}`]
  return { name, aliases, keys: {}, create: () => converter }
}

const encodings = {
  'utf-8': 'utf8',
  utf8: 'utf8',
  'iso-8859-1': 'latin1',
  'utf-16le': 'utf16le',
} as const
const strategies = {
  TopicNameStrategy: 'topic',
  RecordNameStrategy: 'record',
  TopicRecordNameStrategy: 'topicRecord',
} as const
const strategy = {
  ...text('TopicNameStrategy', 'How subjects are named.'),
  oneOf: Object.keys(strategies).flatMap((name) => [
    name,
    `io.confluent.kafka.serializers.subject.${name}`,
  ]),
}

export const registryKeys = {
  'schema.registry.url': { type: 'string', documentation: 'The URLs of the schema registry.' },
  'basic.auth.credentials.source': choice(['user_info', 'url'], 'Where the credentials are.'),
  'basic.auth.user.info': { type: 'password', default: '', documentation: '`user:password`.' },
  'auto.register.schemas': flag(true, 'Whether to register the schemas of written records.'),
  'use.latest.version': flag(false, 'Whether to write with the latest schema of the subject.'),
  'normalize.schemas': flag(false, 'Whether the registry normalizes schemas.'),
  'scrub.invalid.names': flag(false, 'Whether to rewrite the names that the format forbids.'),
  'replace.null.with.default': flag(true, 'Whether a null stands for the default of a field.'),
  'key.subject.name.strategy': strategy,
  'value.subject.name.strategy': strategy,
  // Common in existing configs, and true of every registry converter.
  'schemas.enable': flag(true, 'Has no effect: records always refer to a schema.'),
} as const satisfies ConfigKeys

function registryConverter<const Keys extends ConfigKeys>(
  className: string,
  schemaType: SchemaType,
  keys: Keys,
  mapping: (config: ConfigOf<Keys>) => data.MappingOptions,
): ConverterPlugin {
  return {
    name: className.slice(className.lastIndexOf('.') + 1),
    aliases: [className],
    keys: { ...registryKeys, ...keys },
    create(untyped, isKey, fetch) {
      const config = untyped as ConfigOf<typeof registryKeys>
      const userInfo = Buffer.from(config['basic.auth.user.info']).toString('base64')
      const registry = new SchemaRegistryClient({
        urls: config['schema.registry.url'],
        // Further retries are up to errors.retry.timeout.
        retries: 1,
        fetch,
        // The worker's own credentials never replace this header.
        ...(userInfo !== '' && { headers: { authorization: `Basic ${userInfo}` } }),
      })
      const strategyName = config[`${isKey ? 'key' : 'value'}.subject.name.strategy`]
        .split('.')
        .at(-1)
      return new data.RegistryConverter(registry, {
        ...mapping(untyped as ConfigOf<Keys>),
        schemaType,
        isKey,
        autoRegisterSchemas: config['auto.register.schemas'] && !config['use.latest.version'],
        scrubInvalidNames: config['scrub.invalid.names'],
        replaceNullWithDefault: config['replace.null.with.default'],
        useLatestVersion: config['use.latest.version'],
        normalize: config['normalize.schemas'],
        subjectNameStrategy: strategies[strategyName as keyof typeof strategies],
      })
    },
  }
}

export const converters: readonly ConverterPlugin[] = [
  define({
    name: 'JsonConverter',
    aliases: ['org.apache.kafka.connect.json.JsonConverter'],
    keys: {
      'schemas.enable': flag(true, 'Whether documents are `{"schema", "payload"}` envelopes.'),
      'decimal.format': choice(['base64', 'numeric'], 'How decimals are written.'),
      'replace.null.with.default': flag(true, 'Whether a null stands for the default of a field.'),
    },
    create: (config) =>
      data.jsonConverter({
        schemasEnable: config['schemas.enable'],
        decimalFormat: config['decimal.format'],
        replaceNullWithDefault: config['replace.null.with.default'],
      }),
  }),
  define({
    name: 'StringConverter',
    aliases: ['org.apache.kafka.connect.storage.StringConverter'],
    keys: {
      encoding: choice(['utf-8', 'utf8', 'iso-8859-1', 'utf-16le'], 'The character set.'),
      'schemas.enable': flag(false, 'Has no effect: strings have no envelope.'),
    },
    create: (config) => data.stringConverter(encodings[config.encoding]),
  }),
  simple('ByteArrayConverter', 'converters', data.byteArrayConverter),
  simple('BooleanConverter', 'converters', data.booleanConverter),
  simple('ShortConverter', 'converters', data.numberConverter('int16')),
  simple('IntegerConverter', 'converters', data.numberConverter('int32')),
  simple('LongConverter', 'converters', data.numberConverter('int64')),
  simple('FloatConverter', 'converters', data.numberConverter('float32')),
  simple('DoubleConverter', 'converters', data.numberConverter('float64')),
  simple('SimpleHeaderConverter', 'storage', data.simpleHeaderConverter),
  registryConverter(
    'io.confluent.connect.avro.AvroConverter',
    'AVRO',
    {
      'connect.meta.data': flag(true, 'Whether to write the `connect.*` annotations.'),
      'enhanced.avro.schema.support': flag(false, 'Whether to keep enums and full union names.'),
    },
    (config) => ({
      connectMetaData: config['connect.meta.data'],
      enhancedSchemaSupport: config['enhanced.avro.schema.support'],
    }),
  ),
  registryConverter(
    'io.confluent.connect.protobuf.ProtobufConverter',
    'PROTOBUF',
    {
      'enhanced.protobuf.schema.support': flag(false, 'Whether structs keep their full names.'),
      'optional.for.nullables': flag(false, 'Whether optional fields use the `optional` keyword.'),
      'wrapper.for.nullables': flag(false, 'Whether optional fields use wrapper messages.'),
      'wrapper.for.raw.primitives': flag(true, 'Whether a wrapper message is read as a scalar.'),
    },
    (config) => {
      const keyword = config['optional.for.nullables'] ? 'optional' : 'zero'
      return {
        enhancedSchemaSupport: config['enhanced.protobuf.schema.support'],
        nullables: config['wrapper.for.nullables'] ? 'wrapper' : keyword,
        unwrapPrimitives: config['wrapper.for.raw.primitives'],
      }
    },
  ),
  registryConverter(
    'io.confluent.connect.json.JsonSchemaConverter',
    'JSON',
    { 'object.additional.properties': flag(true, 'Whether objects allow undeclared properties.') },
    (config) => ({ additionalProperties: config['object.additional.properties'] }),
  ),
]
