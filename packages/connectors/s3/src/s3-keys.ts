import type { ConfigKeys, ConfigOf, ConfigProblem } from '@naru/connect-api'

/** How to reach the bucket. The aliases are Aiven's names. */
export const s3Keys = {
  's3.bucket.name': {
    type: 'string',
    aliases: ['aws.s3.bucket.name'],
    documentation: 'The bucket.',
  },
  's3.region': {
    type: 'string',
    default: 'us-east-1',
    aliases: ['aws.s3.region'],
    documentation: 'The region of the bucket.',
  },
  'store.url': {
    type: 'string',
    default: '',
    aliases: ['aws.s3.endpoint'],
    format: { pattern: /^(https?:\/\/[^\s@]+)?$/, description: 'an HTTP URL without credentials' },
    documentation: 'The endpoint of a store other than AWS.',
  },
  's3.path.style.access.enabled': {
    type: 'boolean',
    default: 'true',
    documentation: 'Whether requests to `store.url` have the bucket in the path, not in the host.',
  },
  'aws.access.key.id': {
    type: 'string',
    default: '',
    documentation: "The access key. Without it, the worker's AWS credentials apply.",
  },
  'aws.secret.access.key': { type: 'password', default: '', documentation: 'The secret key.' },
  's3.part.size': {
    type: 'int',
    default: String(8 << 20),
    min: 5 << 20,
    max: 1 << 30,
    aliases: ['aws.s3.part.size.bytes'],
    documentation: 'The bytes that a file buffers before it uploads a part.',
  },
  's3.part.retries': {
    type: 'int',
    default: '3',
    min: 0,
    aliases: ['aws.s3.backoff.max.retries'],
    documentation: 'The retries of a request before the task restarts.',
  },
  's3.ssea.name': {
    type: 'string',
    default: '',
    oneOf: ['', 'AES256', 'aws:kms'],
    documentation: "Server-side encryption. Default: the bucket's.",
  },
  's3.sse.kms.key.id': { type: 'string', default: '', documentation: 'The key for aws:kms.' },
} as const satisfies ConfigKeys

export type S3Config = ConfigOf<typeof s3Keys>

export function validateS3Config(config: S3Config): ConfigProblem[] {
  const problems: ConfigProblem[] = []
  if ((config['aws.access.key.id'] === '') !== (config['aws.secret.access.key'] === '')) {
    const message = 'aws.access.key.id and aws.secret.access.key must be set together'
    problems.push({ key: 'aws.secret.access.key', message })
  }
  if (config['s3.sse.kms.key.id'] !== '' && config['s3.ssea.name'] !== 'aws:kms')
    problems.push({ key: 's3.ssea.name', message: 's3.sse.kms.key.id needs s3.ssea.name=aws:kms' })
  return problems
}
