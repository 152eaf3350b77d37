import { fromJSON, loadSync, type MessageTypeDefinition } from '@grpc/proto-loader'
import { kafkaErrors } from '@naru/model'
import { protoDirectory } from '@naru/proto'
import { describe, expect, it } from 'vitest'
import { statusOf } from './error-map.ts'
import { type StatusCodeName, statusCodes } from './status-codes.ts'

const {
  INVALID_REQUEST,
  LEADER_NOT_AVAILABLE,
  NONE,
  NOT_CONTROLLER,
  NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  REQUEST_TIMED_OUT,
  THROTTLING_QUOTA_EXCEEDED,
  TOPIC_ALREADY_EXISTS,
  UNKNOWN_SERVER_ERROR,
  VOTER_NOT_FOUND,
} = kafkaErrors

describe('Kafka error mapping', () => {
  it.each(Object.values(kafkaErrors))('$name has an explicit status code', (error) => {
    const { code } = statusOf(error, 'r')
    expect(code).not.toBe(statusCodes.UNKNOWN)
    expect(code === statusCodes.OK).toBe(error === NONE)
  })

  const expectedCodes: readonly [keyof typeof kafkaErrors, StatusCodeName][] = [
    ['UNKNOWN_TOPIC_OR_PARTITION', 'NOT_FOUND'],
    ['TOPIC_ALREADY_EXISTS', 'ALREADY_EXISTS'],
    ['NOT_LEADER_OR_FOLLOWER', 'FAILED_PRECONDITION'],
    ['NOT_CONTROLLER', 'FAILED_PRECONDITION'],
    ['LEADER_NOT_AVAILABLE', 'UNAVAILABLE'],
    ['NOT_ENOUGH_REPLICAS', 'UNAVAILABLE'],
    ['REQUEST_TIMED_OUT', 'DEADLINE_EXCEEDED'],
    ['OFFSET_OUT_OF_RANGE', 'OUT_OF_RANGE'],
    ['MESSAGE_TOO_LARGE', 'INVALID_ARGUMENT'],
    ['POLICY_VIOLATION', 'INVALID_ARGUMENT'],
    ['TOPIC_AUTHORIZATION_FAILED', 'PERMISSION_DENIED'],
    ['SASL_AUTHENTICATION_FAILED', 'UNAUTHENTICATED'],
    ['THROTTLING_QUOTA_EXCEEDED', 'RESOURCE_EXHAUSTED'],
    ['REBALANCE_IN_PROGRESS', 'ABORTED'],
    ['CONCURRENT_TRANSACTIONS', 'ABORTED'],
    ['CORRUPT_MESSAGE', 'DATA_LOSS'],
    ['KAFKA_STORAGE_ERROR', 'UNAVAILABLE'],
    ['UNKNOWN_SERVER_ERROR', 'INTERNAL'],
  ]
  it.each(expectedCodes)('%s maps to %s', (name, code) => {
    expect(statusOf(kafkaErrors[name], 'r').code).toBe(statusCodes[code])
  })

  it('omits RetryInfo when the call must go to another broker', () => {
    const { details } = statusOf(NOT_CONTROLLER.withDetails({ metadata: { leader_id: '2' } }), 'r')
    expect(details.map(({ type }) => type)).not.toContain('RetryInfo')
    expect(details[0]).toMatchObject({ metadata: { kafka_code: '41', leader_id: '2' } })
  })

  it('adds RetryInfo to transient errors', () => {
    const retry = (failure: Parameters<typeof statusOf>[0]) =>
      statusOf(failure, 'r').details.find(({ type }) => type === 'RetryInfo')
    expect(retry(LEADER_NOT_AVAILABLE)).toMatchObject({ retryAfterMs: 100 })
    expect(retry(THROTTLING_QUOTA_EXCEEDED.withDetails({ retryAfterMs: 2_500 }))).toMatchObject({
      retryAfterMs: 2_500,
    })
    expect(retry(TOPIC_ALREADY_EXISTS)).toBeUndefined()
  })

  it.each([REQUEST_TIMED_OUT, NOT_ENOUGH_REPLICAS_AFTER_APPEND])(
    '$name reports an unknown outcome',
    (error) => {
      expect(statusOf(error, 'r').details[0]).toMatchObject({
        metadata: { outcome: 'UNKNOWN' },
      })
    },
  )

  it('defaults the message to the error description', () => {
    expect(statusOf(VOTER_NOT_FOUND, 'r').message).toBe('The replica is not a voter')
    expect(statusOf(VOTER_NOT_FOUND.withMessage('No 7'), 'r').message).toBe('No 7')
  })
})

describe('encoded status details', () => {
  const options = { longs: Number, defaults: true }
  const field = (type: string, id: number) => ({ type, id })
  const details = { rule: 'repeated', ...field('Any', 3) }
  const status = { code: field('int32', 1), message: field('string', 2), details }
  const any = { typeUrl: field('string', 1), value: field('bytes', 2) }
  const definitions = {
    ...fromJSON({ nested: { Status: { fields: status }, Any: { fields: any } } } as never, options),
    // The definitions that clients get through reflection.
    ...loadSync('google/rpc/error_details.proto', {
      ...options,
      includeDirs: [protoDirectory],
    }),
  }
  const decode = (type: string, bytes: Buffer) =>
    (definitions[type] as MessageTypeDefinition<object, object>).deserialize(bytes) as never

  it('decode as google.rpc.Status', () => {
    const message = 'Größe: 日本'
    const failures = [
      INVALID_REQUEST.withMessage(message).withDetails({
        field: 'node_id',
        metadata: { topic: 'a'.repeat(300) },
      }),
      LEADER_NOT_AVAILABLE.withMessage(message).withDetails({ retryAfterMs: 61_250 }),
    ]
    const decoded = failures.map((failure) => {
      const { code, detailsBytes } = statusOf(failure, 'abc')
      const status: {
        code: number
        message: string
        details: { typeUrl: string; value: Buffer }[]
      } = decode('Status', detailsBytes)
      expect(status).toMatchObject({ code, message })
      return Object.fromEntries(
        status.details.map(({ typeUrl, value }) => {
          const type = typeUrl.replace(/^type\.googleapis\.com\//, '')
          return [type.replace('google.rpc.', ''), decode(type, value)]
        }),
      )
    })
    const request = { RequestInfo: { requestId: 'abc' } }
    expect(decoded).toEqual([
      {
        ErrorInfo: {
          reason: 'INVALID_REQUEST',
          domain: 'naru.dev',
          metadata: { kafka_code: '42', topic: 'a'.repeat(300) },
        },
        BadRequest: { fieldViolations: [{ field: 'node_id', description: message }] },
        Help: { links: [{ description: 'naru errors INVALID_REQUEST', url: '' }] },
        ...request,
      },
      {
        ErrorInfo: {
          reason: 'LEADER_NOT_AVAILABLE',
          domain: 'naru.dev',
          metadata: { kafka_code: '5' },
        },
        RetryInfo: { retryDelay: { seconds: 61, nanos: 250_000_000 } },
        Help: { links: [{ description: 'naru errors LEADER_NOT_AVAILABLE', url: '' }] },
        ...request,
      },
    ])
  })

  it('fit in a trailer regardless of the message length', () => {
    const { detailsBytes, message } = statusOf(
      UNKNOWN_SERVER_ERROR.withMessage('x'.repeat(100_000)).withDetails({ field: 'f' }),
      'r',
    )
    expect(detailsBytes.length).toBeLessThan(4_096)
    expect(message.length).toBeLessThanOrEqual(1_000)
  })
})
