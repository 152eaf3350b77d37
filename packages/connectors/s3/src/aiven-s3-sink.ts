/** The file names and JSON lines of Aiven's S3 sink, on the same commit protocol. */
import {
  type Clock,
  type ConfigKeys,
  type ConfigOf,
  defineSink,
  type SinkRecord,
} from '@naru/connect-api'
import { jsonWriter, parseJson, type SchemaAndValue, Temporal, type Value } from '@naru/data'
import * as storage from '@naru/storage-sink'
import { s3Keys, validateS3Config } from './s3-keys.ts'
import { startS3Task } from './s3-task.ts'

const defaultTemplate = '{{topic}}-{{partition}}-{{start_offset}}'
const variable =
  /\{\{ *(topic|(?:partition|start_offset)(?::padding=(?:true|false))?|timestamp:unit=(?:yyyy|MM|dd|HH)) *\}\}/g
const extensions = { none: '', gzip: '.gz', zstd: '.zst' }

const keys = {
  ...s3Keys,
  'format.output.type': {
    type: 'string',
    oneOf: ['jsonl'],
    documentation: 'The file format. For Avro and Parquet, use S3Sink.',
  },
  'format.output.fields': {
    type: 'list',
    default: 'value',
    oneOf: ['key', 'value', 'offset', 'timestamp'],
    documentation: 'The fields of each line.',
  },
  'format.output.envelope': {
    type: 'boolean',
    default: 'true',
    documentation: 'If false, each line is the only field itself.',
  },
  'file.compression.type': { ...storage.storageKeys['file.compression.type'], default: 'gzip' },
  'file.max.records': {
    type: 'int',
    default: '0',
    min: 0,
    documentation: 'Commits the files of a topic partition after this many records, unless 0.',
  },
  'file.name.template': {
    type: 'string',
    default: defaultTemplate,
    format: storage.pathFormat,
    documentation: 'The path of a file, with topic, partition, start_offset and timestamp.',
  },
  'file.name.timestamp.source': {
    type: 'string',
    default: 'wallclock',
    oneOf: ['wallclock', 'event'],
    isCaseInsensitive: true,
    documentation: 'The time in file names.',
  },
  'file.name.timestamp.timezone': storage.storageKeys.timezone,
  'rotate.schedule.interval.ms': {
    ...storage.storageKeys['rotate.schedule.interval.ms'],
    default: '60000',
  },
  'buffer.max.bytes': storage.storageKeys['buffer.max.bytes'],
} as const satisfies ConfigKeys

type Config = ConfigOf<typeof keys>

export const aivenS3Sink = defineSink({
  name: 'AivenS3Sink',
  aliases: ['io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector'],
  keys,
  storesOffsets: true,
  validate(config) {
    const problems = validateS3Config(config)
    const check = (key: keyof Config, isValid: boolean, expectation: string) => {
      if (!isValid)
        problems.push({ key, message: `${key} must ${expectation}, got '${config[key]}'` })
    }
    const template = config['file.name.template']
    const used = template.match(variable)?.join() ?? ''
    const isUnique = ['topic', 'partition', 'start_offset'].every((name) => used.includes(name))
    check('file.name.template', isUnique, 'contain topic, partition and start_offset')
    const rest = template.replace(variable, '')
    check('file.name.template', !/[{}]/.test(rest), 'use no other variables than timestamp')
    const fieldCount = config['format.output.fields'].length
    const fits = config['format.output.envelope'] ? fieldCount > 0 : fieldCount === 1
    check('format.output.fields', fits, 'name one field, or several with an envelope')
    const zoneKey = 'file.name.timestamp.timezone'
    check(zoneKey, storage.isTimeZone(config[zoneKey]), 'be an IANA time zone')
    return problems
  },
  start(context) {
    const { config, clock } = context
    const template = config['file.name.template']
    const compression = config['file.compression.type']
    const extension = template === defaultTemplate ? extensions[compression] : ''
    return startS3Task(context, {
      root: /^[^{]*\//.exec(template)?.[0] ?? '',
      format: { ...storage.jsonFormat(compression), extension },
      layout: templateLayout(config, clock),
      rotation: {
        maxRecords: config['file.max.records'],
        intervalMs: -1,
        scheduleMs: config['rotate.schedule.interval.ms'],
        timeZone: config['file.name.timestamp.timezone'],
      },
      compatibility: 'none',
      maxBufferedBytes: config['buffer.max.bytes'],
      onTombstone: 'ignore',
      prepare: (record) => ({ ...record, value: lineOf(record, config) }),
    })
  },
})

function templateLayout(config: Config, clock: Clock): storage.Layout {
  const timeZone = config['file.name.timestamp.timezone']
  const hourOf = storage.timeWindows('yyyy MM dd HH', 3_600_000, timeZone)
  return {
    timestampOf: (record) =>
      config['file.name.timestamp.source'] === 'event'
        ? storage.epochMsOf(record.timestamp ?? null, 'The record timestamp')
        : clock.now(),
    groupOf(_, timestamp) {
      const [yyyy, MM, dd, HH] = hourOf(timestamp).split(' ')
      const units: Record<string, string | undefined> = { yyyy, MM, dd, HH }
      const template = config['file.name.template']
      return template.replace(variable, (text, name) => units[name.split('unit=')[1]] ?? text)
    },
    pathOf(group, { originalTopic, partition, offset }) {
      const path = group.replace(variable, (_, name: string) => {
        if (name === 'topic') return originalTopic
        const [number, width] = name.startsWith('partition') ? [partition, 10] : [offset, 20]
        return String(number).padStart(name.endsWith('true') ? width : 0, '0')
      })
      return storage.joinPath(path)
    },
  }
}

function lineOf(record: SinkRecord, config: Config): SchemaAndValue {
  const { key, value, offset, timestamp } = record
  const time = timestamp === undefined ? null : Temporal.Instant.fromEpochMilliseconds(timestamp)
  const fields: Record<string, Value> = {
    key: jsonOf(key),
    value: jsonOf(value),
    offset,
    timestamp: time?.toString() ?? null,
  }
  const entries = config['format.output.fields'].map(
    (name) => [name, fields[name] ?? null] as const,
  )
  const line = config['format.output.envelope'] ? Object.fromEntries(entries) : entries[0]?.[1]
  return { schema: null, value: line ?? null }
}

function jsonOf({ schema, value }: SchemaAndValue): Value {
  return schema === null || value === null ? value : parseJson(jsonWriter(schema)(value))
}
