import type { ConfigKeys, ConfigOf, SourceTaskContext } from '@naru/connect-api'
import { captureKeys, listKey } from '@naru/relational'
import { Session, sslModes } from '../connection.ts'

const unusedHistoryKey = {
  type: 'string',
  default: '',
  documentation: 'Has no effect: the binlog describes its own columns.',
} as const

export const sourceKeys = {
  ...captureKeys,
  'database.port': {
    type: 'int',
    default: '3306',
    min: 1,
    max: 65_535,
    documentation: 'The port of the database server.',
  },
  'database.server.id': {
    type: 'long',
    min: 1,
    max: 2 ** 32 - 1,
    documentation: "The connector's id as a replica, which must be unique in the MySQL cluster.",
  },
  'database.ssl.mode': {
    type: 'string',
    default: 'preferred',
    oneOf: sslModes,
    isCaseInsensitive: true,
    documentation: 'Whether to use TLS, and how to verify the server.',
  },
  'database.ssl.ca': {
    type: 'string',
    default: '',
    documentation: "A PEM file with the CAs to trust. Default: Node's.",
  },
  'database.allowPublicKeyRetrieval': {
    type: 'boolean',
    default: 'false',
    documentation:
      'Without TLS, trusts the key that the server offers for encrypting the password.',
  },
  'database.include.list': listKey('Patterns of the databases to capture.'),
  'database.exclude.list': listKey('Patterns of the databases to skip.'),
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
  'snapshot.locking.mode': {
    type: 'string',
    default: 'minimal',
    oneOf: ['minimal'],
    documentation: 'Writes are blocked only while the snapshot starts.',
  },
  'snapshot.lock.timeout.ms': {
    type: 'int',
    default: '10000',
    min: 1000,
    documentation: 'How long to wait for that lock before the task is retried.',
  },
  'include.schema.changes': {
    ...captureKeys['provide.transaction.metadata'],
    documentation: 'DDL events are not supported.',
  },
  'schema.history.internal.kafka.bootstrap.servers': unusedHistoryKey,
  'schema.history.internal.kafka.topic': unusedHistoryKey,
} as const satisfies ConfigKeys

export type SourceConfig = ConfigOf<typeof sourceKeys>
export type SourceContext = SourceTaskContext<typeof sourceKeys>

export function openSession(context: SourceContext): Promise<Session> {
  const { config } = context
  return Session.open(context, {
    host: config['database.hostname'],
    port: config['database.port'],
    user: config['database.user'],
    password: config['database.password'],
    sslMode: config['database.ssl.mode'],
    sslCa: config['database.ssl.ca'],
    allowPublicKeyRetrieval: config['database.allowPublicKeyRetrieval'],
  })
}
