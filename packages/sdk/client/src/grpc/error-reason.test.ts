import { encodeStatus, type StatusDetail } from '@naru/grpc-api/testing'
import { expect, it } from 'vitest'
import { errorReason } from './error-reason.ts'

const info: StatusDetail = {
  type: 'ErrorInfo',
  reason: 'VOTER_NOT_FOUND',
  domain: 'naru.dev',
  metadata: { kafka_code: '127' },
}
const retry: StatusDetail = { type: 'RetryInfo', retryAfterMs: 1_500 }

it('finds the name of the Kafka error among the details', () => {
  expect(errorReason(encodeStatus(5, 'no such voter', [retry, info]))).toBe('VOTER_NOT_FOUND')
})

it('returns undefined without an ErrorInfo of the naru.dev domain', () => {
  expect(errorReason(encodeStatus(14, 'later', [retry]))).toBeUndefined()
  expect(errorReason(encodeStatus(5, '', [{ ...info, domain: 'example.com' }]))).toBeUndefined()
  expect(errorReason(Buffer.alloc(0))).toBeUndefined()
})

it('tolerates truncated and malformed status bytes', () => {
  const encoded = encodeStatus(5, 'no such voter', [info])
  for (let end = 1; end < encoded.length; end++) errorReason(encoded.subarray(0, end))
  expect(errorReason(Buffer.from('ffffffffff', 'hex'))).toBeUndefined()
})
