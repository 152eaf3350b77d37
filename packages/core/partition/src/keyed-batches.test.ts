import { createHash } from 'node:crypto'
import { isError } from '@naru/model'
import { encodeBatch, identityOfKey, isKeyed, readBatchHeader } from '@naru/records'
import { expect, it } from 'vitest'
import { keyRetentionMs, keysPerTable } from './keyed-batches.ts'
import { ProducerState } from './producer-state.ts'
import { runSteps, snapshotOf, stateOf } from './testing/producers.ts'

function batch(key: string, { timestamp = 1n, count = 1, baseOffset = 0n } = {}) {
  const record = { key: null, value: null, headers: [], timestamp }
  const identity = identityOfKey(createHash('sha256').update(key).digest())
  const records = Array.from({ length: count }, () => record)
  return readBatchHeader(encodeBatch(records, { ...identity, baseSequence: 7, baseOffset }))
}

function kindOf(state: ProducerState, key: string): string {
  const result = state.check(batch(key))
  return isError(result) ? result.name : result.kind
}

it('an idempotency key maps to a producer ID outside the allocated range', () => {
  expect(isKeyed(batch('a').producerId)).toBe(true)
  expect(isKeyed(0xffffffffffn)).toBe(false)
  expect(batch('a').producerId).not.toBe(batch('b').producerId)
})

it('a keyed batch is deduplicated despite intervening batches', () => {
  const state = new ProducerState()
  state.append(batch('a', { baseOffset: 7n }))
  state.append(batch('b'))
  const result = state.check(batch('a'))
  expect(result).toMatchObject({ kind: 'duplicate', original: { baseOffset: 7n } })
  const other = state.check(batch('a', { count: 2 }))
  expect(other).toMatchObject({ name: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
  expect(state.size).toBe(0)
})

it('keys are retained for two minutes of broker time, regardless of record timestamps', () => {
  const state = new ProducerState()
  runSteps(state.expire(1_000_000n, 1n))
  state.append(batch('old', { timestamp: 1n }))
  state.append(batch('late', { timestamp: 1n << 50n }))
  runSteps(state.expire(1_000_000n + keyRetentionMs, 1n))
  expect([kindOf(state, 'old'), kindOf(state, 'late')]).toEqual(['duplicate', 'duplicate'])
  runSteps(state.expire(1_000_000n + 2n * keyRetentionMs - 1n, 1n))
  expect(kindOf(state, 'old')).toBe('duplicate')
  runSteps(state.expire(1_000_000n + 2n * keyRetentionMs, 1n))
  expect([kindOf(state, 'old'), kindOf(state, 'late')]).toEqual(['append', 'append'])
})

it('the number of retained keys is bounded, and the oldest are evicted', () => {
  const state = new ProducerState()
  const template = batch('a')
  const first = template.producerId
  for (let n = 0; n < 2 * keysPerTable + 1; n++) {
    state.append({ ...template, producerId: first + BigInt(n) })
  }
  expect([...state.entries()].length).toBe(keysPerTable + 1)
  expect(state.check(template)).toMatchObject({ kind: 'append' })
  const producerId = first + BigInt(keysPerTable)
  expect(state.check({ ...template, producerId })).toMatchObject({ kind: 'duplicate' })
})

it('keys are restored from a snapshot', () => {
  const state = new ProducerState()
  for (const key of ['a', 'b']) state.append(batch(key, { count: 3 }))
  const restored = stateOf(snapshotOf(state))
  for (const key of ['a', 'b'])
    expect(restored.check(batch(key, { count: 3 }))).toMatchObject({ kind: 'duplicate' })
  expect(kindOf(restored, 'c')).toBe('append')
})
