import type { Clock } from '@naru/base'
import { ConnectError, type SinkRecord } from '@naru/connect-api'
import { systemRandom } from '@naru/platform'
import type { Companion } from './companions.ts'
import { avroFormat } from './formats/avro.ts'
import type { FileFormat } from './formats/format.ts'
import { jsonFormat, rawFormat } from './formats/lines.ts'
import { parquetFormat } from './formats/parquet.ts'
import { choiceOf, formats, type StorageConfig, separatorOf } from './keys.ts'
import { partitionedLayout } from './layout/partitioned-layout.ts'
import type { StorageTaskOptions } from './storage-task.ts'

/** @param naming Whether file names end with their last offset. */
export function storageOptions(
  config: StorageConfig,
  clock: Clock,
  naming: { readonly namesLastOffset: boolean },
): Omit<StorageTaskOptions, 'store'> {
  return {
    root: config['topics.dir'],
    format: formatOf(config['format.class'], config),
    companions: companionsOf(config),
    layout: partitionedLayout(config, clock, naming),
    rotation: {
      maxRecords: config['flush.size'],
      intervalMs: config['rotate.interval.ms'],
      scheduleMs: config['rotate.schedule.interval.ms'],
      timeZone: config.timezone,
    },
    compatibility: config['schema.compatibility'],
    maxBufferedBytes: config['buffer.max.bytes'],
    onTombstone: config['behavior.on.null.values'],
    prepare: (record) => requireChoice(record, config),
  }
}

/** Tracing and Naru's own sources add these headers, which are not the application's data. */
const incidentalHeader = /^(traceparent$|tracestate$|__naru\.)/

/**
 * Refuses to omit a key or a header unless the config says so. Storing them is not the default,
 * because query engines would take the additional files for data. The error is no `DataError`,
 * since `errors.tolerance` would then skip the whole record.
 */
function requireChoice(record: SinkRecord, config: StorageConfig): SinkRecord {
  const losesKey = config['store.kafka.keys'] === '' && record.key.value !== null
  const losesHeader =
    config['store.kafka.headers'] === '' &&
    record.headers?.some(({ key }) => !incidentalHeader.test(key))
  if (!losesKey && !losesHeader) return record
  const part = losesKey ? 'keys' : 'headers'
  throw new ConnectError(
    `The records of ${record.originalTopic} have ${part}, and store.kafka.${part} is not set`,
    { hint: `Set it to true to write the ${part} beside each file, or to false to omit them.` },
  )
}

function companionsOf(config: StorageConfig): Companion[] {
  const companions: Companion[] = []
  for (const name of ['keys', 'headers'] as const) {
    if (config[`store.kafka.${name}`] === 'true')
      companions.push({ name, format: formatOf(config[`${name}.format.class`], config) })
  }
  const isDetached = companions.length === 0
  // A config that omits the keys on purpose is that of an export, which needs no timestamps.
  if (!isDetached || config['store.kafka.keys'] !== 'false')
    companions.push({ name: 'offsets', format: jsonFormat('gzip'), isDetached })
  return companions
}

function formatOf(className: string, config: StorageConfig): FileFormat {
  const compression = config['file.compression.type']
  const keepsBoundaries = [config['store.kafka.keys'], config['store.kafka.headers']].includes(
    'true',
  )
  const raw = (extension: string, separator: string) =>
    rawFormat({ extension, separator, compression, keepsBoundaries })
  switch (choiceOf(formats, className)) {
    case 'json':
      return jsonFormat(compression)
    case 'avro':
      return avroFormat(config['avro.codec'], systemRandom)
    case 'parquet':
      return parquetFormat(config['parquet.codec'], {
        mapsDebeziumTime: config['parquet.debezium.time.types'],
      })
    case 'string':
      return raw('.txt', '\n')
    case 'bytes':
      return raw(config['format.bytearray.extension'], separatorOf(config))
  }
}
