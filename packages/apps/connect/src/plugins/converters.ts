/** The converters of `@naru/data`, under the class names and keys of their Java counterparts. */
import {
  type ConfigKeys,
  type ConfigOf,
  type ConverterContext,
  ignoredKeys,
  OptionError,
  type PluginDefinition,
} from '@naru/connect-api'
import * as data from '@naru/data'
import { SchemaRegistryClient, type SchemaType } from '@naru/serdes'
import { choice, flag, text } from '../config/connector-keys.ts'
import type { WorkerContext } from '../config/worker-keys.ts'
import { apicurioConverter } from './apicurio.ts'
import { cloudEventsConverter } from './cloud-events.ts'
import {
  binaryDataConverter,
  exactStringConverter,
  fixedSchemaConverter,
} from './derived-converters.ts'

/** A converter plugin that may call the schema registry, through `fetch`. */
export type WorkerConverter<Keys extends ConfigKeys = ConfigKeys> = PluginDefinition<
  data.Converter,
  ConverterContext & {
    readonly fetch?: WorkerContext['fetch'] | undefined
    readonly followMigrations?: boolean | undefined
  },
  Keys
>

const define = <const Keys extends ConfigKeys>(plugin: WorkerConverter<Keys>) =>
  plugin as WorkerConverter

const noEnvelope = ignoredKeys('The format has no envelope.', 'schemas.enable')

