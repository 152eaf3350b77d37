import { crc32 } from 'node:zlib'
import {
  type ConfigKeys,
  type ConfigOf,
  ignoredKeys,
  type SourceTaskContext,
} from '@naru/connect-api'
import { captureKeys, listKey } from '@naru/relational'
import { mariaDbSslModes, Session, sslModes } from '../connection.ts'

export const sourceKeys = {
  ...captureKeys,
  'database.port': {
    type: 'int',
    default: '3306',
    min: 1,
    max: 65_535,
    documentation: 'The port of the database server.',
  },
  'connector.adapter': {
    type: 'string',
    default: 'mysql',
    oneOf: ['mysql', 'mariadb'],
    documentation: 'The `source.connector` of events. The kind of server is detected regardless.',
  },
  'database.server.id': {
    type: 'long',
    default: '',
    min: 1,
    max: 2 ** 32 - 1,
    documentation:
      "The connector's id as a replica, which must be unique in the MySQL cluster. Default: a hash of its name and `topic.prefix`.",
  },
  'database.ssl.mode': {
    type: 'string',
    default: 'preferred',
    oneOf: [...sslModes, ...Object.keys(mariaDbSslModes)],
    isCaseInsensitive: true,
    documentation: 'Whether to use TLS, and how to verify the server.',
  },
  'database.ssl.truststore': {
    type: 'string',
    aliases: ['database.ssl.ca'],
    default: '',
    documentation: "A PEM, PKCS#12 or JKS file with the CAs to trust. Default: Node's.",
  },
  'database.ssl.keystore': {
    type: 'string',
    default: '',
    documentation:
      "A PEM, PKCS#12 or JKS file with the client's private key and certificate chain.",
  },
  'database.ssl.keystore.password': {
    type: 'password',
    default: '',
    documentation: 'The password of the keystore, or of its PEM key.',
  },
  'database.ssl.truststore.password': {
    type: 'password',
    default: '',
    documentation: 'The password of a PKCS#12 or JKS truststore.',
  },
  'database.allowPublicKeyRetrieval': {
    type: 'boolean',
    default: 'false',
    documentation:
      'Without TLS, trusts the key that the server offers for encrypting the password.',
  },
  ...ignoredKeys(
    'Times are read in UTC, whatever the zone of the server.',
    'database.connectionTimeZone',
    'database.serverTimezone',
  ),
  ...ignoredKeys(
    "Only Debezium's SQL Server connector reads it; use `database.include.list`.",
    'database.names',
  ),
  'database.include.list': listKey('Patterns of the databases to capture.', 'database.whitelist'),
  'database.exclude.list': listKey('Patterns of the databases to skip.', 'database.blacklist'),
  'time.precision.mode': {
    ...captureKeys['time.precision.mode'],
    default: 'adaptive_time_microseconds',
    oneOf: ['adaptive_time_microseconds', 'connect'],
  },
  'bigint.unsigned.handling.mode': {
    type: 'string',
    default: 'long',
    oneOf: ['long', 'precise'],
    isCaseInsensitive: true,
    documentation:
      'Represents BIGINT UNSIGNED as `int64`, which fails above 2^63 - 1, or a decimal.',
  },
  'database.zeroDateTimeBehavior': {
    type: 'string',
    default: 'exception',
    oneOf: ['exception', 'convert_to_null'],
    isCaseInsensitive: true,
    documentation:
      'Whether `0000-00-00` is an invalid value, or null. The latter makes all date columns optional.',
  },
  'snapshot.locking.mode': {
    type: 'string',
    default: '',
    oneOf: ['', 'minimal', 'none'],
    isCaseInsensitive: true,
    documentation:
      '`minimal` blocks all writes while the snapshot starts, and `none` never blocks any. Default: no lock where the server allows that, and otherwise table locks.',
  },
  'snapshot.lock.timeout.ms': {
    type: 'int',
    default: '1000',
    min: 1000,
    documentation: 'How long to wait for such a lock. The next attempt follows after a minute.',
  },
  'include.schema.changes': {
    type: 'boolean',
    default: 'false',
    documentation: 'Whether DDL is published to the topic that `topic.prefix` names.',
  },
} as const satisfies ConfigKeys

export type SourceConfig = ConfigOf<typeof sourceKeys>
export type SourceContext = SourceTaskContext<typeof sourceKeys>

/** A derived id is at least 2^31, above those that people choose for their servers. */
export function replicaId(context: Pick<SourceContext, 'config' | 'connectorName'>): number {
  const { config, connectorName } = context
  const hash = crc32(`${config['topic.prefix']} ${connectorName}`)
  return config['database.server.id'] ?? 2 ** 31 + (hash % 2 ** 31)
}

export function openSession(context: SourceContext): Promise<Session> {
  const { config } = context
  const storeOf = (setting: 'database.ssl.keystore' | 'database.ssl.truststore') => ({
    setting,
    path: config[setting],
    password: config[`${setting}.password`],
  })
  return Session.open(context, {
    host: config['database.hostname'],
    port: config['database.port'],
    user: config['database.user'],
    password: config['database.password'],
    sslMode: mariaDbSslModes[config['database.ssl.mode']] ?? config['database.ssl.mode'],
    keystore: storeOf('database.ssl.keystore'),
    truststore: storeOf('database.ssl.truststore'),
    allowPublicKeyRetrieval: config['database.allowPublicKeyRetrieval'],
  })
}
