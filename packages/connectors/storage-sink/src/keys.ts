/** The keys that Confluent's S3 and HDFS sinks share. */
import type { ConfigKeys, ConfigOf, ConfigProblem } from '@naru/connect-api'
import { isTimePattern, isTimeZone } from './layout/time.ts'

/** Short names, each with the Java classes that mean the same. */
type Choices<Name extends string> = Readonly<Record<Name, readonly string[]>>

const storage = 'io.confluent.connect.storage'
const partitionerClasses = (name: string) =>
  [storage, 'io.confluent.connect.hdfs'].map((root) => `${root}.partitioner.${name}Partitioner`)
const formatClasses = (name: string) =>
  ['s3.format', 'hdfs', 'hdfs3'].map(
    (root) => `io.confluent.connect.${root}.${name.toLowerCase()}.${name}Format`,
  )

export const partitioners = {
  default: partitionerClasses('Default'),
  field: partitionerClasses('Field'),
  time: partitionerClasses('TimeBased'),
  daily: partitionerClasses('Daily'),
  hourly: partitionerClasses('Hourly'),
}

export const formats = {
  json: formatClasses('Json'),
  avro: formatClasses('Avro'),
  parquet: formatClasses('Parquet'),
  bytes: ['io.confluent.connect.s3.format.bytearray.ByteArrayFormat'],
  string: formatClasses('String'),
}

function namesOf(choices: Choices<string>): string[] {
  return [...Object.keys(choices), ...Object.values(choices).flat()]
}

/** The short name of a validated value. */
export function choiceOf<Name extends string>(choices: Choices<Name>, value: string): Name {
  const names = Object.keys(choices) as Name[]
  return names.find((name) => choices[name].includes(value)) ?? (value as Name)
}

/** A path that cannot leave its parent. */
export const pathFormat = {
  pattern: /^(?!(.*\/)?\.\.?(\/|$))\P{Cc}*$/u,
  description: 'a path without . or .. segments',
}

