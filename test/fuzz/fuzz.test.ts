import { expect, it } from 'vitest'
import { isExtended, seed } from '../support/run-length.ts'
import { fuzz } from './fuzz.ts'

const requests = isExtended ? 80_000 : 8_000

it(`broker survives generated requests to every API (NARU_SEED=${seed})`, async () => {
  const report = await fuzz({ requests, seed, brokers: 1 })
  expect([...report.failures.values()]).toEqual([])
  expect(report.requests).toBe(requests)
  // The following APIs succeed only with valid batches and with state learned from earlier
  // responses.
  for (const api of [
    'Produce',
    'Fetch',
    'SyncGroup',
    'OffsetCommit',
    'ConsumerGroupHeartbeat',
    'ShareGroupHeartbeat',
    'ShareFetch',
    'ShareAcknowledge',
    'AddPartitionsToTxn',
    'AddOffsetsToTxn',
    'TxnOffsetCommit',
    'EndTxn',
    'DescribeTransactions',
  ]) {
    expect(report.outcomes.get(api)?.get('ok'), api).toBeGreaterThan(0)
  }
})
