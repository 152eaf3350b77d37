import { type ConfigOf, type ConfigProblem, ignoredKeys } from '@naru/connect-api'
import { compileNamePattern, quotePattern, splitPatterns } from '@naru/patterns'
import { anchored, captureKeys, listKey } from '@naru/relational'
import type { MongoClientOptions } from 'mongodb'
import { parsePipeline } from '../bson/pipeline.ts'
import type { Namespace } from '../capture/capture.ts'
import { checkExclusions } from '../capture/pipeline-exclusions.ts'
import { storeKeys, validateUri } from '../client.ts'
import { parseFieldRules } from './field-rules.ts'

const text = (documentation: string, fallback = '') =>
  ({ type: 'string', default: fallback, documentation }) as const
const flag = (documentation: string) =>
  ({ type: 'boolean', default: 'false', documentation }) as const
const int = (fallback: number, documentation: string) =>
  ({ type: 'int', default: `${fallback}`, min: 0, documentation }) as const
const choice = <const Choices extends readonly [string, ...string[]]>(
  oneOf: Choices,
  documentation: string,
) => ({ type: 'string', default: oneOf[0], oneOf, isCaseInsensitive: true, documentation }) as const

export const keys = {
  'mongodb.connection.string': {
    type: 'password',
    default: '',
    documentation: "The connection string, which has the options of the other connectors' URI.",
  },
  'mongodb.hosts': text("Debezium 1's form of the address: `[REPLICA_SET/]HOST:PORT,...`."),
  'mongodb.user': text('The user, unless the connection string has one.'),
  'mongodb.password': { type: 'password', default: '', documentation: "The user's password." },
  'mongodb.authsource': text('The database that defines `mongodb.user`.', 'admin'),
  'mongodb.ssl.enabled': flag('Whether to use TLS, if the connection string does not say so.'),
  'mongodb.ssl.invalid.hostname.allowed': flag(
    "Whether to accept any name in a server's certificate.",
  ),
  ...storeKeys('mongodb.', '.password'),
  'mongodb.connect.timeout.ms': int(0, "The connection timeout; 0 is the driver's."),
  'mongodb.server.selection.timeout.ms': int(0, "The wait for a server; 0 is the driver's."),
  'mongodb.socket.timeout.ms': int(0, 'The timeout of a response; 0 is unlimited.'),
  'topic.prefix': { ...captureKeys['topic.prefix'], aliases: ['mongodb.name'] },
  'database.include.list': listKey('Patterns of the databases to capture.', 'database.whitelist'),
  'database.exclude.list': listKey('Patterns of the databases to skip.', 'database.blacklist'),
  'collection.include.list': listKey(
    'Patterns of the collections to capture, as `DATABASE.COLLECTION`.',
    'collection.whitelist',
  ),
  'collection.exclude.list': listKey(
    'Patterns of the collections to skip.',
    'collection.blacklist',
  ),
  'filters.match.mode': choice(['regex', 'literal'], 'Whether those lists hold patterns or names.'),
  'field.exclude.list': listKey(
    'The fields to omit, as `DATABASE.COLLECTION.PATH`. `*` stands for any database or collection.',
    'field.blacklist',
  ),
  'naru.visible.fields': text(
    'Fields that [resemble an excluded one](#hiding-fields) but may stay visible, in the same form.',
  ),
  'field.renames': text('The fields to rename, as `DATABASE.COLLECTION.PATH:NAME`.'),
  'capture.mode': choice(
    [
      'change_streams_update_full',
      'change_streams',
      'change_streams_with_pre_image',
      'change_streams_update_full_with_pre_image',
    ],
    'Whether an update has `after` (`update_full`), and an update or a delete has `before` (`pre_image`).',
  ),
  'capture.mode.full.update.type': choice(
    ['lookup', 'post_image'],
    "Whether an update's `after` is the current document, or the one that the update produced.",
  ),
  'capture.scope': choice(
    ['deployment', 'database', 'collection'],
    'What the change stream covers.',
  ),
  'capture.target': text('The `DATABASE` or `DATABASE.COLLECTION` of a narrower scope.'),
  'cursor.pipeline': text('Aggregation stages, as a JSON array, for the change stream.'),
  'cursor.max.await.time.ms': int(0, 'How long the server waits for changes; 0 is one second.'),
  'snapshot.mode': captureKeys['snapshot.mode'],
  'snapshot.include.collection.list': listKey('Patterns of the collections to copy. Default: all.'),
  'snapshot.fetch.size': int(0, 'Documents per response; 0 lets the server decide.'),
  'skipped.operations': { ...captureKeys['skipped.operations'], default: 't' },
  'tombstones.on.delete': captureKeys['tombstones.on.delete'],
  'schema.name.adjustment.mode': captureKeys['schema.name.adjustment.mode'],
  'heartbeat.interval.ms': captureKeys['heartbeat.interval.ms'],
  'topic.delimiter': captureKeys['topic.delimiter'],
  'topic.heartbeat.prefix': captureKeys['topic.heartbeat.prefix'],
  'max.batch.size': { ...int(2048, 'Maximum records per batch.'), min: 1 },
  'provide.transaction.metadata': {
    ...flag('Transaction boundary events are not supported.'),
    supported: { values: 'false', test: (value: string) => value === 'false' },
  },
  ...ignoredKeys(
    'These tune the Java connector.',
    'poll.interval.ms',
    'max.queue.size',
    'max.queue.size.in.bytes',
    'snapshot.max.threads',
    'mongodb.poll.interval.ms',
    'mongodb.heartbeat.frequency.ms',
  ),
  ...ignoredKeys(
    'Documents have no schema history.',
    'schema.history.internal.*',
    'database.history.*',
  ),
} as const

