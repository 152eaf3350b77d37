/** The layout of Confluent's sinks: `topics.dir/TOPIC/PARTITION_PATH/TOPIC+PARTITION+OFFSET`. */
import type { Clock } from '@naru/base'
import { DataError, type SinkRecord } from '@naru/connect-api'
import { type DataSchema, Decimal, type SchemaAndValue, Temporal, type Value } from '@naru/data'
import { countUnitOf, floorDivide, nanosOf, nanosPerUnit } from '@naru/data/internal'
import { choiceOf, partitioners, type StorageConfig } from '../keys.ts'
import { escapeSegment, joinPath, type Layout } from './layout.ts'
import { timeWindows } from './time.ts'

/** HDFS allows 255 bytes in a segment, and S3 1,024 in a path. */
const maxSegmentBytes = 255
const maxDirectoryBytes = 700
/** The years 1 to 9999. */
const timestampRange = { min: -62_135_596_800_000, max: 253_402_300_799_999 }

const dailyPattern = "'year'=YYYY/'month'=MM/'day'=dd"

export function partitionedLayout(
  config: StorageConfig,
  clock: Clock,
  { namesLastOffset }: { readonly namesLastOffset: boolean },
): Layout {
  const partitionPathOf = partitioner(config)
  const usesTime =
    config['rotate.interval.ms'] > 0 ||
    !['default', 'field'].includes(choiceOf(partitioners, config['partitioner.class']))
  const pad = (offset: bigint) =>
    `${offset}`.padStart(config['filename.offset.zero.pad.width'], '0')
  return {
    timestampOf: usesTime ? timestampExtractor(config, clock) : () => 0,
    groupOf(record, timestamp) {
      const path =
        record.value.value === null
          ? config['tombstone.encoded.partition']
          : partitionPathOf(record, timestamp)
      return `${escapeSegment(record.topic)}/${path}`
    },
    pathOf(group, { originalTopic, partition, offset }, lastOffset) {
      const offsets = namesLastOffset ? [offset, lastOffset] : [offset]
      const name = [originalTopic, partition, ...offsets.map(pad)].join(config['file.delim'])
      return joinPath(config['topics.dir'], group, name)
    },
  }
}

function partitioner(config: StorageConfig): (record: SinkRecord, timestamp: number) => string {
  const byTime = (pattern: string, durationMs: number) => {
    const windowOf = timeWindows(pattern, durationMs, config.timezone)
    return (_: SinkRecord, timestamp: number) => windowOf(timestamp)
  }
  switch (choiceOf(partitioners, config['partitioner.class'])) {
    case 'default':
      return (record) => `partition=${record.partition}`
    case 'field':
      return (record) => fieldPath(config['partition.field.name'], record)
    case 'time':
      return byTime(config['path.format'], config['partition.duration.ms'])
    case 'daily':
      return byTime(dailyPattern, 86_400_000)
    case 'hourly':
      return byTime(`${dailyPattern}/'hour'=HH`, 3_600_000)
  }
}

function fieldPath(names: readonly string[], record: SinkRecord): string {
  const segments = names.map((name) => {
    const { value } = fieldOf(record, name)
    const isScalar =
      typeof value !== 'object' || value instanceof Decimal || value instanceof Temporal.PlainDate
    if (value !== null && !isScalar)
      throw new DataError(`The partition field ${name} must be a string, number, boolean or date`)
    const text = value === null || value === '' ? '__HIVE_DEFAULT_PARTITION__' : String(value)
    const segment = `${escapeSegment(name)}=${escapeSegment(text)}`
    if (Buffer.byteLength(segment) <= maxSegmentBytes) return segment
    throw new DataError(`The partition field ${name} exceeds ${maxSegmentBytes} bytes`)
  })
  const path = segments.join('/')
  if (Buffer.byteLength(path) <= maxDirectoryBytes) return path
  throw new DataError(`The partition fields exceed ${maxDirectoryBytes} bytes in total`)
}

function timestampExtractor(config: StorageConfig, clock: Clock): (record: SinkRecord) => number {
  const field = config['timestamp.field']
  switch (config['timestamp.extractor']) {
    case 'Wallclock':
      return () => clock.now()
    case 'Record':
      return (record) => epochMsOf(record.timestamp ?? null, 'The record timestamp')
    case 'RecordField':
      return (record) => {
        // A tombstone has no fields, and its time affects only the rotation.
        if (record.value.value === null) return record.timestamp ?? clock.now()
        return epochMsOf(inEpochMs(fieldOf(record, field)), `The field ${field}`)
      }
  }
}

/** Converts the integers whose schema names a unit. A time of day is no timestamp. */
function inEpochMs({ schema, value }: SchemaAndValue): Value {
  const time = schema === null ? undefined : countUnitOf(schema)
  if (time === undefined || value === null) return value
  return time.isTimeOfDay ? null : floorDivide(nanosOf(time, value), nanosPerUnit.millis)
}

/** @throws DataError unless `value` is a timestamp, epoch milliseconds or ISO 8601 text. */
export function epochMsOf(value: Value, subject: string): number {
  let epochMs = Number.NaN
  if (typeof value === 'number' || typeof value === 'bigint') epochMs = Math.floor(Number(value))
  else if (value instanceof Temporal.Instant) epochMs = value.epochMilliseconds
  else if (value instanceof Temporal.PlainDate) epochMs = parseTimestamp(value.toString())
  else if (typeof value === 'string') epochMs = parseTimestamp(value)
  if (epochMs >= timestampRange.min && epochMs <= timestampRange.max) return epochMs
  throw new DataError(`${subject} must be a timestamp, epoch milliseconds or ISO 8601 text`)
}

/** Text without an offset is in UTC. */
function parseTimestamp(text: string): number {
  const match = /^(\d{4}-\d\d-\d\d)(T[\d:.]+)?(Z|[+-]\d\d:?\d\d)?$/.exec(text)
  if (match === null) return Number.NaN
  const [, date, time = 'T00:00', offset = 'Z'] = match
  try {
    return Temporal.Instant.from(date + time + offset).epochMilliseconds
  } catch {
    return Number.NaN
  }
}

/** Follows a dotted path into the record's value. */
function fieldOf(record: SinkRecord, path: string): SchemaAndValue {
  let { schema, value } = record.value
  for (const name of path.split('.')) {
    if (value === null) break
    if (typeof value !== 'object' || !Object.hasOwn(value, name))
      throw new DataError(`The record has no field ${path}`)
    value = (value as Record<string, Value>)[name] as Value
    schema = memberSchemaOf(schema, name)
  }
  return { schema, value }
}

function memberSchemaOf(schema: DataSchema | null, name: string): DataSchema | null {
  if (schema?.type === 'map') return schema.values
  if (schema?.type !== 'struct') return null
  return schema.fields.find((field) => field.name === name)?.schema ?? null
}
