import { ConfigError } from '@naru/model'
import type { Fetch } from '@naru/platform/http'
import { SchemaRegistryClient } from '@naru/serdes'
import type { ServiceConfig, ServiceContext, ServiceKeys } from '@naru/service-kit'
import { resolveConfig } from '@naru/service-kit/thread'
import { type Properties, stateTtlKey } from '../catalog/catalog.ts'
import { didYouMean, SqlError } from '../errors.ts'
import { allSemantics, semanticsKey } from '../semantics.ts'
import { offsetResetKey, startChecksKey } from '../start-position.ts'
import {
  deadLetterTopicKey,
  failurePolicies,
  failurePolicyKey,
} from '../topology/failure-policy.ts'

export type SqlContext = ServiceContext<typeof sqlKeys>
export type SqlConfig = SqlContext['config']
/** The part of the context that query threads have too. */
export type ClusterContext = Pick<SqlContext, 'config' | 'client' | 'clock' | 'random' | 'logger'>
export type QueryProperties = Pick<ServiceConfig<typeof queryKeys>, keyof typeof queryKeys>

const url = { pattern: /^(https?:\/\/.+)?$/, description: 'an HTTP URL' }
const collectLimit = { type: 'int', default: '0', min: 0 } as const

const flinkKeys = new Map([
  ['table.exec.state.ttl', stateTtlKey],
  ['table.exec.source.idle-timeout', 'naru.query.idle.timeout.ms'],
])

