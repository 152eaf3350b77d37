import { describe, expect, it } from 'vitest'
import { auditRecords, mergeAudits } from './record-audit.ts'

const clean = { lost: [], duplicated: [], outOfOrder: [] }

describe('auditRecords()', () => {
  it('passes when every acknowledged record is read once and in order', () => {
    expect(auditRecords([0, 1, 2], [0, 1, 2])).toEqual(clean)
  })

  it('allows unacknowledged records to be present or absent', () => {
    expect(auditRecords([0, 3], [0, 2, 3])).toEqual(clean)
  })

  it('detects lost records in the middle and at the end', () => {
    expect(auditRecords([0, 1, 2, 3], [0, 2])).toEqual({ ...clean, lost: [1, 3] })
  })

  it('detects duplicates without reporting them as out of order', () => {
    expect(auditRecords([0, 1, 2], [0, 1, 2, 1, 2])).toEqual({ ...clean, duplicated: [1, 2] })
  })

  it('detects out-of-order records', () => {
    expect(auditRecords([0, 1, 2], [0, 2, 1])).toEqual({ ...clean, outOfOrder: [1] })
  })
})

it('mergeAudits() deduplicates findings', () => {
  const first = { lost: [1, 2], duplicated: [], outOfOrder: [4] }
  const second = { lost: [2, 3], duplicated: [5], outOfOrder: [] }
  expect(mergeAudits(first, second)).toEqual({ lost: [1, 2, 3], duplicated: [5], outOfOrder: [4] })
})

it('checks the order within each partition', () => {
  expect(auditRecords([0, 1, 2, 3], [1, 3, 2, 0], 2).outOfOrder).toEqual([0])
})

it('lists merged losses in order, although one reader got the first records', () => {
  const acknowledged = [0, 1, 2]
  const merged = mergeAudits(auditRecords(acknowledged, [0]), auditRecords(acknowledged, []))
  expect(merged.lost).toEqual(acknowledged)
})
