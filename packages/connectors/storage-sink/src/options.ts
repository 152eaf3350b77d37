import type { Clock } from '@naru/base'
import { systemRandom } from '@naru/platform'
import { avroFormat } from './formats/avro.ts'
import type { FileFormat } from './formats/format.ts'
import { jsonFormat, rawFormat } from './formats/lines.ts'
import { parquetFormat } from './formats/parquet.ts'
import { choiceOf, formats, type StorageConfig } from './keys.ts'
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
    format: formatOf(config),
    layout: partitionedLayout(config, clock, naming),
    rotation: {
      maxRecords: config['flush.size'],
      intervalMs: config['rotate.interval.ms'],
      scheduleMs: config['rotate.schedule.interval.ms'],
      timeZone: config.timezone,
    },
    compatibility: config['schema.compatibility'],
    maxBufferedBytes: config['buffer.max.bytes'],
    ignoresTombstones: config['behavior.on.null.values'] === 'ignore',
  }
}

function formatOf(config: StorageConfig): FileFormat {
  const compression = config['file.compression.type']
  switch (choiceOf(formats, config['format.class'])) {
    case 'json':
      return jsonFormat(compression)
    case 'avro':
      return avroFormat(config['avro.codec'], systemRandom)
    case 'parquet':
      return parquetFormat(config['parquet.codec'])
    case 'string':
      return rawFormat('.txt', '\n', compression)
    case 'bytes': {
      const separator = config['format.bytearray.separator']
        .replaceAll('\\n', '\n')
        .replaceAll('\\r', '\r')
        .replaceAll('\\t', '\t')
      return rawFormat(config['format.bytearray.extension'], separator, compression)
    }
  }
}
