import { expect, it } from 'vitest'
import { validateRecords } from './record-validation.ts'

it('rejects a record that is delayed by more than 365 days', () => {
  const validate = (time: string) => {
    const headers = [{ key: 'naru.deliver.at.ms', value: Buffer.from(time) }]
    return validateRecords({ timestamps: [0n], headers: [headers] }, 1_800_000_000_000)
  }
  expect(validate('1831536000000')).toBeUndefined()
  expect(validate('1831536000001')).toBe(
    'Header naru.deliver.at.ms must be <= 1831536000000 (in 365 days), got 1831536000001',
  )
  expect(validate('9'.repeat(1_000))).toContain('must be <=')
})

it('rejects a delivery time in epoch seconds', () => {
  const headers = [{ key: 'naru.deliver.at.ms', value: Buffer.from('1800000060') }]
  const records = { timestamps: [0n], headers: [headers] }
  expect(validateRecords(records, 1_800_000_000_000)).toContain('must be epoch milliseconds')
})
