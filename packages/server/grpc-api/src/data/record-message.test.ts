import { expect, it } from 'vitest'
import { validateRecords } from './record-message.ts'

it('rejects a record that is delayed by more than 365 days', () => {
  const validate = (time: string) => {
    const headers = [{ key: 'naru.deliver.at.ms', value: Buffer.from(time) }]
    return validateRecords([{ key: null, value: null, timestamp: 0n, headers }], 1_000)
  }
  expect(validate('31536001000')).toBeUndefined()
  expect(validate('31536001001')).toBe(
    'Header naru.deliver.at.ms must be <= 31536001000 (in 365 days), got 31536001001',
  )
  expect(validate('9'.repeat(1_000))).toContain('must be <=')
})
