import { normalize } from 'node:path/posix'
import { type ConfigKeys, type ConfigOf, type ConfigProblem, ignoredKeys } from '@naru/connect-api'
import { keyStoreKeys } from '@naru/connect-api/internal'
import { compileNamePattern } from '@naru/patterns'
import { parseDeclaredSchema } from './declared-schema.ts'
import { parseHostKey } from './host-keys.ts'

export const ftpKeys = {
  'ftp.host': { type: 'string', aliases: ['ftps.host'], documentation: 'The server.' },
  'ftp.port': {
    type: 'int',
    default: '21',
    min: 1,
    max: 65_535,
    aliases: ['ftps.port'],
    documentation: 'The control port.',
  },
  'ftp.username': {
    type: 'string',
    default: 'anonymous',
    aliases: ['ftps.username'],
    documentation: 'The user.',
  },
  'ftp.password': {
    type: 'password',
    default: '',
    aliases: ['ftps.password'],
    documentation: "The user's password.",
  },
  'ftp.security.mode': {
    type: 'string',
    default: 'explicit',
    oneOf: ['explicit', 'implicit', 'none'],
    isCaseInsensitive: true,
    aliases: ['ftps.security.mode'],
    documentation: 'TLS after AUTH TLS, TLS from the start, or plain FTP.',
  },
  ...keyStoreKeys('ftps.'),
} as const satisfies ConfigKeys

export const sftpKeys = {
  'sftp.host': { type: 'string', documentation: 'The server.' },
  'sftp.port': { type: 'int', default: '22', min: 1, max: 65_535, documentation: 'The SSH port.' },
  'sftp.username': { type: 'string', documentation: 'The user.' },
  'sftp.password': { type: 'password', default: '', documentation: "The user's password." },
  'sftp.private.key': {
    type: 'password',
    default: '',
    aliases: ['tls.private.key'],
    documentation: "The user's private key, in OpenSSH or PEM format.",
  },
  'sftp.private.key.file': {
    type: 'string',
    default: '',
    aliases: ['tls.pemfile'],
    documentation: 'A file with the private key, instead of `sftp.private.key`.',
  },
  ...ignoredKeys('The public key follows from the private key.', 'tls.public.key'),
  'sftp.passphrase': {
    type: 'password',
    default: '',
    aliases: ['tls.passphrase'],
    documentation: 'Decrypts the private key.',
  },
  'sftp.host.key': {
    type: 'list',
    default: '',
    documentation: "The server's public keys, or their SHA256 fingerprints.",
  },
  'sftp.host.key.verification': {
    type: 'boolean',
    default: 'true',
    documentation: 'If false, any server that intercepts the connection is trusted.',
  },
} as const satisfies ConfigKeys

export const directoryKeys = {
  'kafka.topic': { type: 'string', aliases: ['topic'], documentation: 'The topic to write to.' },
  'input.path': {
    type: 'string',
    aliases: ['ftps.input.path'],
    documentation: 'The directory to poll. Subdirectories are not read.',
  },
  'input.file.pattern': {
    type: 'string',
    default: '[^.].*',
    aliases: ['ftps.input.file.pattern'],
    documentation: 'A regular expression that whole file names must match.',
  },
  'empty.poll.wait.ms': {
    type: 'long',
    default: '1000',
    min: 1,
    aliases: ['poll.interval.ms'],
    documentation: 'The pause between listings.',
  },
  'file.minimum.age.ms': {
    type: 'long',
    default: '5000',
    min: 0,
    documentation: 'How long the size and time of a file must be unchanged before it is read.',
  },
  'naru.unterminated.age.ms': {
    type: 'long',
    default: '',
    min: 0,
    documentation:
      'The same for a last record without a line break. Default: a minute, or 0 if `file.minimum.age.ms` is 0.',
  },
  'file.tail': {
    type: 'boolean',
    default: 'false',
    documentation: 'Whether files grow, and appended records are read as they appear.',
  },
  'file.format': {
    type: 'string',
    default: 'auto',
    oneOf: ['auto', 'lines', 'json', 'csv', 'binary'],
    isCaseInsensitive: true,
    documentation: 'How a file is divided into records. `auto` decides by the extension.',
  },
  'max.record.bytes': {
    type: 'int',
    default: '1000000',
    min: 1,
    max: 256 << 20,
    documentation: 'A longer line, row or binary file is an invalid record.',
  },
  'csv.first.row.as.header': {
    type: 'boolean',
    default: 'false',
    documentation: 'Whether the first row names the fields. Otherwise they are column01 and so on.',
  },
  'csv.separator.char': {
    type: 'int',
    default: '44',
    min: 1,
    max: 127,
    documentation: 'The ASCII code of the separator: 44 is a comma, and 9 a tab.',
  },
  'value.schema': {
    type: 'string',
    default: '',
    documentation: 'The fields to take from each row or JSON object, and their types.',
  },
  'key.schema': {
    type: 'string',
    default: '',
    documentation: 'The fields that make up the key, instead of the file name.',
  },
  'schema.generation.enabled': {
    type: 'boolean',
    default: 'true',
    documentation: 'If false, `value.schema` is required.',
  },
  'cleanup.policy': {
    type: 'string',
    default: 'none',
    oneOf: ['none', 'move', 'delete'],
    isCaseInsensitive: true,
    aliases: ['ftps.cleanup.policy'],
    documentation: 'What happens to a file once all of its records are committed.',
  },
  'finished.path': {
    type: 'string',
    default: '',
    aliases: ['ftps.finished.path'],
    documentation: 'The directory to which the cleanup policy `move` moves files.',
  },
  'error.path': {
    type: 'string',
    default: '',
    aliases: ['ftps.error.path'],
    documentation: 'Receives files with skipped records, unless `cleanup.policy` is `none`.',
  },
  'behavior.on.error': {
    type: 'string',
    default: 'fail',
    oneOf: ['fail', 'log', 'ignore'],
    isCaseInsensitive: true,
    aliases: ['ftps.behavior.on.error'],
    documentation: 'Unless `fail`, skips invalid records despite `errors.tolerance`.',
  },
} as const satisfies ConfigKeys