export type CdcConfig = ConfigOf<typeof keys>

export function uriOf(config: CdcConfig): string {
  if (config['mongodb.connection.string'] !== '') return config['mongodb.connection.string']
  const [hosts, replicaSet] = config['mongodb.hosts'].replace(/\s/g, '').split('/').reverse()
  return `mongodb://${hosts}/${replicaSet ? `?replicaSet=${encodeURIComponent(replicaSet)}` : ''}`
}

/** The options that the config adds to its connection string. */
export function clientOptionsOf(config: CdcConfig): MongoClientOptions {
  const { 'mongodb.user': username, 'mongodb.password': password } = config
  const options = {
    auth: username && { username, password },
    authSource: username && !/[?&]authSource=/i.test(uriOf(config)) && config['mongodb.authsource'],
    tls: config['mongodb.ssl.enabled'],
    tlsAllowInvalidHostnames: config['mongodb.ssl.invalid.hostname.allowed'],
    connectTimeoutMS: config['mongodb.connect.timeout.ms'],
    serverSelectionTimeoutMS: config['mongodb.server.selection.timeout.ms'],
    socketTimeoutMS: config['mongodb.socket.timeout.ms'],
  }
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value))
}

export const copiesExisting = (config: CdcConfig): boolean =>
  !['no_data', 'schema_only', 'never'].includes(config['snapshot.mode'])

/** A post-image is missing wherever its collection does not record one. */
export const hasWholeDocuments = (config: CdcConfig): boolean =>
  config['capture.mode'].includes('update_full') &&
  config['capture.mode.full.update.type'] === 'lookup' &&
  parsePipeline(config['cursor.pipeline']).length === 0 &&
  !config['skipped.operations'].includes('d')

export function scopeOf(config: CdcConfig): Namespace {
  const [db = '', ...rest] = config['capture.target'].split('.')
  return config['capture.scope'] === 'deployment'
    ? { db: '', coll: '' }
    : { db, coll: rest.join('.') }
}

export const filterKeys = [
  'database.include.list',
  'database.exclude.list',
  'collection.include.list',
  'collection.exclude.list',
] as const

export type PatternKey = (typeof filterKeys)[number] | 'snapshot.include.collection.list'

export interface FilterPattern {
  readonly entry: string
  readonly regex: RegExp
  /** The same pattern for the server's `$regexMatch`. */
  readonly server: { readonly regex: string; readonly options: string }
}

/** The entries of a list, each with an expression for the whole name. */
export function patternsOf(config: CdcConfig, key: PatternKey): FilterPattern[] {
  const isLiteral = config['filters.match.mode'] === 'literal' && !key.startsWith('snapshot')
  return splitPatterns(config[key]).map((entry) => {
    const source = isLiteral ? quotePattern(entry) : entry
    const regex = isLiteral ? compileNamePattern(source) : anchored(source)
    return { entry, regex, server: { regex: `^(?:${source})$`, options: isLiteral ? '' : 'i' } }
  })
}

export function validate(config: CdcConfig): ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const reject = (key: keyof CdcConfig, reason: string) =>
    problems.push({ key, message: `${key} ${reason}` })
  const check = (key: keyof CdcConfig, parse: () => unknown) => {
    try {
      parse()
    } catch (error) {
      reject(key, `is invalid: ${(error as Error).message}`)
    }
  }
  const hosts = config['mongodb.hosts']
  if (config['mongodb.connection.string'] + hosts === '')
    reject('mongodb.connection.string', 'is required')
  else problems.push(...validateUri(uriOf(config), 'mongodb.connection.string'))
  if (/[;=?@]/.test(hosts))
    reject('mongodb.hosts', 'must name one replica set; for shards, connect to their routers')
  for (const key of [...filterKeys, 'snapshot.include.collection.list'] as const)
    check(key, () => patternsOf(config, key))
  for (const level of ['database', 'collection'] as const) {
    if (config[`${level}.include.list`] !== '' && config[`${level}.exclude.list`] !== '')
      reject(`${level}.exclude.list`, `cannot be combined with ${level}.include.list`)
  }
  check('field.exclude.list', () => parseFieldRules(config['field.exclude.list'], ''))
  check('naru.visible.fields', () => parseFieldRules(config['naru.visible.fields'], ''))
  check('field.renames', () => parseFieldRules('', config['field.renames']))
  check('cursor.pipeline', () => {
    parsePipeline(config['cursor.pipeline'])
    checkExclusions(config['cursor.pipeline'])
  })
  const { db, coll } = scopeOf(config)
  const scope = config['capture.scope']
  if (scope !== 'deployment' && (db === '' || (coll === '') !== (scope === 'database')))
    reject('capture.target', `must name a ${scope}, because capture.scope is ${scope}`)
  return problems
}
