import type { ClientQuota, QuotaEntity } from '@naru/model'
import { expect, it } from 'vitest'
import { ClientQuotas } from './client-quotas.ts'

const key = 'producer_byte_rate'
const alice = { user: 'alice', clientId: 'app' }
const quota = (entity: QuotaEntity, rate = 1_000): ClientQuota => ({
  entity,
  values: { [key]: rate },
})

function quotasOf(all: readonly ClientQuota[], maxBuckets?: number): ClientQuotas {
  const quotas = new ClientQuotas(maxBuckets)
  quotas.load(all)
  return quotas
}

it("applies the most specific quota, in Kafka's order", () => {
  const ranked = [
    { user: 'alice', clientId: 'app' },
    { user: 'alice', clientId: null },
    { user: 'alice' },
    { user: null, clientId: 'app' },
    { user: null, clientId: null },
    { user: null },
    { clientId: 'app' },
    { clientId: null },
  ].map((entity, rank) => quota(entity, rank + 1))
  const limits = ranked.map((_, rank) => quotasOf(ranked.slice(rank)).limitOf(key, alice))
  expect(limits).toEqual([1, 2, 3, 4, 5, 6, 7, 8])
  expect(quotasOf(ranked).limitOf('consumer_byte_rate', alice)).toBeUndefined()
})

it.each([10, 1_000, 30_000])('holds a client with requests of %i bytes to its rate', (bytes) => {
  const quotas = quotasOf([quota({ user: 'alice' })])
  let nowMs = 0
  let total = 0
  for (; nowMs < 600_000; total += bytes) nowMs += 1 + quotas.charge(key, alice, bytes, nowMs)
  expect(total / nowMs).toBeCloseTo(1, 1)
})

it('allows a burst of one second, however long the client was idle', () => {
  const quotas = quotasOf([quota({ user: 'alice' })])
  expect(quotas.charge(key, alice, 1_000, 0)).toBe(0)
  expect(quotas.charge(key, alice, 3_000, 60_000)).toBe(2_000)
})

it("shares a user's quota between client ids, and gives each user the default", () => {
  const quotas = quotasOf([quota({ user: null })])
  quotas.charge(key, alice, 1_000, 0)
  expect(quotas.charge(key, { ...alice, clientId: 'other' }, 500, 0)).toBe(500)
  expect(quotas.charge(key, { ...alice, user: 'bob' }, 500, 0)).toBe(0)
})

it('repays a debt at the new rate when the quota is raised', () => {
  const quotas = quotasOf([quota({ user: 'alice' }, 1)])
  quotas.charge(key, alice, 3_000, 0)
  quotas.load([quota({ user: 'alice' })])
  expect(quotas.charge(key, alice, 0, 0)).toBe(2_000)
})

it('charges processing time as a percentage, and pauses for at most a second', () => {
  const quotas = quotasOf([{ entity: { user: 'alice' }, values: { request_percentage: 10 } }])
  expect(quotas.charge('request_percentage', alice, 150, 0)).toBe(500)
  expect(quotas.charge('request_percentage', alice, 5_000, 0)).toBe(1_000)
})

it('bounds its state without forgiving debts', () => {
  const quotas = quotasOf([quota({ clientId: null })], 10)
  quotas.charge(key, alice, 100_000, 0)
  const pauses = Array.from({ length: 1_000 }, (_, i) =>
    quotas.charge(key, { ...alice, clientId: `id-${i}` }, 10, 0),
  )
  expect(quotas.bucketCount).toBe(11)
  expect(pauses.at(-1)).toBeGreaterThan(0)
  expect(quotas.charge(key, { ...alice, clientId: 'later' }, 10, 20_000)).toBe(0)
  expect(quotas.charge(key, alice, 0, 20_000)).toBe(79_000)
})
