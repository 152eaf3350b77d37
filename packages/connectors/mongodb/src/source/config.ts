import type { ConfigOf, ConfigProblem } from '@naru/connect-api'
import { isStruct, Temporal } from '@naru/data'
import { compilePattern } from '@naru/patterns'
import { Timestamp } from 'mongodb'
import { parsePipeline } from '../bson/pipeline.ts'
import { checkExclusions } from '../capture/pipeline-exclusions.ts'
import { connectionKeys, validateUri } from '../client.ts'
import { jsonForms } from './formats.ts'

const text = (documentation: string, fallback = '') =>
  ({ type: 'string', default: fallback, documentation }) as const
const flag = (fallback: boolean, documentation: string) =>
  ({ type: 'boolean', default: `${fallback}`, documentation }) as const

export const keys = {
  ...connectionKeys,
  database: text('The database to follow; by default all.'),
  collection: text('The collection to follow; by default all of the database.'),
  pipeline: text(
    'Aggregation stages, as a JSON array, that filter or change the events, including copied ones.',
    '[]',
  ),
  'startup.mode': {
    ...text('Where to start without a stored offset.', 'latest'),
    oneOf: ['latest', 'timestamp', 'copy_existing'],
    isCaseInsensitive: true,
  },
  'copy.existing': flag(false, 'The former spelling of `startup.mode=copy_existing`.'),
  'startup.mode.timestamp.start.at.operation.time': text(
    'Where the mode `timestamp` starts: epoch seconds, or an ISO 8601 instant.',
  ),
  'startup.mode.copy.existing.namespace.regex': {
    ...text('Copies only the collections whose `database.collection` contains a match.'),
    aliases: ['copy.existing.namespace.regex'],
  },
  'startup.mode.copy.existing.pipeline': {
    ...text('Aggregation stages for the copied documents.', '[]'),
    aliases: ['copy.existing.pipeline'],
  },
  'change.stream.full.document': {
    ...text('Whether an update event has the whole document.'),
    oneOf: ['', 'default', 'updateLookup', 'whenAvailable', 'required'],
  },
  'change.stream.full.document.before.change': {
    ...text('Whether an event has the document before the change.'),
    oneOf: ['', 'off', 'whenAvailable', 'required'],
  },
  'change.stream.document.key.as.key': flag(
    true,
    "Whether the key is the document's key, or the event's `_id`.",
  ),
  'publish.full.document.only': flag(
    false,
    'Whether the value is the document, not the event. Events without a document are skipped.',
  ),
  'publish.full.document.only.tombstone.on.delete': flag(false, 'Whether a delete is a tombstone.'),
  'topic.prefix': text(
    'The first part of topic names, which are `prefix.database.collection.suffix`.',
  ),
  'topic.suffix': text('The last part of topic names.'),
  'topic.separator': text('Joins the parts of topic names.', '.'),
  'topic.namespace.map': text(
    'Renames topics: a JSON object from `database`, `database.collection` or `*` (all others) to a name.',
    '{}',
  ),
  'output.format.key': {
    ...text('The encoding of keys: `json` is a string, and `bson` bytes.', 'json'),
    oneOf: ['json', 'bson'],
  },
  'output.format.value': {
    ...text(
      'The encoding of values: `json` is a string, `bson` bytes, and `schema` a struct.',
      'json',
    ),
    oneOf: ['json', 'bson', 'schema'],
  },
  'output.schema.infer.value': flag(false, 'Must be true for the format `schema`.'),
  'output.json.formatter': {
    ...text('How JSON represents BSON types. Only `SimplifiedJson` loses them.', 'DefaultJson'),
    oneOf: Object.keys(jsonForms).flatMap((name) => [
      name,
      `com.mongodb.kafka.connect.source.json.formatter.${name}`,
    ]),
  },
  'offset.partition.name': text('Names the stored offset; by default `database.collection`.'),
  'batch.size': {
    type: 'int',
    default: '0',
    min: 0,
    documentation: 'Documents per response; 0 lets the server decide.',
  },
  'poll.max.batch.size': {
    type: 'int',
    default: '1000',
    min: 1,
    documentation: 'Maximum records per batch.',
  },
  'poll.await.time.ms': {
    type: 'int',
    default: '5000',
    min: 1,
    documentation: 'How long the server waits for changes before it reports its position.',
  },
} as const

export type SourceConfig = ConfigOf<typeof keys>

export const copiesExisting = (config: SourceConfig) =>
  config['startup.mode'] === 'copy_existing' || config['copy.existing']

export function parseNamespaceMap(json: string): Map<string, string> {
  const map: unknown = JSON.parse(json || '{}')
  const entries = isStruct(map) ? Object.entries(map) : undefined
  if (!entries?.every(([, topic]) => typeof topic === 'string'))
    throw new Error('expected an object of strings')
  if (entries.some(([name]) => name.startsWith('/'))) throw new Error('patterns are not supported')
  return new Map(entries as [string, string][])
}

export function parseStartTime(time: string): Timestamp {
  const seconds = /^\d+$/.test(time)
    ? Number(time)
    : Temporal.Instant.from(time).epochMilliseconds / 1000
  return new Timestamp({ t: Math.floor(seconds), i: 0 })
}

const parsers = {
  pipeline(json: string) {
    parsePipeline(json)
    checkExclusions(json)
  },
  'startup.mode.copy.existing.pipeline': parsePipeline,
  'startup.mode.copy.existing.namespace.regex': (regex: string) => compilePattern(regex),
  'startup.mode.timestamp.start.at.operation.time': parseStartTime,
  'topic.namespace.map': parseNamespaceMap,
} as const

export function validate(config: SourceConfig): ConfigProblem[] {
  const problems = validateUri(config['connection.uri'])
  const reject = (key: keyof SourceConfig, reason: string) =>
    problems.push({ key, message: `${key} ${reason}` })
  for (const key of Object.keys(parsers) as (keyof typeof parsers)[]) {
    try {
      if (config[key] !== '') parsers[key](config[key])
    } catch (error) {
      reject(key, `is invalid: ${(error as Error).message}`)
    }
  }
  if (config.collection !== '' && config.database === '') reject('collection', 'requires database')
  if (config['output.format.value'] === 'schema' && !config['output.schema.infer.value']) {
    reject('output.schema.infer.value', 'must be true if output.format.value is schema')
  }
  if (
    config['publish.full.document.only.tombstone.on.delete'] &&
    !config['publish.full.document.only']
  ) {
    reject('publish.full.document.only.tombstone.on.delete', 'requires publish.full.document.only')
  }
  if (config['copy.existing'] && config['startup.mode'] === 'timestamp') {
    reject('copy.existing', 'contradicts startup.mode=timestamp')
  }
  return problems
}
