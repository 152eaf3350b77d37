import type { ConfigOf, ConfigProblem } from '@naru/connect-api'
import { connectionKeys, validateUri } from '../client.ts'

const idStrategies = [
  'BsonOidStrategy',
  'KafkaMetaDataStrategy',
  'FullKeyStrategy',
  'ProvidedInKeyStrategy',
  'ProvidedInValueStrategy',
] as const
const writeModels = [
  'DefaultWriteModelStrategy',
  'ReplaceOneDefaultStrategy',
  'UpdateOneDefaultStrategy',
  'InsertOneDefaultStrategy',
] as const

/** A choice of Java classes, with or without their package. The first is the default. */
const classes = (
  names: readonly [string, ...string[]],
  javaPackage: string,
  documentation: string,
) =>
  ({
    type: 'string',
    default: names[0],
    oneOf: names.flatMap((name) => [name, `com.mongodb.kafka.connect.sink.${javaPackage}.${name}`]),
    documentation,
  }) as const

export const keys = {
  ...connectionKeys,
  database: { type: 'string', documentation: 'The database to write to.' },
  collection: {
    type: 'string',
    default: '',
    documentation: "The collection; by default the record's topic.",
  },
  'document.id.strategy': classes(
    idStrategies,
    'processor.id.strategy',
    'Where `_id` comes from. `KafkaMetaDataStrategy` writes `topic#partition#offset`.',
  ),
  'document.id.strategy.overwrite.existing': {
    type: 'boolean',
    default: 'false',
    documentation: 'Whether the strategy replaces an `_id` that the value has.',
  },
  'writemodel.strategy': classes(
    writeModels,
    'writemodel.strategy',
    'How a document is written. The default replaces it, and `UpdateOneDefaultStrategy` keeps its other fields. With `InsertOneDefaultStrategy`, an existing `_id` is an error, also on redelivery.',
  ),
  'delete.on.null.values': {
    type: 'boolean',
    default: 'false',
    documentation:
      'Whether a tombstone deletes the document. Otherwise it is skipped. Needs one of the key strategies.',
  },
  'max.batch.size': {
    type: 'int',
    default: '0',
    min: 0,
    documentation: 'Maximum writes per request; 0 is unlimited.',
  },
} as const

export type SinkConfig = ConfigOf<typeof keys>

const simpleName = (name: string) => name.slice(name.lastIndexOf('.') + 1)

export const idStrategyOf = (config: SinkConfig) =>
  simpleName(config['document.id.strategy']) as (typeof idStrategies)[number]
export const writeModelOf = (config: SinkConfig) =>
  simpleName(config['writemodel.strategy']) as (typeof writeModels)[number]

export function validate(config: SinkConfig): ConfigProblem[] {
  const problems = validateUri(config['connection.uri'])
  if (config['delete.on.null.values'] && !idStrategyOf(config).endsWith('KeyStrategy')) {
    const key = 'delete.on.null.values'
    const message = `${key} requires document.id.strategy FullKeyStrategy or ProvidedInKeyStrategy`
    problems.push({ key, message })
  }
  return problems
}