function simple(name: string, javaPackage: string, converter: data.Converter): WorkerConverter {
  const aliases = [`org.apache.kafka.connect.${javaPackage}.${name}`]
  return { name, aliases, keys: noEnvelope, create: () => converter }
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

const undeclaredKey = {
  'undeclared.properties': choice(
    ['fail', 'ignore'],
    'Whether a JSON property that its schema lacks makes the record invalid, or is not read.',
  ),
} as const

export const registryKeys = {
  'schema.registry.url': { type: 'string', documentation: 'The URLs of the schema registry.' },
  'basic.auth.credentials.source': choice(['user_info', 'url'], 'Where the credentials are.'),
  'basic.auth.user.info': {
    type: 'password',
    default: '',
    aliases: ['schema.registry.basic.auth.user.info'],
    documentation: '`user:password`.',
  },
  'auto.register.schemas': flag(true, 'Whether to register the schemas of written records.'),
  'use.latest.version': flag(false, 'Whether to write with the latest schema of the subject.'),
  'normalize.schemas': flag(false, 'Whether the registry normalizes schemas.'),
  'rule.executors._default_.disabled': flag(
    false,
    'Whether to write and read with a schema that has rules, without running them. Otherwise that fails.',
  ),
  'scrub.invalid.names': flag(false, 'Whether to rewrite the names that the format forbids.'),
  'replace.null.with.default': flag(false, 'Whether a null stands for the default of a field.'),
  'ignore.default.for.nullables': flag(false, 'Overrides `replace.null.with.default=true`.'),
  ...undeclaredKey,
  'uint64.handling.mode': choice(
    ['long', 'precise'],
    "Whether Protobuf's `uint64` and `fixed64` are read as an `int64`, for which 2^63 or more is invalid, or as a decimal.",
  ),
  'key.subject.name.strategy': strategy,
  'value.subject.name.strategy': strategy,
  ...ignoredKeys('Records always refer to a schema.', 'schemas.enable'),
  ...ignoredKeys(
    'The caches have fixed sizes.',
    'schemas.cache.config',
    'schemas.cache.size',
    'max.schemas.per.subject',
  ),
} as const satisfies ConfigKeys

function registryConverter<const Keys extends ConfigKeys>(
  className: string,
  schemaType: SchemaType,
  keys: Keys,
  mapping: (
    config: ConfigOf<Keys>,
    use: { registersValues: boolean; registersRows: boolean },
  ) => data.MappingOptions,
): WorkerConverter {
  return {
    name: className.slice(className.lastIndexOf('.') + 1),
    aliases: [className],
    keys: { ...registryKeys, ...keys },
    create(untyped, { part, fetch, followMigrations }) {
      const isKey = part === 'key'
      const config = untyped as ConfigOf<typeof registryKeys>
      const userInfo = Buffer.from(config['basic.auth.user.info']).toString('base64')
      const registry = new SchemaRegistryClient({
        urls: config['schema.registry.url'],
        // Further retries are up to errors.retry.timeout.
        retries: 1,
        fetch,
        skipRules: config['rule.executors._default_.disabled'],
        // The worker's own credentials never replace this header.
        ...(userInfo !== '' && { headers: { authorization: `Basic ${userInfo}` } }),
      })
      const strategyName = config[`${isKey ? 'key' : 'value'}.subject.name.strategy`]
        .split('.')
        .at(-1)
      const autoRegisterSchemas = config['auto.register.schemas'] && !config['use.latest.version']
      // Another schema would move keys to other partitions, or not be the one that was registered.
      const registersValues = !isKey && autoRegisterSchemas
      const registersRows = followMigrations === true && registersValues
      return new data.RegistryConverter(registry, {
        ...mapping(untyped as ConfigOf<Keys>, { registersValues, registersRows }),
        exactTypes: true,
        rejectUndeclared: config['undeclared.properties'] === 'fail',
        uint64AsDecimal: config['uint64.handling.mode'] === 'precise',
        schemaType,
        isKey,
        followMigrations,
        autoRegisterSchemas,
        scrubInvalidNames: config['scrub.invalid.names'],
        replaceNullWithDefault:
          config['replace.null.with.default'] && !config['ignore.default.for.nullables'],
        useLatestVersion: config['use.latest.version'],
        normalize: config['normalize.schemas'],
        subjectNameStrategy: strategies[strategyName as keyof typeof strategies],
      })
    },
  }
}

const avroConverter = registryConverter(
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
)

export const converters: readonly WorkerConverter[] = [
  define({
    name: 'JsonConverter',
    aliases: ['org.apache.kafka.connect.json.JsonConverter'],
    keys: {
      'schemas.enable': flag(true, 'Whether documents are `{"schema", "payload"}` envelopes.'),
      'decimal.format': choice(['base64', 'numeric'], 'How decimals are written.'),
      'replace.null.with.default': flag(false, 'Whether a null stands for the default of a field.'),
      'schema.content': text(
        '',
        'With `schemas.enable`, the schema of documents that are read, which then have no envelope (KIP-1054).',
      ),
      ...undeclaredKey,
      ...ignoredKeys('The cache has a fixed size.', 'schemas.cache.size'),
    },
    create(config) {
      const options = {
        schemasEnable: config['schemas.enable'],
        decimalFormat: config['decimal.format'],
        replaceNullWithDefault: config['replace.null.with.default'],
        rejectUndeclared: config['undeclared.properties'] === 'fail',
      }
      const content = config['schema.content']
      if (content === '' || !options.schemasEnable) return data.jsonConverter(options)
      try {
        return fixedSchemaConverter(content, options)
      } catch (error) {
        throw new OptionError('schema.content', `is invalid: ${(error as Error).message}`)
      }
    },
  }),
  define({
    name: 'StringConverter',
    aliases: ['org.apache.kafka.connect.storage.StringConverter'],
    keys: {
      encoding: choice(['utf-8', 'utf8', 'iso-8859-1', 'utf-16le'], 'The character set.'),
      ...noEnvelope,
    },
    create: (config) => exactStringConverter(encodings[config.encoding]),
  }),
  simple('ByteArrayConverter', 'converters', data.byteArrayConverter),
  define({
    name: 'BinaryDataConverter',
    aliases: [
      'io.debezium.converters.BinaryDataConverter',
      'io.debezium.converters.ByteBufferConverter',
    ],
    keys: {
      'delegate.converter.type': {
        ...text(
          '',
          'Converts what is not bytes, such as heartbeats. Without it, they are invalid.',
        ),
        oneOf: ['', 'JsonConverter', 'org.apache.kafka.connect.json.JsonConverter'],
      },
      'delegate.converter.type.schemas.enable': flag(true, 'Whether it writes envelopes.'),
      ...noEnvelope,
    },
    create: (config) =>
      config['delegate.converter.type'] === ''
        ? data.byteArrayConverter
        : binaryDataConverter(
            data.jsonConverter({
              schemasEnable: config['delegate.converter.type.schemas.enable'],
              replaceNullWithDefault: false,
            }),
          ),
  }),
  define({
    name: 'CloudEventsConverter',
    aliases: ['io.debezium.converters.CloudEventsConverter'],
    keys: {
      'serializer.type': choice(['json', 'avro'], 'The format of the event.'),
      'data.serializer.type': choice(['json', 'avro'], 'The format of its `data`.'),
      'json.schemas.enable': flag(true, 'Whether JSON `data` has a schema envelope.'),
      'avro.schema.registry.url': text('', 'The schema registry, for Avro.'),
      'rule.executors._default_.disabled': registryKeys['rule.executors._default_.disabled'],
    },
    create(config, { part, fetch, followMigrations }) {
      const isAvro = config['serializer.type'] === 'avro'
      if (config['data.serializer.type'] === 'json') {
        if (isAvro) throw new OptionError('data.serializer.type', 'must be avro in an Avro event')
        const options = {
          schemasEnable: config['json.schemas.enable'],
          replaceNullWithDefault: false,
        }
        return cloudEventsConverter({
          event: undefined,
          data: { converter: data.jsonConverter(options) },
        })
      }
      const urls = config['avro.schema.registry.url']
      if (urls === '') throw new OptionError('avro.schema.registry.url', 'is required for Avro')
      const converter = new data.RegistryConverter(
        new SchemaRegistryClient({
          urls,
          retries: 1,
          fetch,
          skipRules: config['rule.executors._default_.disabled'],
        }),
        {
          schemaType: 'AVRO',
          isKey: part === 'key',
          followMigrations,
          replaceNullWithDefault: false,
          // One topic has the schemas of both the event and its data.
          subjectNameStrategy: isAvro ? 'topicRecord' : 'topic',
        },
      )
      const registryUrl = urls
        .replace(/,.*/, '')
        .replace(/\/\/[^/]*@/, '//')
        .replace(/\/$/, '')
      return cloudEventsConverter({
        event: isAvro ? converter : undefined,
        data: { converter, registryUrl },
      })
    },
  }),
  simple('BooleanConverter', 'converters', data.booleanConverter),
  simple('ShortConverter', 'converters', data.numberConverter('int16')),
  simple('IntegerConverter', 'converters', data.numberConverter('int32')),
  simple('LongConverter', 'converters', data.numberConverter('int64')),
  simple('FloatConverter', 'converters', data.numberConverter('float32')),
  simple('DoubleConverter', 'converters', data.numberConverter('float64')),
  simple('SimpleHeaderConverter', 'storage', data.simpleHeaderConverter),
  avroConverter,
  registryConverter(
    'io.confluent.connect.protobuf.ProtobufConverter',
    'PROTOBUF',
    {
      'enhanced.protobuf.schema.support': flag(false, 'Whether structs keep their full names.'),
      'optional.for.nullables': choice(
        ['', 'true', 'false'],
        'Whether optional fields use the `optional` keyword. Otherwise a null becomes zero. Default: in the value schemas that the converter registers.',
      ),
      'wrapper.for.nullables': flag(false, 'Whether optional fields use wrapper messages.'),
      'wrapper.for.raw.primitives': flag(true, 'Whether a wrapper message is read as a scalar.'),
    },
    (config, { registersValues, registersRows }) => {
      // Without the keyword, a column's NULL is read as 0 or as an empty string.
      const chosen = config['optional.for.nullables']
      const isOptional = registersRows || (chosen === '' ? registersValues : chosen === 'true')
      const keyword = isOptional ? 'optional' : 'zero'
      return {
        enhancedSchemaSupport: config['enhanced.protobuf.schema.support'],
        nullables: config['wrapper.for.nullables'] ? 'wrapper' : keyword,
        nullArrays: registersRows,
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
  apicurioConverter(avroConverter),
]