export type DirectoryConfig = ConfigOf<typeof directoryKeys>

/** How long a file must be unchanged before its end counts as the end of a record. */
export function settledAgeMs(config: DirectoryConfig): number {
  return config['naru.unterminated.age.ms'] ?? (config['file.minimum.age.ms'] === 0 ? 0 : 60_000)
}

export function validateDirectory(config: DirectoryConfig): ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const check = (key: keyof DirectoryConfig, isValid: boolean, expectation: string) => {
    if (!isValid)
      problems.push({ key, message: `${key} must ${expectation}, got '${config[key]}'` })
  }
  problems.push(...validatePattern(config['input.file.pattern']))
  check(
    'csv.separator.char',
    ![10, 13, 34].includes(config['csv.separator.char']),
    'be a separator',
  )
  if (config['cleanup.policy'] === 'move')
    check('finished.path', config['finished.path'] !== '', 'be set if cleanup.policy is move')
  for (const key of ['finished.path', 'error.path'] as const) {
    const isInput = normalize(`${config[key]}/`) === normalize(`${config['input.path']}/`)
    check(key, config[key] === '' || !isInput, 'differ from input.path')
  }
  const isDeclared = config['schema.generation.enabled'] || config['value.schema'] !== ''
  check('value.schema', isDeclared, 'be set if schema.generation.enabled is false')
  for (const key of ['key.schema', 'value.schema'] as const) {
    try {
      parseDeclaredSchema(config[key])
    } catch (error) {
      problems.push({ key, message: `${key} is invalid: ${(error as Error).message}` })
    }
  }
  if (config['file.tail']) {
    check('cleanup.policy', config['cleanup.policy'] === 'none', 'be none with file.tail')
    check('file.format', config['file.format'] !== 'binary', 'have records with file.tail')
  }
  return problems
}

export function validateSftp(config: ConfigOf<typeof sftpKeys>): ConfigProblem[] {
  const problems: ConfigProblem[] = []
  if (config['sftp.host.key'].some((text) => parseHostKey(text) === undefined)) {
    const message = 'sftp.host.key must list keys such as ssh-ed25519 AAAA..., or SHA256:...'
    problems.push({ key: 'sftp.host.key', message })
  }
  if (config['sftp.private.key'] !== '' && config['sftp.private.key.file'] !== '') {
    const key = 'sftp.private.key.file'
    problems.push({ key, message: `${key} cannot be combined with sftp.private.key` })
  }
  if (
    config['sftp.password'] === '' &&
    config['sftp.private.key'] + config['sftp.private.key.file'] === ''
  )
    problems.push({
      key: 'sftp.password',
      message: 'sftp.password or sftp.private.key is required',
    })
  return problems
}

function validatePattern(pattern: string): ConfigProblem[] {
  const key = 'input.file.pattern'
  try {
    compileNamePattern(pattern)
    return []
  } catch (error) {
    return [{ key, message: `${key} must be an RE2 expression: ${(error as Error).message}` }]
  }
}