/** The keys that `SET` and a request's properties can override. */
export const queryKeys = {
  [failurePolicyKey]: {
    type: 'string',
    default: '',
    oneOf: ['', ...failurePolicies],
    isCaseInsensitive: true,
    documentation:
      'What a query does with a record that it cannot read, evaluate or write. If empty, a replacement keeps its policy, and a new query has `stop`, or `skip` with the semantics `ksqldb`.',
  },
  [deadLetterTopicKey]: {
    type: 'string',
    default: '',
    documentation:
      'An existing topic for the records that fail under the policy `dead-letter`. If empty, `dlq.QUERY_ID` is created.',
  },
  [offsetResetKey]: {
    type: 'string',
    default: '',
    oneOf: ['', 'earliest', 'latest'],
    isCaseInsensitive: true,
    documentation:
      'Where a new query starts in a stream. If empty, a persistent query with standard semantics starts at the earliest record, and any other at the end.',
  },
  [startChecksKey]: {
    type: 'boolean',
    default: 'true',
    documentation:
      'With standard semantics, whether a new query is rejected if a table has lost rows, or if its sink already has some.',
  },
  'ksql.streams.processing.guarantee': {
    type: 'string',
    default: 'exactly_once_v2',
    oneOf: ['at_least_once', 'exactly_once', 'exactly_once_v2'],
    documentation: 'The processing guarantee of persistent queries.',
  },
  'ksql.streams.commit.interval.ms': {
    type: 'int',
    default: '100',
    min: 1,
    max: 300_000,
    documentation: 'Output becomes visible at each commit.',
  },
  'ksql.streams.cache.max.bytes.buffering': {
    type: 'long',
    default: '10000000',
    min: 0,
    max: 256 << 20,
    documentation:
      'The state cache of a query. With 0, tables emit every update. Alias: `statestore.cache.max.bytes`.',
  },
  'ksql.streams.max.task.idle.ms': {
    type: 'int',
    default: '0',
    min: -1,
    documentation: 'How long a join waits for an input without records.',
  },
  'naru.query.watermarks.enable': {
    type: 'boolean',
    default: 'true',
    documentation: 'If false, windows close on the highest timestamp seen, as in ksqlDB.',
  },
  [semanticsKey]: {
    type: 'string',
    default: 'standard',
    oneOf: allSemantics,
    isCaseInsensitive: true,
    documentation:
      "With `ksqldb`, a statement has ksqlDB's deviations from standard SQL, such as dropping NULL groups. A persistent query keeps its value.",
  },
  'naru.query.idle.timeout.ms': {
    type: 'int',
    default: '1000',
    min: 0,
    documentation:
      'How long a query waits for a partition without records, before that takes the time of its source.',
  },
  'naru.query.max.future.ms': {
    type: 'long',
    default: '3600000',
    min: -1,
    documentation:
      'How far an event time may be ahead of the clock. A row beyond that fails. With -1, event time is unrelated to the clock.',
  },
  'naru.query.idle.watermark.lag.ms': {
    type: 'int',
    default: '0',
    min: 0,
    documentation:
      'After this long without a record, the time of a partition follows the clock at this distance, so that windows close. With 0, only records advance time.',
  },
  [stateTtlKey]: {
    type: 'long',
    default: '0',
    min: 0,
    documentation:
      'The `STATE_TTL` of a query that does not set one. With 0, state does not expire.',
  },
  'naru.query.late.rows.topic': {
    type: 'string',
    default: '',
    documentation:
      'An existing topic to which a persistent query writes its late rows. If empty, one with standard semantics gets a topic of its own.',
  },
  'ksql.streams.num.standby.replicas': {
    type: 'int',
    default: '0',
    min: 0,
    documentation: "Copies of a query's state on other servers, for faster failover.",
  },
  'ksql.streams.num.stream.threads': {
    type: 'int',
    default: '1',
    min: 1,
    documentation: 'An upper bound: a query takes one thread per server. See `ksql.query.threads`.',
  },
  'ksql.streams.replication.factor': {
    type: 'short',
    default: '-1',
    min: -1,
    documentation: "For a query's repartition and changelog topics. -1 is the brokers' default.",
  },
  'ksql.streams.producer.acks': {
    type: 'string',
    default: 'all',
    oneOf: ['all', '-1'],
    documentation: 'A query commits only what all in-sync replicas have.',
  },
  'ksql.streams.producer.compression.type': {
    type: 'string',
    default: 'none',
    oneOf: ['none', 'gzip', 'snappy', 'lz4', 'zstd'],
    documentation: 'The codec of all that a query writes.',
  },
  'ksql.streams.producer.linger.ms': {
    type: 'int',
    default: '0',
    min: 0,
    max: 5000,
    documentation: 'How long a query waits for more records to fill a batch.',
  },
  'ksql.streams.producer.batch.size': {
    type: 'int',
    default: '262144',
    min: 1,
    max: 4 << 20,
    documentation: 'The most bytes per batch, unless one record is larger.',
  },
  'ksql.streams.producer.buffer.memory': {
    type: 'long',
    default: '4194304',
    min: 4 << 20,
    max: 64 << 20,
    documentation: 'The unsent output of a query. It also bounds the size of a record.',
  },
  'ksql.persistence.default.format.key': {
    type: 'string',
    default: 'KAFKA',
    documentation: 'The default `KEY_FORMAT`.',
  },
  'ksql.persistence.default.format.value': {
    type: 'string',
    default: '',
    documentation: 'The default `VALUE_FORMAT`.',
  },
  'ksql.persistence.wrap.single.values': {
    type: 'string',
    default: '',
    oneOf: ['', 'true', 'false'],
    isCaseInsensitive: true,
    documentation: 'The default `WRAP_SINGLE_VALUE`. If empty, the format decides.',
  },
  'ksql.output.topic.name.prefix': {
    type: 'string',
    default: '',
    documentation: 'Precedes the default name of a sink topic.',
  },
  'ksql.functions.collect_list.limit': {
    ...collectLimit,
    documentation:
      'The most elements per group of `COLLECT_LIST`. With 0, that is 100,000, or 1,000 with the semantics `ksqldb`.',
  },
  'ksql.functions.collect_set.limit': {
    ...collectLimit,
    documentation:
      'The most elements per group of `COLLECT_SET`. With 0, that is 100,000, or 1,000 with the semantics `ksqldb`.',
  },
  'ksql.query.pull.table.scan.enabled': {
    type: 'boolean',
    default: 'true',
    documentation: 'Whether a pull query may read a whole table.',
  },
  'ksql.query.pull.range.scan.enabled': {
    type: 'boolean',
    default: 'true',
    documentation: 'Whether a pull query may read a range of STRING keys.',
  },
  'ksql.query.pull.stream.enabled': {
    type: 'boolean',
    default: 'true',
    documentation: 'Whether a pull query may read a stream.',
  },
} as const satisfies ServiceKeys

