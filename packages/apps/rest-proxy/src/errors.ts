import { NaruError } from '@naru/client'
import { SchemaError, SchemaRegistryError, SerializationError } from '@naru/serdes'
import { HttpError } from '@naru/service-kit'

/** The values of `error_code`. Those that end in 50 or above are not Confluent's. */
export const codes = {
  kafkaBadRequest: 40002,
  idempotencyUnsupported: 40050,
  unauthorized: 40301,
  topicNotFound: 40401,
  partitionNotFound: 40402,
  consumerNotFound: 40403,
  unknownTopicOrPartition: 40403,
  formatMismatch: 40601,
  consumerExists: 40902,
  illegalState: 40903,
  offsetOutOfRange: 41650,
  keySchemaMissing: 42201,
  valueSchemaMissing: 42202,
  conversionFailed: 42203,
  invalidConsumerConfig: 42204,
  invalidSchema: 42205,
  invalidPayload: 42206,
  serializationFailed: 42207,
  invalidBatch: 42208,
  idempotencyKeyReused: 42250,
  incompatibleSchema: 42251,
  kafkaError: 50002,
  kafkaRetriable: 50003,
} as const

const kafkaCodes: Readonly<Record<string, number>> = {
  UNKNOWN_TOPIC_OR_PARTITION: codes.topicNotFound,
  UNKNOWN_TOPIC_ID: codes.topicNotFound,
  GROUP_ID_NOT_FOUND: 404,
  MESSAGE_TOO_LARGE: 413,
  RECORD_LIST_TOO_LARGE: 413,
  OFFSET_OUT_OF_RANGE: codes.offsetOutOfRange,
  ILLEGAL_GENERATION: codes.illegalState,
  UNKNOWN_MEMBER_ID: codes.illegalState,
  REBALANCE_IN_PROGRESS: codes.illegalState,
  TOPIC_AUTHORIZATION_FAILED: codes.unauthorized,
  GROUP_AUTHORIZATION_FAILED: codes.unauthorized,
  CLUSTER_AUTHORIZATION_FAILED: codes.unauthorized,
  UNKNOWN_SERVER_ERROR: codes.kafkaError,
}

/** Hides the details of an unexpected error, which remains available as the cause. */
export function toProxyError(error: unknown): HttpError {
  if (error instanceof HttpError) return error
  if (NaruError.is(error)) return fromClientError(error)
  if (error instanceof SerializationError)
    return new HttpError(codes.conversionFailed, error.message)
  if (error instanceof SchemaError) return new HttpError(codes.invalidSchema, error.message)
  if (error instanceof SchemaRegistryError)
    return new HttpError(error.retriable ? 503 : codes.serializationFailed, error.message)
  return new HttpError(500, 'Internal Server Error', { cause: error })
}

function fromClientError({ code, kafka, message, isRetriable, outcome }: NaruError): HttpError {
  const known = code === 'NARU_OVERLOADED' ? 429 : kafkaCodes[kafka?.name ?? '']
  // A 4xx promises that the request had no effect.
  if (outcome !== 'unknown' && code !== 'NARU_CLOSED' && (known !== undefined || !isRetriable))
    return new HttpError(known ?? codes.kafkaBadRequest, message)
  return new HttpError(codes.kafkaRetriable, message, { statusCode: 503 })
}

export function toV3Error(cause: unknown): HttpError {
  const error = toProxyError(cause)
  if (error.errorCode === codes.topicNotFound || error.errorCode === codes.partitionNotFound)
    return new HttpError(codes.unknownTopicOrPartition, error.message)
  return error.errorCode === codes.conversionFailed ? new HttpError(400, error.message) : error
}

export function errorBody({ errorCode, message }: HttpError) {
  return { error_code: errorCode, message }
}

export function outOfMemory(): NaruError {
  return new NaruError('NARU_OVERLOADED', 'Too many records are in flight (max.in.flight.bytes)')
}
