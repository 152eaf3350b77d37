/** Classifies the errors of the AWS SDK, and names their remedies. */
import type { S3ServiceException } from '@aws-sdk/client-s3'
import type { ObjectStoreErrorCode } from '@naru/base'

export interface Failure {
  readonly code: ObjectStoreErrorCode
  readonly reason: string
}

const keys = 'naru.remote.storage.s3.access.key.id and naru.remote.storage.s3.secret.access.key'
const checkCredentials = `Check ${keys}, or the AWS credentials of the environment`
const checkRegion = 'Set naru.remote.storage.s3.region to the region of the bucket'
const checkEndpoint = 'Check naru.remote.storage.s3.endpoint and the state of the store'
const checkKmsKey = 'Check the key of naru.remote.storage.s3.encryption, and its state in KMS'

const remedies = new Map([
  ['CredentialsProviderError', `Set ${keys}, or provide AWS credentials in the environment`],
  ['InvalidAccessKeyId', checkCredentials],
  ['SignatureDoesNotMatch', checkCredentials],
  ['InvalidToken', checkCredentials],
  ['ExpiredToken', checkCredentials],
  [
    'AccessDenied',
    `${checkCredentials}. They need s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject`,
  ],
  ['RequestTimeTooSkewed', "Correct the clock of the broker's host"],
  ['NoSuchBucket', 'Create the bucket, or correct naru.remote.storage.url'],
  ['PermanentRedirect', checkRegion],
  ['AuthorizationHeaderMalformed', checkRegion],
  ['NotImplemented', 'Use a store, or a version of it, with conditional writes'],
  ['NotEncrypted', 'Use a store with that encryption, or unset naru.remote.storage.s3.encryption'],
  ['KMS.NotFoundException', checkKmsKey],
  ['KMS.DisabledException', checkKmsKey],
  ['KMS.KMSInvalidStateException', checkKmsKey],
  ['InvalidStorageClass', 'Set naru.remote.storage.s3.storage.class to a class of this store'],
])

/** Errors with a 4xx status that a retry can overcome. */
const transientNames = [
  'RequestTimeout',
  'BadDigest',
  'InvalidDigest',
  'IncompleteBody',
  'Throttling',
  'ThrottlingException',
  'KMS.ThrottlingException',
]
const transientStatuses = [408, 409, 429, 499]

export function statusOf(error: unknown): number | undefined {
  return (error as Partial<S3ServiceException>).$metadata?.httpStatusCode
}

export function classify(error: Error, isConditional: boolean): Failure {
  const { name, message } = error
  const status = statusOf(error) ?? 500
  // If-Match on a deleted object is NoSuchKey. 409 reports a concurrent conditional write.
  if (isConditional && (status === 412 || status === 409 || name === 'NoSuchKey'))
    return { code: 'CONFLICT', reason: 'the object has changed' }
  const isTransient = transientNames.includes(name) || transientStatuses.includes(status)
  const isRejected = remedies.has(name) || (status >= 300 && status < 500 && !isTransient)
  const firstLine = message.split('\n', 1)[0]?.slice(0, 300).replace(/\.$/, '')
  const detail = firstLine || (error as NodeJS.ErrnoException).code
  const label = name === 'Error' ? '' : `${name}: `
  const http = statusOf(error) === undefined ? '' : ` (HTTP ${status})`
  return {
    code: isRejected ? 'MISCONFIGURED' : 'UNAVAILABLE',
    reason: `${label}${detail}${http}. ${remedies.get(name) ?? checkEndpoint}`,
  }
}