export const storageKeys = {
  'topics.dir': {
    type: 'string',
    default: 'topics',
    format: pathFormat,
    documentation: 'The directory that contains a directory for each topic.',
  },
  'format.class': {
    type: 'string',
    default: 'avro',
    oneOf: namesOf(formats),
    documentation: 'The file format.',
  },
  'avro.codec': {
    type: 'string',
    default: 'null',
    oneOf: ['null', 'deflate', 'snappy', 'zstandard'],
    documentation: 'The compression inside Avro files.',
  },
  'parquet.codec': {
    type: 'string',
    default: 'snappy',
    oneOf: ['none', 'snappy', 'gzip', 'brotli', 'zstd'],
    isCaseInsensitive: true,
    documentation: 'The compression inside Parquet files.',
  },
  'parquet.debezium.time.types': {
    type: 'boolean',
    default: 'true',
    documentation:
      "Whether Debezium's dates and timestamps become Parquet's, instead of integers and text.",
  },
  'file.compression.type': {
    type: 'string',
    default: 'none',
    oneOf: ['none', 'gzip', 'zstd'],
    aliases: ['s3.compression.type'],
    documentation: 'The compression of JSON, string and bytes files.',
  },
  'format.bytearray.extension': {
    type: 'string',
    default: '.bin',
    format: { pattern: /^[\w.-]*$/, description: 'a file name extension' },
    documentation: 'The extension of bytes files.',
  },
  'format.bytearray.separator': {
    type: 'string',
    default: '\\n',
    documentation: 'Follows each record in bytes files. `\\n`, `\\r` and `\\t` are unescaped.',
  },
  'flush.size': {
    type: 'int',
    min: 1,
    documentation: 'Commits the files of a topic partition after this many records.',
  },
  'rotate.interval.ms': {
    type: 'long',
    default: '-1',
    min: -1,
    documentation: 'Commits before a record whose timestamp is this far after the first one.',
  },
  'rotate.schedule.interval.ms': {
    type: 'long',
    default: '-1',
    min: -1,
    documentation: 'Commits at these wall-clock intervals after midnight, also while idle.',
  },
  'buffer.max.bytes': {
    type: 'long',
    default: String(128 << 20),
    min: 1 << 20,
    documentation: 'The memory for open files in each task. Beyond it, files are committed early.',
  },
  'partitioner.class': {
    type: 'string',
    default: 'default',
    oneOf: namesOf(partitioners),
    documentation: 'How records are divided into directories.',
  },
  'partition.field.name': {
    type: 'list',
    default: '',
    documentation: 'The fields of the field partitioner. Dots select nested fields.',
  },
  'partition.duration.ms': {
    type: 'long',
    default: '-1',
    documentation: 'The time span of a directory of the time partitioner.',
  },
  'path.format': {
    type: 'string',
    default: '',
    documentation: "The directory of the time partitioner, such as `'day'=YYYY-MM-dd/'hour'=HH`.",
  },
  timezone: {
    type: 'string',
    default: 'UTC',
    documentation: 'The IANA time zone of directories and of the rotation schedule.',
  },
  locale: {
    type: 'string',
    default: '',
    documentation: 'Has no effect, because `path.format` has only numeric fields.',
  },
  'timestamp.extractor': {
    type: 'string',
    default: 'Wallclock',
    oneOf: ['Wallclock', 'Record', 'RecordField'],
    documentation: 'The time of a record, for time partitioners and `rotate.interval.ms`.',
  },
  'timestamp.field': {
    type: 'string',
    default: 'timestamp',
    documentation: 'The field of the RecordField extractor.',
  },
  'file.delim': {
    type: 'string',
    default: '+',
    format: { pattern: /^[+_#@=~,-]$/, description: 'one of + _ # @ = ~ , -' },
    documentation: 'Separates the topic, partition and offset in file names.',
  },
  'filename.offset.zero.pad.width': {
    type: 'int',
    default: '10',
    min: 0,
    max: 20,
    documentation: 'The minimum number of digits of offsets in file names.',
  },
  'schema.compatibility': {
    type: 'string',
    default: 'none',
    oneOf: ['none', 'backward', 'forward', 'full'],
    isCaseInsensitive: true,
    documentation: 'Projects records onto the newest schema version, or for forward the oldest.',
  },
  'behavior.on.null.values': {
    type: 'string',
    default: 'fail',
    oneOf: ['fail', 'ignore', 'write'],
    isCaseInsensitive: true,
    documentation: 'Whether a tombstone is an invalid record, is skipped, or has its key written.',
  },
  'tombstone.encoded.partition': {
    type: 'string',
    default: 'tombstone',
    format: pathFormat,
    documentation: "The directory of written tombstones, inside the topic's.",
  },
  'store.kafka.keys': {
    type: 'string',
    default: '',
    oneOf: ['', 'true', 'false'],
    isCaseInsensitive: true,
    documentation:
      'Whether to write the keys, offsets and timestamps beside each file. Required if records have keys. While it is unset, offsets and timestamps are kept in `_commits/_offsets`.',
  },
  'keys.format.class': {
    type: 'string',
    default: 'avro',
    oneOf: namesOf({ avro: formats.avro, json: formats.json, parquet: formats.parquet }),
    documentation: 'The format of key files.',
  },
  'store.kafka.headers': {
    type: 'string',
    default: '',
    oneOf: ['', 'true', 'false'],
    isCaseInsensitive: true,
    documentation:
      'Whether to write the headers, offsets and timestamps beside each file. Required if records have headers.',
  },
  'headers.format.class': {
    type: 'string',
    default: 'avro',
    oneOf: namesOf({ avro: formats.avro, json: formats.json }),
    documentation: 'The format of header files.',
  },
} as const satisfies ConfigKeys

export type StorageConfig = ConfigOf<typeof storageKeys>

export function separatorOf(config: Pick<StorageConfig, 'format.bytearray.separator'>): string {
  return config['format.bytearray.separator']
    .replaceAll('\\n', '\n')
    .replaceAll('\\r', '\r')
    .replaceAll('\\t', '\t')
}

export function validateStorageConfig(config: StorageConfig): ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const check = (key: keyof StorageConfig, isValid: boolean, expectation: string) => {
    if (!isValid)
      problems.push({ key, message: `${key} must ${expectation}, got '${config[key]}'` })
  }
  check('timezone', isTimeZone(config.timezone), 'be an IANA time zone')
  const format = choiceOf(formats, config['format.class'])
  if (format === 'avro' || format === 'parquet') {
    const key = 'file.compression.type'
    check(key, config[key] === 'none', `be none for ${format} (use ${format}.codec)`)
  }
  if (config['behavior.on.null.values'] === 'write')
    check('store.kafka.keys', config['store.kafka.keys'] === 'true', 'be true to write tombstones')
  const partitioner = choiceOf(partitioners, config['partitioner.class'])
  if (partitioner === 'field')
    check('partition.field.name', config['partition.field.name'].length > 0, 'name a field')
  if (partitioner === 'time') {
    const pattern = config['path.format']
    const isPath = pattern !== '' && pathFormat.pattern.test(pattern.replaceAll("'", ''))
    check('partition.duration.ms', config['partition.duration.ms'] > 0, 'be >= 1')
    check('path.format', isPath, `be ${pathFormat.description}`)
    check('path.format', isTimePattern(pattern), 'have only the numeric fields y, M, d, H, m and s')
  }
  return problems
}
