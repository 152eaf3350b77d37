import { expect, it } from 'vitest'
import { decodeRejection, encodeRejection } from './quorum-operations.ts'

it.each([
  [undefined, ''],
  ['lagging', 'lagging'],
  ['transferInProgress', 'handingOver'],
] as const)('encodes the rejection %s as "%s"', (reason, wireName) => {
  const payload = encodeRejection(reason)
  expect(payload.toString()).toContain(wireName)
  expect(decodeRejection(payload)).toBe(reason)
})
