import { type ConfigKeys, type ConfigOf, type ConfigProblem, ignoredKeys } from '@naru/connect-api'
import { keyStoreKeys } from '@naru/connect-api/internal'

export const keys = {
  'connection.url': { type: 'list', documentation: 'The HTTP or HTTPS URLs of the nodes.' },
  'connection.username': { type: 'string', default: '', documentation: 'The user.' },
  'connection.password': { type: 'password', default: '', documentation: "The user's password." },
  'connection.api.key': {
    type: 'password',
    default: '',
    documentation: 'An encoded Elasticsearch API key, instead of a user.',
  },
  'connection.compression': {
    type: 'boolean',
    default: 'false',
    documentation: 'Whether requests are compressed with gzip.',
  },
  ...keyStoreKeys('elastic.https.'),
  'read.timeout.ms': {
    type: 'int',
    default: '60000',
    min: 1,
    documentation: 'How long to wait for a response.',
  },
  'batch.size': {
    type: 'int',
    default: '2000',
    min: 1,
    documentation: 'The maximum number of records in a bulk request.',
  },
  'bulk.size.bytes': {
    type: 'int',
    default: String(5 << 20),
    min: 1,
    documentation: 'The approximate maximum size of a bulk request.',
  },
  'linger.ms': {
    type: 'long',
    default: '0',
    min: 0,
    documentation: 'How long to wait for more records before sending an incomplete request.',
  },
  'max.in.flight.requests': {
    type: 'int',
    default: '5',
    min: 1,
    max: 64,
    documentation: 'The concurrent requests of a task. Writes to one document stay in order.',
  },
  'max.retries': {
    type: 'int',
    default: '5',
    min: 0,
    documentation: 'The retries of a transient failure before the task restarts.',
  },
  'retry.backoff.ms': {
    type: 'long',
    default: '100',
    min: 0,
    documentation: 'The delay before the first retry. It doubles, up to 10 seconds.',
  },
  'write.method': {
    type: 'string',
    default: 'insert',
    oneOf: ['insert', 'upsert'],
    isCaseInsensitive: true,
    aliases: ['index.write.method'],
    documentation: 'Whether a record replaces its document or is merged into it.',
  },
  'key.ignore': {
    type: 'boolean',
    default: 'false',
    documentation: 'Whether the document id is topic+partition+offset instead of the key.',
  },
  'topic.key.ignore': {
    type: 'list',
    default: '',
    documentation: 'The topics for which `key.ignore` is true.',
  },
  'external.version.header': {
    type: 'string',
    default: '',
    documentation: 'A numeric header that versions documents, instead of the offset.',
  },
  'schema.ignore': {
    type: 'boolean',
    default: 'false',
    documentation: "Whether a new index is mapped dynamically instead of by the record's schema.",
  },
  'topic.schema.ignore': {
    type: 'list',
    default: '',
    documentation: 'The topics for which `schema.ignore` is true.',
  },
  'behavior.on.null.values': {
    type: 'string',
    default: 'fail',
    oneOf: ['fail', 'ignore', 'delete'],
    isCaseInsensitive: true,
    documentation: 'Whether a tombstone is an invalid record, is skipped, or deletes its document.',
  },
  'behavior.on.malformed.documents': {
    type: 'string',
    default: 'fail',
    oneOf: ['fail', 'warn', 'ignore'],
    isCaseInsensitive: true,
    documentation:
      'Unless `fail`, skips documents that the index rejects, despite `errors.tolerance`.',
  },
  'drop.invalid.message': {
    type: 'boolean',
    default: 'false',
    documentation: 'Skips records without a valid id or document, despite `errors.tolerance`.',
  },
  'topic.index.map': {
    type: 'list',
    default: '',
    format: {
      pattern: /^(\s*[\w.-]+:[a-z\d.][a-z\d_.+-]*\s*(,|$))*$/,
      description: 'a list of topic:index',
    },
    aliases: ['topic.to.external.resource.mapping'],
    documentation: 'The topics whose index has another name, each as `topic:index`.',
  },
  ...ignoredKeys('Mapping types no longer exist.', 'type.name'),
  ...ignoredKeys(
    '`batch.size` bounds the buffer, and `read.timeout.ms` each request.',
    'max.buffered.records',
    'flush.timeout.ms',
    'flush.synchronously',
    'connection.timeout.ms',
    'max.connection.idle.time.ms',
  ),
} as const satisfies ConfigKeys

export type Config = ConfigOf<typeof keys>

export function validate(config: Config): ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const check = (key: keyof Config, isValid: boolean, expectation: string) => {
    if (!isValid) problems.push({ key, message: `${key} must ${expectation}` })
  }
  const urls = config['connection.url']
  const isUrl = (url: string) => /^https?:\/\/[^@]+$/.test(url) && URL.canParse(url)
  const hasUser = config['connection.username'] !== ''
  const isVersioned = config['external.version.header'] !== ''
  check('connection.url', urls.length > 0 && urls.every(isUrl), 'list URLs without credentials')
  check('connection.password', hasUser === !!config['connection.password'], 'be set with the user')
  check('connection.api.key', !hasUser || !config['connection.api.key'], 'not be set with a user')
  check(
    'write.method',
    !isVersioned || config['write.method'] === 'insert',
    'be insert with versions',
  )
  return problems
}
