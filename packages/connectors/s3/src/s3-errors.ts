import type { S3ServiceException } from '@aws-sdk/client-s3'
import { ConnectError, RetriableError } from '@naru/connect-api'

const credentialsHint = 'Check aws.access.key.id and aws.secret.access.key.'
const providerHint =
  "Check the provider of the worker's AWS credentials, or set aws.access.key.id and aws.secret.access.key."
const regionHint = 'Set s3.region to the region of the bucket.'

const hints: Readonly<Record<string, string>> = {
  InvalidAccessKeyId: credentialsHint,
  SignatureDoesNotMatch: credentialsHint,
  AccessDenied:
    'Allow s3:ListBucket and s3:GetObject; for a sink also s3:PutObject, s3:DeleteObject and ' +
    's3:AbortMultipartUpload; and for a role sts:AssumeRole.',
  NoSuchBucket: 'Create the bucket, or correct s3.bucket.name.',
  PermanentRedirect: regionHint,
  AuthorizationHeaderMalformed: regionHint,
  NotImplemented: 'The store must support multipart uploads and If-None-Match.',
}

/** Client errors that a retry or a restarted task overcomes. */
const transient = [
  'NoSuchUpload',
  'RequestTimeout',
  'ExpiredToken',
  'RequestTimeTooSkewed',
  'Throttling',
  'ThrottlingException',
  'KMS.ThrottlingException',
  'BadDigest',
  'IncompleteBody',
  // The token service could not reach the issuer of a web identity.
  'IDPCommunicationErrorException',
]

/** The HTTP status of an error of S3 or of the token service. */
function statusOf(error: unknown): number | undefined {
  return (error as Partial<S3ServiceException>).$metadata?.httpStatusCode
}

/** @param subject What failed, such as `Reading s3://bucket/key`. */
export function describeFailure(subject: string, cause: Error): ConnectError {
  const status = statusOf(cause) ?? 500
  const hint = hints[cause.name]
  const detail = cause.message || (cause as NodeJS.ErrnoException).code
  const message = `${subject} failed: ${cause.name === 'Error' ? '' : `${cause.name}: `}${detail}`
  // The SDK reports a provider that is down just like one that does not exist.
  if (cause.name === 'CredentialsProviderError')
    return new RetriableError(message, { cause, hint: providerHint })
  if (hint !== undefined) return new ConnectError(message, { cause, hint })
  if (status < 500 && status !== 429 && !transient.includes(cause.name))
    return new ConnectError(message, { cause })
  return new RetriableError(message, { cause, hint: 'Check store.url and the state of the store.' })
}

/** Also true if the SDK has corrected its clock, or dropped cached keys, because of the error. */
export function isWorthRepeating(failure: unknown): boolean {
  const { clockSkewCorrected, credentialsInvalidated } = Object(Object(failure).cause?.$metadata)
  return failure instanceof RetriableError || Boolean(clockSkewCorrected || credentialsInvalidated)
}

/** Resolves with undefined if the request fails with one of the statuses. */
export async function unless<Result>(statuses: readonly number[], request: Promise<Result>) {
  try {
    return await request
  } catch (error) {
    if (statuses.includes(statusOf(error) ?? 0)) return undefined
    throw error
  }
}
