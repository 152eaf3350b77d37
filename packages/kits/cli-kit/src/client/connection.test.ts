import { afterEach, expect, it, vi } from 'vitest'
import { bootstrapOf } from './connection.ts'

afterEach(() => vi.unstubAllEnvs())

it('falls back to the three local dev brokers when no bootstrap address is set', () => {
  vi.stubEnv('NARU_BOOTSTRAP', '')
  vi.stubEnv('KAFKA_BOOTSTRAP_SERVERS', '')
  expect(bootstrapOf({})).toMatchObject({
    text: 'localhost:9092',
    addresses: 'localhost:9092,localhost:9093,localhost:9094',
  })
  vi.stubEnv('KAFKA_BOOTSTRAP_SERVERS', 'kafka:9092')
  expect(bootstrapOf({}).addresses).toBe('kafka:9092')
  expect(bootstrapOf({ bootstrap: 'other' }).addresses).toBe('other')
})
