import type { Client } from '@naru/client'
import { SimulatedClock } from '@naru/fakes'
import { measured } from '@naru/monitoring'
import { HttpError } from '@naru/service-kit'
import { expect, it, vi } from 'vitest'
import { readGroups } from './group-facts.ts'
import { Latest } from './latest.ts'
import { readConnect, withActiveTopics } from './service-facts.ts'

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
