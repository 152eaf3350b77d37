import type { ConfigOf, ConfigProblem } from '@naru/connect-api'
import { parseConfig, unknownKeys } from '@naru/connect-api/internal'
import { connectionKeys, validateUri } from '../client.ts'

const idStrategies = [
  'BsonOidStrategy',
  'UuidStrategy',
  'KafkaMetaDataStrategy',
  'FullKeyStrategy',
  'ProvidedInKeyStrategy',
  'ProvidedInValueStrategy',
  'PartialKeyStrategy',
  'PartialValueStrategy',
] as const
const writeModels = [
  'DefaultWriteModelStrategy',
  'ReplaceOneDefaultStrategy',
  'UpdateOneDefaultStrategy',
  'InsertOneDefaultStrategy',
  'ReplaceOneBusinessKeyStrategy',
  'UpdateOneBusinessKeyTimestampStrategy',
  'DeleteOneBusinessKeyStrategy',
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

const projectionType = {
  type: 'string',
  default: '',
  oneOf: ['', 'allowlist', 'blocklist', 'whitelist', 'blacklist'],
  isCaseInsensitive: true,
  documentation: 'Whether the partial strategy keeps or omits the listed fields.',
} as const
const projectionList = {
  type: 'list',
  default: '',
  documentation: 'Those fields, as dotted paths without wildcards.',
} as const

const handlerPackage = 'com.mongodb.kafka.connect.sink.cdc.debezium.mongodb'

/** The keys that can differ between topics. */
const topicKeys = {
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
  'document.id.strategy.partial.key.projection.type': projectionType,
  'document.id.strategy.partial.key.projection.list': projectionList,
  'document.id.strategy.partial.value.projection.type': projectionType,
  'document.id.strategy.partial.value.projection.list': projectionList,
  'writemodel.strategy': classes(
    writeModels,
    'writemodel.strategy',
    'How a document is written. The default replaces it, and `UpdateOneDefaultStrategy` keeps its other fields. With `InsertOneDefaultStrategy`, an existing `_id` is an error, also on redelivery.',
  ),
  'delete.on.null.values': {
    type: 'string',
    default: '',
    oneOf: ['', 'true', 'false'],
    isCaseInsensitive: true,
    documentation:
      'Whether a tombstone deletes the document, which needs one of the key strategies, or is skipped. By default, it is invalid with those strategies, and otherwise skipped.',
  },
  'change.data.capture.handler': {
    type: 'string',
    default: '',
    oneOf: ['', `${handlerPackage}.ChangeStreamHandler`, `${handlerPackage}.MongoDbHandler`],
    documentation:
      "Applies Debezium's MongoDB events, instead of writing each value. The strategies are then unused.",
  },
  'post.processor.chain': classes(
    ['DocumentIdAdder'],
    'processor',
    'Only the default is supported; use transforms.',
  ),
  'max.batch.size': {
    type: 'int',
    default: '0',
    min: 0,
    documentation: 'Maximum writes per request; 0 is unlimited.',
  },
} as const

const overridePrefix = 'topic.override.'

export const keys = {
  ...connectionKeys,
  ...topicKeys,
  'topic.override.*': {
    type: 'string',
    default: '',
    documentation: '`topic.override.TOPIC.KEY` sets one of the keys above for one topic.',
  },
} as const

export type SinkConfig = ConfigOf<typeof keys>
export type TopicConfig = ConfigOf<typeof topicKeys>

/** The configs of the topics that have overrides. */
export function parseOverrides(config: SinkConfig) {
  const problems: ConfigProblem[] = []
  const byTopic = new Map<string, Record<string, string>>()
  // Topics have dots too, so the key is recognized by the end of the name.
  const names = Object.keys(topicKeys).sort((a, b) => b.length - a.length)
  for (const [path, value] of Object.entries(config['topic.override.*'])) {
    const name = names.find((candidate) => path.endsWith(`.${candidate}`))
    const topic = name === undefined ? '' : path.slice(0, -name.length - 1)
    if (name === undefined) problems.push(...unknownKeys({}, [overridePrefix + path]))
    else byTopic.set(topic, { ...byTopic.get(topic), [name]: value })
  }
  const defaults = Object.fromEntries(
    names.map((name) => [name, `${config[name as keyof TopicConfig]}`]),
  )
  const configs = new Map<string, TopicConfig>()
  for (const [topic, overrides] of byTopic) {
    const parsed = parseConfig(topicKeys, { ...defaults, ...overrides })
    const own = parsed.problems.length > 0 ? parsed.problems : validateTopic(parsed.config)
    for (const { key, message } of own)
      problems.push({
        key: `${overridePrefix}${topic}.${key}`,
        message: `For ${topic}: ${message}`,
      })
    configs.set(topic, parsed.config)
  }
  return { configs, problems }
}

const simpleName = (name: string) => name.slice(name.lastIndexOf('.') + 1)

export const idStrategyOf = (config: TopicConfig) =>
  simpleName(config['document.id.strategy']) as (typeof idStrategies)[number]
export const writeModelOf = (config: TopicConfig) =>
  simpleName(config['writemodel.strategy']) as (typeof writeModels)[number]

/** Undefined unless the id is a part of the key or of the value. */
export function projectionOf(config: TopicConfig) {
  const strategy = idStrategyOf(config)
  if (!strategy.startsWith('Partial')) return undefined
  const part = strategy === 'PartialKeyStrategy' ? 'key' : 'value'
  const prefix = `document.id.strategy.partial.${part}.projection` as const
  return { prefix, type: config[`${prefix}.type`], paths: config[`${prefix}.list`] }
}

export function validate(config: SinkConfig): ConfigProblem[] {
  const { problems } = parseOverrides(config)
  return [...validateUri(config['connection.uri']), ...validateTopic(config), ...problems]
}

function validateTopic(config: TopicConfig): ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const reject = (key: string, reason: string) =>
    problems.push({ key, message: `${key} ${reason}` })
  const deletes = 'delete.on.null.values'
  if (config[deletes] === 'true' && !idStrategyOf(config).endsWith('KeyStrategy')) {
    reject(
      deletes,
      'requires document.id.strategy FullKeyStrategy, PartialKeyStrategy or ProvidedInKeyStrategy',
    )
  }
  if (config[deletes] === 'true' && writeModelOf(config).includes('BusinessKey')) {
    reject(deletes, `deletes by _id, which ${writeModelOf(config)} does not write`)
  }
  const projection = projectionOf(config)
  if (projection !== undefined) {
    const { prefix, type, paths } = projection
    if (type === '') reject(`${prefix}.type`, `must be set with ${idStrategyOf(config)}`)
    if (paths.length === 0 || paths.some((path) => path.includes('*')))
      reject(`${prefix}.list`, `must list fields without wildcards, got '${paths}'`)
  }
  return problems
}
