import { expect, it } from 'vitest'
import { countsOf, mergeReports, noticesOf, Reporter } from './query-report.ts'

const at = (offset: bigint) => ({ topic: 'orders', partition: 1, offset })

it('the reports of two servers add up, with the latest reason of each kind', () => {
  const [first, second] = [new Reporter(), new Reporter()]
  first.add({ stage: 'deserialize', message: 'Not JSON', position: at(7n) }, 2000)
  second.add({ stage: 'write', message: 'Too large', position: at(3n) }, 1000)
  second.add({ stage: 'late', message: 'Closed', position: at(4n), count: 5 }, 1000)
  for (const [index, reporter] of [first, second].entries())
    reporter.add({ stage: 'warning', message: `Row ${index} is odd`, position: undefined }, index)
  const report = mergeReports([first.report, second.report])
  expect(countsOf(report)).toEqual({ skippedRecords: 2, lateRecords: 5, failedExpressions: 0 })
  expect(noticesOf(report).map(({ message }) => message)).toEqual([
    'At 1970-01-01T00:00:00Z: Row 1 is odd',
    '2 skipped rows. The latest, at 1970-01-01T00:00:02Z: Not JSON (orders-1 at offset 7)',
    '5 late rows. The latest, at 1970-01-01T00:00:01Z: Closed (orders-1 at offset 4)',
  ])
})

it('many different warnings neither grow a report nor displace its counts', () => {
  const reporter = new Reporter()
  for (let index = 0; index < 100; index++)
    reporter.add({ stage: 'warning', message: `T${index}`, position: undefined }, 0)
  reporter.add({ stage: 'evaluate', message: 'Overflow', position: undefined }, 0)
  expect(noticesOf(reporter.report)).toHaveLength(21)
  expect(countsOf(reporter.report).failedExpressions).toBe(1)
})
