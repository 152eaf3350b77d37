import { S3ServiceException } from '@aws-sdk/client-s3'
import { ConnectError, RetriableError } from '@naru/connect-api'

const credentialsHint = 'Check aws.access.key.id and aws.secret.access.key.'
const regionHint = 'Set s3.region to the region of the bucket.'

const hints: Readonly<Record<string, string>> = {
  CredentialsProviderError: 'Set aws.access.key.id and aws.secret.access.key.',
  InvalidAccessKeyId: credentialsHint,
  SignatureDoesNotMatch: credentialsHint,
  AccessDenied:
    'Allow s3:ListBucket, s3:GetObject, s3:PutObject, s3:DeleteObject and s3:AbortMultipartUpload.',
  NoSuchBucket: 'Create the bucket, or correct s3.bucket.name.',
  PermanentRedirect: regionHint,
  AuthorizationHeaderMalformed: regionHint,
  NotImplemented: 'The store must support multipart uploads and If-None-Match.',
}

/** Client errors that a restarted task overcomes. */
const transient = ['NoSuchUpload', 'RequestTimeout', 'ExpiredToken', 'RequestTimeTooSkewed']

export function statusOf(error: unknown): number | undefined {
  return error instanceof S3ServiceException ? error.$metadata.httpStatusCode : undefined
}

/** @param subject What failed, such as `Reading s3://bucket/key`. */
export function describeFailure(subject: string, cause: Error): ConnectError {
  const status = statusOf(cause) ?? 500
  const hint = hints[cause.name]
  const detail = cause.message || (cause as NodeJS.ErrnoException).code
  const message = `${subject} failed: ${cause.name === 'Error' ? '' : `${cause.name}: `}${detail}`
  if (hint !== undefined) return new ConnectError(message, { cause, hint })
  if (status < 500 && status !== 429 && !transient.includes(cause.name))
    return new ConnectError(message, { cause })
  return new RetriableError(message, { cause, hint: 'Check store.url and the state of the store.' })
}
