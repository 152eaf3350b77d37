import {
  type ConfigKeys,
  type ConfigOf,
  ignoredKeys,
  type SourceTaskContext,
} from '@naru/connect-api'
import { captureKeys, listKey } from '@naru/relational'
import { sslModes } from '../connection.ts'

const identifier = {
  pattern: /^[a-z0-9_]{1,63}$/,
  description: 'up to 63 lowercase letters, digits or underscores',
}

export const sourceKeys = {
  ...captureKeys,
  'database.port': {
    type: 'int',
    default: '5432',
    min: 1,
    max: 65_535,
    documentation: 'The port of the database server.',
  },
  'database.dbname': { type: 'string', documentation: 'The database to capture.' },
  'database.sslmode': {
    type: 'string',
    default: 'prefer',
    oneOf: sslModes,
    documentation: 'Whether to use TLS, and how to verify the server, as in libpq.',
  },
  'database.sslrootcert': {
    type: 'string',
    default: '',
    documentation: "A PEM file with the CAs to trust. Default: Node's.",
  },
  'database.sslcert': {
    type: 'string',
    default: '',
    documentation: "A PEM file with the client's certificate.",
  },
  'database.sslkey': {
    type: 'string',
    default: '',
    documentation: "The client's key: PEM, PKCS #8 in DER, or a `.p12` file with the certificate.",
  },
  'database.sslpassword': {
    type: 'password',
    default: '',
    documentation: "The password of the client's key.",
  },
  'schema.include.list': listKey('Patterns of the schemas to capture.', 'schema.whitelist'),
  'schema.exclude.list': listKey('Patterns of the schemas to skip.', 'schema.blacklist'),
  'plugin.name': {
    type: 'string',
    default: 'pgoutput',
    oneOf: ['pgoutput'],
    documentation: "Only PostgreSQL's built-in output plugin is supported.",
  },
  'slot.name': {
    type: 'string',
    default: 'debezium',
    format: identifier,
    documentation: 'The replication slot, which is created if necessary. Use one per connector.',
  },
  'slot.failover': {
    type: 'boolean',
    default: 'false',
    documentation: 'Lets standbys synchronize the slot. Requires PostgreSQL 17.',
  },
  'slot.drop.on.stop': {
    type: 'boolean',
    default: 'false',
    documentation:
      'For tests: drops the slot whenever the task stops or moves, after which it cannot resume.',
  },
  'publication.name': {
    type: 'string',
    default: 'dbz_publication',
    format: identifier,
    documentation: 'The publication whose tables the server streams.',
  },
  'publication.autocreate.mode': {
    type: 'string',
    default: '',
    oneOf: ['', 'all_tables', 'filtered', 'disabled'],
    isCaseInsensitive: true,
    documentation:
      'By default, the source creates a publication of the included tables that have a replica identity, and keeps it up to date. `filtered` also updates one that it did not create. `all_tables` creates it `FOR ALL TABLES`.',
  },
  'publish.via.partition.root': {
    type: 'boolean',
    default: 'false',
    documentation: 'Creates the publication so that it publishes partitions as their root.',
  },
  'replica.identity.autoset.values': {
    type: 'string',
    default: '',
    documentation:
      'Sets the replica identity of the included tables, as in `public.logs:DEFAULT,.*:FULL`. Each entry has a pattern of qualified tables, and `FULL`, `DEFAULT` or `INDEX NAME`. The first match applies.',
  },
  'hstore.handling.mode': {
    type: 'string',
    default: 'json',
    oneOf: ['json'],
    isCaseInsensitive: true,
    documentation: 'The representation of hstore columns.',
  },
  ...ignoredKeys("Only Debezium's MySQL connector reads it.", 'database.server.id'),
  'interval.handling.mode': {
    type: 'string',
    default: '',
    oneOf: ['', 'numeric', 'string'],
    isCaseInsensitive: true,
    documentation:
      '`string` is exact ISO 8601, and `numeric` is approximate microseconds. Default: `string`, unless the topic already has microseconds.',
  },
  'include.unknown.datatypes': {
    type: 'string',
    default: '',
    oneOf: ['', 'true', 'false'],
    isCaseInsensitive: true,
    documentation:
      'By default, a column of an unsupported type is a string with its text. As in Debezium, `true` makes that text binary, and `false` omits the column.',
  },
  'unavailable.value.placeholder': {
    type: 'string',
    default: '__debezium_unavailable_value',
    documentation: 'Stands for an unchanged TOAST value, which the log omits.',
  },
} as const satisfies ConfigKeys

export type SourceConfig = ConfigOf<typeof sourceKeys>
export type SourceContext = SourceTaskContext<typeof sourceKeys>