export const sqlKeys = {
  'ksql.service.id': {
    type: 'string',
    default: 'default_',
    format: { pattern: /^[\w-]{1,50}$/, description: 'up to 50 letters, digits, _ and -' },
    documentation: 'Servers with the same id form a cluster.',
  },
  'ksql.schema.registry.url': {
    type: 'string',
    default: '',
    format: url,
    documentation: 'Required for the formats AVRO, PROTOBUF and JSON_SR.',
  },
  'rule.executors._default_.disabled': {
    type: 'boolean',
    default: 'false',
    documentation:
      'Whether to write and read with a schema that has rules, without running them. Otherwise that fails.',
  },
  'ksql.connect.url': {
    type: 'string',
    default: '',
    format: url,
    documentation: 'Required for the connector statements.',
  },
  'ksql.extension.dir': {
    type: 'string',
    default: '',
    documentation: 'A directory of modules with user-defined functions.',
  },
  'ksql.streams.state.dir': {
    type: 'string',
    default: '.naru-sql',
    documentation: 'Local state, which can be restored from the cluster.',
  },
  'ksql.streams.session.timeout.ms': {
    type: 'int',
    default: '10s',
    min: 100,
    documentation: 'The tasks of an unresponsive server move after this time.',
  },
  'ksql.internal.topic.replicas': {
    type: 'short',
    default: '3',
    min: 1,
    documentation: 'The replication factor of the command topic. Limited to the number of brokers.',
  },
  'ksql.logging.processing.topic.name': {
    type: 'string',
    default: '',
    documentation:
      'The processing log. Defaults to the service id followed by `ksql_processing_log`.',
  },
  'ksql.query.persistent.active.limit': {
    type: 'int',
    default: '100',
    min: 0,
    documentation: 'The maximum number of persistent queries in the cluster.',
  },
  'ksql.max.concurrent.push.queries': {
    type: 'int',
    default: '100',
    min: 0,
    documentation: 'Push queries per server. `PRINT` and pull queries of streams count too.',
  },
  'ksql.query.threads': {
    type: 'int',
    default: '0',
    min: 0,
    max: 256,
    documentation:
      'The most threads for persistent queries, and again for the others. 0 is one per core, from 2 to 4.',
  },
  'ksql.query.max.step.cpu.ms': {
    type: 'int',
    default: '2s',
    min: 100,
    documentation: 'A query is stopped if one step, such as a row, takes more CPU time.',
  },
  'ksql.query.max.memory.bytes': {
    type: 'long',
    default: '512MiB',
    min: 64 << 20,
    documentation: 'A query is stopped if it takes more memory, including its state cache.',
  },
  'ksql.catalog.max.bytes': {
    type: 'long',
    default: '32MiB',
    min: 0,
    documentation: 'The size of all streams, tables, types and queries, as they are stored.',
  },
  'ksql.catalog.user.max.bytes': {
    type: 'long',
    default: '1MiB',
    min: 0,
    documentation: 'The size of those that one authenticated user owns. Administrators are exempt.',
  },
  'ksql.query.pull.max.concurrent.requests': {
    type: 'int',
    default: '1000',
    min: 0,
    documentation: 'Pull queries of tables, per server.',
  },
  ...queryKeys,
} as const satisfies ServiceKeys

/** The settings of Kafka Streams can be written without their prefix. */
export const aliases: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    Object.keys(sqlKeys)
      .filter((name) => name.startsWith('ksql.streams.'))
      .map((name) => [name.slice('ksql.streams.'.length), name]),
  ),
  'ksql.query.user.share.percent': 'principal.share.percent',
  // The name since KIP-770.
  'statestore.cache.max.bytes': 'ksql.streams.cache.max.bytes.buffering',
  'ksql.streams.statestore.cache.max.bytes': 'ksql.streams.cache.max.bytes.buffering',
}

export const canonicalName = (name: string) =>
  (Object.hasOwn(aliases, name) && aliases[name]) || name

/** Begins the names of internal topics and groups. A service id has no dot, so no two overlap. */
export const namePrefix = (config: SqlConfig) => `_naru-sql.${config['ksql.service.id']}.`

/** Undefined if the server has no schema registry. */
export function registryOf({ config, clock }: ClusterContext, fetch: Fetch) {
  const urls = config['ksql.schema.registry.url']
  const skipRules = config['rule.executors._default_.disabled']
  return urls === '' ? undefined : new SchemaRegistryClient({ urls, clock, fetch, skipRules })
}

export function defaultProperties(config: SqlConfig): QueryProperties {
  const names = Object.keys(queryKeys) as (keyof QueryProperties)[]
  return Object.fromEntries(names.map((name) => [name, config[name]])) as QueryProperties
}

/**
 * Completes the properties of a stored query with the server's values for the keys that did not
 * exist when it was created.
 */
export function storedProperties(config: SqlConfig, stored: Properties): QueryProperties {
  return { ...defaultProperties(config), ...stored }
}

/** Validates an override, and returns it under its canonical name. */
export function parseProperty(alias: string, value: unknown): Partial<QueryProperties> {
  const name = canonicalName(alias)
  if (!Object.hasOwn(queryKeys, name)) {
    const settable = Object.keys(queryKeys).flatMap((key) => [
      key,
      key.replace('ksql.streams.', ''),
    ])
    const hint =
      didYouMean(flinkKeys.get(alias) ?? alias, settable) ?? 'SHOW PROPERTIES lists them.'
    throw new SqlError('INVALID_PROPERTY', `${alias} is not a property of queries`, { hint })
  }
  try {
    const setting = { name, value: String(value), where: alias }
    const config = resolveConfig({ environmentPrefix: '', keys: queryKeys }, [setting])
    return { [name]: config[name as keyof QueryProperties] }
  } catch (error) {
    throw error instanceof ConfigError ? new SqlError('INVALID_PROPERTY', error.message) : error
  }
}
