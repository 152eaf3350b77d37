import { TimeSlicer } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import type { apis, ResponseOf } from '@naru/protocol'
import { expect, it } from 'vitest'
import { BatchExecutor } from '../batch-executor.ts'
import { describeProducers } from './describe-producers.ts'

/** Describes `count` partitions that each have `size` producers. */
async function describePartitions(count: number, size: number) {
  const clock = new SimulatedClock()
  const producers = {
    size,
    *latest(limit: number) {
      yield
      return Array(Math.min(size, limit)).fill({ producerId: 1n, batches: [] })
    },
  }
  const replica = { producers: async () => producers, deps: { slicer: new TimeSlicer(clock) } }
  const handler = describeProducers({
    executor: new BatchExecutor(clock),
    partitions: { getLeader: () => replica } as never,
  })
  const topics = [{ name: 'orders', partitionIndexes: [...Array(count).keys()] }]
  const response = await handler.handle({ topics }, {} as never)
  return (response as ResponseOf<typeof apis.describeProducers>).topics[0]?.partitions.map(
    ({ activeProducers, errorMessage }) => [activeProducers.length, errorMessage],
  )
}

it.each([
  [1, 10_000, 10_000, null],
  [1, 1_000_000, 10_000, 'Listed 10000 of 1000000 producers'],
  [100, 1_000_000, 500, 'Listed 500 of 1000000 producers'],
])('of %i partitions with %i producers, lists %i each', async (count, size, listed, message) => {
  expect(await describePartitions(count, size)).toEqual(Array(count).fill([listed, message]))
})
