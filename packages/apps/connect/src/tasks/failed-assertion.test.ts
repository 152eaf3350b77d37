// A supervised exactly-once source with the most forgiving policies, and a recording producer.
import { AssertionError, silentLogger } from '@naru/base'
import { batchApi } from '@naru/client/internal'
import type { SourceBatch, SourceTaskContext } from '@naru/connect-api'
import { SimulatedClock } from '@naru/fakes'
import { expect, it, vi } from 'vitest'
import { testPlanner } from '../testing/planner.ts'
import { SourceMarks } from './source-marks.ts'
import { SourceWriter } from './source-writer.ts'
import { Supervisor } from './supervisor.ts'
import type { TaskHost, TaskStatus } from './task.ts'

const config = {
  name: 'a',
  'connector.class': 'TestSource',
  'value.converter': 'org.apache.kafka.connect.storage.StringConverter',
  'errors.task.restart.policy': 'always',
  'errors.tolerance': 'all',
  'transaction.boundary': 'interval',
  'transaction.boundary.interval.ms': '3600000',
}
const text = { schema: undefined, value: null }
const records = [{ topic: 'data', key: text, value: text }] as unknown as SourceBatch['records']
const offsets = [{ partition: {}, offset: { n: 1 } }]

type Context = Pick<SourceTaskContext<never>, 'offset'>
type Read = (stop: () => void, context: Context) => AsyncIterable<SourceBatch>

async function supervise(read: Read, catchUp = async () => {}) {
  const plan = await testPlanner({ 'exactly.once.source.support': 'enabled' }).plan(config)
  const resolved = async () => {}
  const transaction = { sendAll: async () => [], commit: vi.fn(resolved) }
  const producer = {
    initTransactions: resolved,
    beginTransaction: async () => transaction,
    ready: resolved,
    flush: resolved,
    [Symbol.asyncDispose]: resolved,
  }
  const marks = { addTopic: resolved, records: async () => [] } as unknown as SourceMarks
  using _ = vi.spyOn(SourceMarks, 'open').mockResolvedValue(marks)
  const connector = {
    ...plan.connector,
    read: (context: Context) => read(() => void supervisor.stop(), context),
  }
  const clock = new SimulatedClock()
  const host = {
    clock,
    logger: silentLogger,
    config: {
      'task.shutdown.graceful.timeout.ms': 60_000,
      'config.providers.reload.interval.ms': 60_000,
    },
    planner: { plan: async () => ({ ...plan, connector, topicCreation: {} }) },
    openClient: async () => ({
      producer: () => producer,
      destroy: resolved,
      [batchApi]: { historyGuard() {} },
    }),
    offsets: {
      of: async () => ({ records: () => [], copy: resolved, get() {}, list: () => [], catchUp }),
    },
    fenceZombies: resolved,
    onRecords() {},
  } as unknown as TaskHost
  const statuses: TaskStatus[] = []
  const spec = { connector: 'a', id: 0, taskCount: 1, version: 0, config }
  const supervisor = new Supervisor(host, spec, (status) => statuses.push(status))
  await clock.drive(supervisor.done)
  return { statuses, commits: transaction.commit.mock.calls.length }
}

const failedWith = (message: string) => ({
  statuses: [{ state: 'RUNNING' }, { state: 'FAILED', trace: expect.stringContaining(message) }],
  commits: 0,
})

it('a failed assertion fails a task for good, without the commit that follows other failures', async () => {
  const outcome = await supervise(async function* () {
    yield { records, offsets }
    throw new Error('wrapped', { cause: new AssertionError('broken') })
  })
  expect(outcome).toEqual(failedWith('AssertionError: broken'))
})

it('a commit between two offsets fails a task, even one that is stopping', async () => {
  using _ = vi.spyOn(SourceWriter.prototype, 'canCommit', 'get').mockReturnValue(true)
  const outcome = await supervise(async function* (stop) {
    yield { records }
    stop()
    yield { records, offsets }
  })
  expect(outcome).toEqual(failedWith('A source transaction must end at an offset'))
})

it('an exhausted source commits the records after its last offset', async () => {
  const outcome = await supervise(async function* () {
    yield { records }
  })
  expect(outcome).toEqual({ statuses: [{ state: 'RUNNING' }], commits: 1 })
})

it('a source starts with one read of the offsets, and a commit of its marks', async () => {
  const catchUp = vi.fn(async () => {})
  using commitMarks = vi.spyOn(SourceWriter.prototype, 'commitMarks')
  using write = vi.spyOn(SourceWriter.prototype, 'write')
  await supervise(async function* (_, context) {
    await context.offset({})
    yield* [{ records }, { records }]
  }, catchUp)
  expect(catchUp).toHaveBeenCalledOnce()
  expect(commitMarks).toHaveBeenCalledOnce()
  expect(commitMarks).toHaveBeenCalledBefore(write)
})
