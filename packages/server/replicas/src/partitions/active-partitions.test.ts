import { SimulatedClock } from '@naru/fakes'
import { idOf } from '@naru/metadata/testing'
import { expect, it } from 'vitest'
import { ActivePartitions, maxReports } from './active-partitions.ts'

it.each([2, 5])('keeps the latest reports of %i times as many as it has room for', (factor) => {
  const active = new ActivePartitions(new SimulatedClock())
  const numbers = Array.from({ length: factor * maxReports }, (_, partition) => partition)
  for (const partition of numbers) active.report({ topicId: idOf(2), partition })
  expect(active.list().map(({ partition }) => partition)).toEqual(numbers.slice(-maxReports))
})
