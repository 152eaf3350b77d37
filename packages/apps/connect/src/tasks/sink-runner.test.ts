import { silentLogger } from '@naru/base'
import { batchApi } from '@naru/client/internal'
import { RetriableError } from '@naru/connect-api'
import { SimulatedClock } from '@naru/fakes'
import { expect, it, type Mock, vi } from 'vitest'
import { testPlanner } from '../testing/planner.ts'
import { runSink } from './sink-runner.ts'

const commitIntervalMs = 5000
const position = { topic: 't', partition: 0, offset: 3n }
const converter = 'org.apache.kafka.connect.storage.StringConverter'

/** Runs a sink that receives no records for ten commit intervals after each assignment. */
async function runIdle(commit: Mock, assignments: number): Promise<void> {
  const clock = new SimulatedClock()
  const planner = testPlanner({ 'key.converter': converter, 'value.converter': converter })
  const plan = await planner.plan({ name: 'a', 'connector.class': 'TestSink', topics: 't' })
  const guard = {
    mark: async (offsets: Iterable<object>) =>
      [...offsets].map((offset) => ({ ...offset, history: 0, topicTag: 'tag' })),
    findMismatch() {},
    requireSameHistory() {},
  }
  const client = {
    [batchApi]: { historyGuard: () => guard },
    admin: { groups: { offsets: async () => [] } },
    consumer: ({ onAssigned }: { onAssigned(partitions: object[]): Promise<void> }) => ({
      commit: async (offsets: object[]) => offsets.length > 0 && commit(offsets),
      pastMarkers() {},
      async *batches() {
        for (let count = 0; count < assignments; count++) {
          await onAssigned([position])
          await clock.sleep(10 * commitIntervalMs)
        }
        yield* []
      },
    }),
  }
  using resources = new DisposableStack()
  const host = { planner, config: { 'offset.flush.interval.ms': commitIntervalMs } }
  const task = { plan, spec: { connector: 'a' }, context: { resources }, logger: silentLogger }
  const { signal } = new AbortController()
  await clock.drive(runSink({ ...task, host, client, clock, signal } as never))
}

it.each([1, 2])('an idle sink commits once for each of %i assignments', async (assignments) => {
  const commit = vi.fn()
  await runIdle(commit, assignments)
  expect(commit.mock.calls).toMatchObject(Array(assignments).fill([[position]]))
})

it('an idle sink repeats a commit that has failed', async () => {
  const commit = vi.fn().mockRejectedValueOnce(new RetriableError('No coordinator'))
  await runIdle(commit, 1)
  expect(commit).toHaveBeenCalledTimes(2)
})
