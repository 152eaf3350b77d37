// Handlers that block the event loop of this process, with locks of a few seconds.
import { afterAll, beforeAll, expect, it } from 'vitest'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { numbered, QueueFixture } from '../support/queue-fixture.ts'
import { TestCluster } from '../support/test-cluster.ts'

let cluster: TestCluster

beforeAll(async () => {
  const settings = { ...smallInternalTopics, 'group.share.min.record.lock.duration.ms': '1000' }
  cluster = await TestCluster.start({ size: 1, settings })
})

afterAll(() => cluster?.[Symbol.asyncDispose]())

const block = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)

function create(lockMs: number, configs: Record<string, string> = {}) {
  return QueueFixture.create(cluster.bootstrap, {
    configs: { 'share.record.lock.duration.ms': `${lockMs}`, ...configs },
  })
}

it('a worker runs one job at a time by default', async () => {
  const jobs = await create(30_000)
  await jobs.send(numbered(4))
  const first = Promise.withResolvers<void>()
  await jobs.work(() => first.promise)
  await jobs.until('the first job', () => jobs.started.length > 0)
  await jobs.work()
  await jobs.confirmed(3)
  first.resolve()
})

it('handlers that block in one tick keep the locks of all queues of their process', async () => {
  // The second attempt is the last, so an expired lock makes a dead letter that nothing can undo.
  const configs = { 'share.delivery.count.limit': '2', 'naru.share.retry.backoff.ms': '0' }
  const queues = [await create(9_000, configs), await create(9_000, configs)]
  const resumptions: (() => void)[] = []
  for (const [index, jobs] of queues.entries()) {
    const count = index === 0 ? 16 : 1
    await jobs.send(numbered(count))
    await jobs.work(
      async ({ deliveryCount }) => {
        if (deliveryCount === 1) throw new Error('failed')
        await new Promise<void>((resolve) => resumptions.push(resolve))
        block(800)
      },
      { concurrency: 16, onError() {} },
    )
    await jobs.until('the last attempts', () => jobs.started.length === 2 * count)
  }
  for (const resume of resumptions) setImmediate(resume)
  await Promise.all([queues[0]?.confirmed(16), queues[1]?.confirmed(1)])
  expect(queues.flatMap(({ errors }) => errors)).toEqual([])
})

it('a job that blocks beyond its lock runs once if no other worker takes it', async () => {
  const jobs = await create(4_000)
  // The quick jobs make the worker fetch ahead, so their locks expire too.
  const values = [...numbered(50), 'slow', ...numbered(50, 'later')]
  await jobs.send(values)
  await jobs.work(({ value }) => value === 'slow' && block(5_000))
  await jobs.confirmed(values.length)
  expect(jobs.deliveries.toSorted()).toEqual(values.map((value) => `${value}#1`).sort())
  expect(jobs.errors).toEqual([])
})
