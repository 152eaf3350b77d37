/** Confluent's transformations. */
import { gunzipSync } from 'node:zlib'
import { ConnectError, type ConnectRecord, DataError } from '@naru/connect-api'
import { isStruct, nullData, optional, type SchemaAndValue, type Value } from '@naru/data'
import { compileTimePattern, displayText, HiddenFields, memoize } from '@naru/data/internal'
import { choice } from '../../config/connector-keys.ts'
import { exposure, visibleKey } from '../hiding.ts'
import { dataVariants, OptionError, parseOption, transformation, variants } from '../plugin.ts'
import { replaceField } from '../replace-field.ts'
import { flatten } from '../reshaping.ts'
import { timestampTopics, topicFormatKey } from '../routing.ts'
import { fieldValue, requireStruct } from '../structs.ts'
import { timeInField } from '../timestamp-converter.ts'
import { compileJsonPath } from './json-path.ts'

const confluentPackage = 'io.confluent.connect.transforms'

const filter = variants(
  `${confluentPackage}.Filter`,
  {
    'filter.condition': { type: 'string', documentation: 'A JSONPath that selects any value.' },
    'filter.type': {
      type: 'string',
      oneOf: ['include', 'exclude'],
      isCaseInsensitive: true,
      documentation: 'What to do with the records that match.',
    },
    'missing.or.null.behavior': choice(
      ['fail', 'include', 'exclude'],
      'What to do if the path before the filter leads to no value.',
    ),
    ...visibleKey,
  },
  (config, { delimiters }, part) => {
    const condition = config['filter.condition']
    const select = parseOption('filter.condition', () => compileJsonPath(condition))
    const onMissing = config['missing.or.null.behavior']
    const visible = config['naru.visible.fields']
    const tested = new HiddenFields(select.fields, { visible, delimiters, entersArrays: true })
    /** A record must not pass merely because the condition looked for its field elsewhere. */
    const pass = (record: ConnectRecord): ConnectRecord => {
      for (const path of select.fields) {
        const field = tested.exposedBy(path, record[part].value)
        if (field !== undefined) throw exposure("Filter's condition", path, field, record.topic)
      }
      return record
    }
    return (record) => {
      const { value } = record[part]
      if (value === null) return record
      // Text from the wrong converter would match nothing, and so lose every record.
      const matches = select(Array.isArray(value) ? value : requireStruct(value))
      if (matches !== undefined) {
        return matches.length > 0 === (config['filter.type'] === 'include') ? pass(record) : null
      }
      if (onMissing === 'fail') throw new DataError(`The ${part} has no field for ${condition}`)
      return onMissing === 'include' ? pass(record) : null
    }
  },
)

const extractTopicKeys = {
  field: {
    type: 'string',
    default: '',
    documentation: 'The field or header that names the topic. Default: the whole key or value.',
  },
  'field.format': choice(['plain', 'json_path'], 'Whether `field` is a name or a JSONPath.'),
  'skip.missing.or.null': {
    type: 'boolean',
    default: 'false',
    documentation: 'Whether a record without a name keeps its topic, instead of being invalid.',
  },
} as const

function routeTo(record: ConnectRecord, name: Value | undefined, skips: boolean): ConnectRecord {
  if ((name ?? '') === '') {
    if (skips) return record
    throw new DataError('The record has no name for its topic')
  }
  if (Array.isArray(name) || isStruct(name)) throw new DataError('A topic must be a scalar')
  return {
    ...record,
    topic: Buffer.isBuffer(name)
      ? String(name)
      : displayText({ schema: null, value: name as Value }),
  }
}

