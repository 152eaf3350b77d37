import { kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import { kafkaEntry } from './failure.ts'

it('explains how to locate corrupt records on the brokers and in the store', () => {
  const { remedy } = kafkaEntry(kafkaErrors.CORRUPT_MESSAGE)
  expect(remedy).toMatch(/naru cluster health.*naru storage verify/)
})
