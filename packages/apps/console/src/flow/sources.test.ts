import type { Client } from '@naru/client'
import { SimulatedClock } from '@naru/fakes'
import { measured } from '@naru/monitoring'
import { type Caller, HttpError } from '@naru/service-kit'
import { expect, it, vi } from 'vitest'
import type { ConsoleContext } from '../context.ts'
import { fine, outageFrame, type Row, stepStart } from '../trends/frame.ts'
import { TrendStore } from '../trends/trend-store.ts'
import { readGroups } from './group-facts.ts'
import { Latest } from './latest.ts'
import { readConnect, withActiveTopics } from './service-facts.ts'
import { FlowSources } from './sources.ts'

it('a slow source delays one request, and a failed one gives no message', async () => {
  const clock = new SimulatedClock()
  const response = Promise.withResolvers<object>()
  const read = vi.fn(() => response.promise)
  const latest = new Latest(clock, read)
  const first = latest.get()
  await clock.drive(first)
  expect([await first, await latest.get()]).toEqual(['pending', 'pending'])
  response.reject(new Error('cannot read topic secret'))
  await response.promise.catch(() => {})
  expect(await latest.get()).toBe('unavailable')
  expect(read).toHaveBeenCalledOnce()
})

it('a denied source is asked once a minute', async () => {
  const clock = new SimulatedClock()
  const read = vi.fn(async () => 'forbidden' as const)
  const latest = new Latest(clock, read)
  for (let second = 0; second <= 60; second++) {
    expect(await latest.get()).toBe('forbidden')
    await clock.drive(clock.sleep(1000))
  }
  expect(read).toHaveBeenCalledTimes(2)
})

it("reads the connectors of a worker that has only Kafka's routes", async () => {
  const connector = (type: string, config: object) => ({
    info: { config },
    status: { type, connector: { state: 'RUNNING' }, tasks: [{ state: 'RUNNING' }] },
  })
  const responses: Record<string, object> = {
    '/connectors?expand=status&expand=info': {
      'a/b': connector('source', {}),
      listed: connector('sink', { topics: 'x, y', 'consumer.override.group.id': 'own' }),
      untracked: connector('sink', { 'topics.regex': '.*' }),
    },
    '/connectors/a%2Fb/topics': { 'a/b': { topics: ['x'] } },
  }
  const call = async (path: string) => responses[path] ?? Promise.reject(new HttpError(404, ''))
  expect(await withActiveTopics(call, await readConnect(call))).toMatchObject({
    storageTopics: [],
    connectors: [
      { name: 'a/b', writes: ['x'] },
      { reads: ['x', 'y'], groupId: 'own' },
      { reads: [], groupId: 'connect-untracked' },
    ],
  })
})

it('measures the lag in 1,000 topics at once, from the log start if that is later', async () => {
  const all = Array.from({ length: 1000 }, (_, index) => ({ topic: `t-${index}`, partition: 0 }))
  const admin = {
    groups: {
      list: async () => [{ groupId: 'g', type: 'classic', protocolType: '', state: 'Empty' }],
      offsets: async () => all.map((entry, index) => ({ ...entry, offset: BigInt(index) })),
    },
    listTopics: async () => [...all.map(({ topic }) => ({ name: topic })), { name: 'idle' }],
    availableStartOffsets: async () => all.map((entry) => ({ ...entry, start: 3n })),
    availableEndOffsets: vi.fn(async (_: unknown[]) =>
      all.slice(0, -1).map((entry) => ({ ...entry, end: 10n })),
    ),
  }
  const { groups } = await readGroups({ admin } as unknown as Client)
  const lags = ['t-0', 't-4', 't-20', 't-999'].map((topic) => groups[0]?.lags.get(topic))
  expect(lags).toEqual([measured(7), measured(6), measured(0), null])
  expect(admin.availableEndOffsets.mock.calls.map(([topics]) => topics.length)).toEqual([1000])
})

it('a visible topic has the rate of the latest step of the trends, while that is current', async () => {
  const [clock, store] = [new SimulatedClock(), new TrendStore()]
  const recorded = { batched: 10, opened: 0, started: 0, hidden: 7 }
  const live = { batched: measured(0), opened: null, started: measured(3) }
  const rows = Object.entries(recorded).map(([name, rate]): Row => [name, rate, 0])
  store.record(
    { ...outageFrame(stepStart(fine, clock.now())), responses: 1, topics: rows },
    clock.now(),
  )
  const topics = Object.entries(live).map(([topic, records]) => ({ topic, rate: { records } }))
  const sources = new FlowSources({
    clock,
    config: { 'connect.url': '', 'mirror.url': '', 'sql.url': '' },
    trends: { store },
    monitors: { of: () => ({ observe: async () => ({ snapshot: { topics } }) }) },
  } as unknown as ConsoleContext)
  const ratesAfterStep = async () => {
    await clock.drive(clock.sleep(fine.stepMs))
    return (await sources.read({} as Caller)).topics.map(({ rate }) => rate?.value)
  }
  expect(await ratesAfterStep()).toEqual([10, 0, 3])
  expect(await ratesAfterStep()).toEqual([0, undefined, 3])
})