const extractTopic = [
  ...variants(`${confluentPackage}.ExtractTopic`, extractTopicKeys, (config, _, part) => {
    const { field } = config
    const path =
      config['field.format'] === 'json_path'
        ? parseOption('field', () => compileJsonPath(field))
        : undefined
    const nameIn = (value: Value) => {
      if (value === null || field === '') return value
      if (path === undefined) return fieldValue(requireStruct(value), field)
      const names = path(value) ?? []
      if (names.length > 1) throw new DataError(`${field} selects ${names.length} topics`)
      return names[0]
    }
    return (record) => routeTo(record, nameIn(record[part].value), config['skip.missing.or.null'])
  }),
  transformation(`${confluentPackage}.ExtractTopic$Header`, extractTopicKeys, (config) => {
    if (config.field === '' || config['field.format'] !== 'plain') {
      throw new OptionError('field', 'must be the plain name of a header')
    }
    return (record) => {
      const header = record.headers?.findLast(({ key }) => key === config.field)
      return routeTo(record, header?.value, config['skip.missing.or.null'])
    }
  }),
]

const messageTimestampRouter = transformation(
  `${confluentPackage}.MessageTimestampRouter`,
  {
    ...topicFormatKey,
    'message.timestamp.keys': {
      type: 'list',
      documentation: 'The fields of the value to try. The first one that is not null has the time.',
    },
    'message.timestamp.format': {
      type: 'string',
      default: '',
      documentation: 'The Java time pattern of a string. Default: epoch milliseconds, or ISO 8601.',
    },
    'topic.timestamp.format': {
      type: 'string',
      default: 'yyyy.MM.dd',
      documentation: 'The Java time pattern in the topic, applied in UTC.',
    },
  },
  (config) => {
    const { 'message.timestamp.keys': names, 'message.timestamp.format': format } = config
    const topicOf = timestampTopics(config, 'topic.timestamp.format')
    const pattern =
      format === ''
        ? undefined
        : parseOption('message.timestamp.format', () => compileTimePattern(format))
    return (record) => {
      const time = names
        .values()
        .map((name) => timeInField(record.value, name, pattern))
        .find((each) => each !== undefined)
      if (time === undefined) throw new DataError(`The value has none of the fields ${names}`)
      return { ...record, topic: topicOf(record.topic, time) }
    }
  },
)

const tombstoneHandler = transformation(
  `${confluentPackage}.TombstoneHandler`,
  { behavior: choice(['warn', 'ignore', 'fail'], 'Unless `fail`, a tombstone is dropped.') },
  ({ behavior }) =>
    (record) => {
      if (record.value.value !== null) return record
      if (behavior === 'fail') throw new DataError('The record is a tombstone')
      return null
    },
)

const optionalOf = memoize(optional)

const drop = dataVariants(
  `${confluentPackage}.Drop`,
  {
    'schema.behavior': choice(
      ['nullify', 'retain', 'validate', 'force_optional'],
      'What becomes of the schema. `validate` requires an optional one.',
    ),
  },
  ({ 'schema.behavior': behavior }) =>
    ({ schema }) => {
      if (schema === null || behavior === 'nullify') return nullData
      if (behavior === 'validate' && !schema.optional) {
        // A `DataError` could copy the record to the dead-letter topic.
        throw new ConnectError('Drop with schema.behavior=validate requires an optional schema')
      }
      return { schema: behavior === 'force_optional' ? optionalOf(schema) : schema, value: null }
    },
)

const maxOutputLength = 64 << 20

const gzipDecompress = dataVariants(
  `${confluentPackage}.GzipDecompress`,
  {},
  () =>
    ({ schema, value }: SchemaAndValue) => {
      if (value === null) return { schema, value }
      if (!Buffer.isBuffer(value)) throw new DataError('Expected bytes, as from ByteArrayConverter')
      return { schema, value: gunzipSync(value, { maxOutputLength }) }
    },
)

const renamed = (name: string) => name.replace(/^.*\./, `${confluentPackage}.`)

/** Unlike Kafka's, Confluent's `ReplaceField` always reads a dot as a path. */
const nestedReplaceField = replaceField.map((plugin): typeof plugin => ({
  ...plugin,
  name: renamed(plugin.name),
  create: (config, context) => plugin.create({ ...config, 'field.syntax.version': 'v2' }, context),
}))

export const confluentTransformations = [
  drop,
  extractTopic,
  filter,
  flatten.map((plugin) => ({ ...plugin, name: renamed(plugin.name) })),
  gzipDecompress,
  messageTimestampRouter,
  nestedReplaceField,
  tombstoneHandler,
].flat()
