import type { Client } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { SimulatedClock } from '@naru/fakes'
import { expect, it, vi } from 'vitest'
import type { Deployment } from './deployment.ts'
import { Session, type SessionOptions } from './session.ts'
import { StreamsGroup } from './streams-group.ts'

const { resolved } = vi.hoisted(() => ({ resolved: async () => {} }))
vi.mock('./end-offset-probe.ts', () => ({
  EndOffsetProbe: class {
    followUpstream = resolved
  },
}))
vi.mock('./position-marks.ts')
vi.mock('./streams-group.ts')
vi.mock('./task-set.ts', () => ({
  TaskSet: class {
    hasUncommittedMarks = true
    openGlobalStores = resolved
    startRestored = resolved
    addRecords() {}
    close() {}
  },
}))
vi.mock('./maintenance.ts', () => ({
  Maintenance: class {
    run = resolved
    onCommitted() {}
  },
}))
vi.mock('./task-consumer.ts', () => ({ openConsumer: () => ({ poll: resolved, close: resolved }) }))

it.each([
  ['exactly_once', ['assign', 'commit', 'process']],
  ['at_least_once', ['assign', 'process']],
])(
  'commits new marks before it processes only if they matter under %s',
  async (guarantee, steps) => {
    const clock = new SimulatedClock()
    const client = {
      [batchApi]: { historyGuard() {} },
      producer: () => ({ initTransactions: resolved, close: resolved }),
    }
    const config = { clock, processingGuarantee: guarantee, logger: { info() {} } }
    const plan = { subtopologies: [], inputTopics: [] }
    const failovers = { follow() {}, recall: resolved, update() {}, retain() {} }
    const session = new Session(
      client as unknown as Client,
      { plan, declaredPlan: plan, topics: new Map(), tasks: [] } as unknown as Deployment,
      {
        config,
        failovers,
        directory: {},
        onState() {},
        isPaused() {},
      } as unknown as SessionOptions,
    )
    const stop = new AbortController()
    const events: string[] = []
    Object.assign(session.tasks, {
      assign: () => events.splice(0, Infinity, 'assign'),
      commit: () => stop.signal.aborted || events.push('commit'),
      process: () => events.push('process') && stop.abort(),
    })
    const listener = vi.mocked(StreamsGroup).mock.lastCall?.[3]
    session.group.run = async () => listener?.onAssigned({} as never, {} as never)
    await clock.drive(session.run(stop.signal))
    expect(events).toEqual(steps)
  },
)
