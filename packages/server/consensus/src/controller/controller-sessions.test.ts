import { SimulatedClock } from '@naru/fakes'
import { defaultTiming } from '@naru/metadata'
import { TestCluster } from '@naru/metadata/testing'
import { expect, it, vi } from 'vitest'
import { ConsensusError } from '../errors.ts'
import { ControllerSessions, type ControllerSessionsOptions } from './controller-sessions.ts'

function createSessions(clock: SimulatedClock, changes: Partial<ControllerSessionsOptions>) {
  return new ControllerSessions({
    nodeId: 1,
    clock,
    image: new TestCluster(1, 2).image,
    timing: defaultTiming,
    post() {},
    piggyback() {},
    respondLocally() {},
    appliedIndex: () => 0n,
    leadsMajority: () => true,
    closedStreams: () => [],
    probe: async () => 'lost' as const,
    submit: async () => ({ index: 0n, result: {} }),
    ...changes,
  })
}

it.each([true, false])('responds to a heartbeat only if it leads a majority (%s)', (isLeading) => {
  const cluster = new TestCluster(1, 2)
  const piggyback = vi.fn()
  const sessions = createSessions(new SimulatedClock(), {
    image: cluster.image,
    piggyback,
    leadsMajority: () => isLeading,
  })
  sessions.heartbeat(2, {
    brokerEpoch: cluster.key(2).brokerEpoch,
    metadataOffset: cluster.index,
    wantFence: false,
    wantShutdown: false,
    offlineDirectories: [],
    peersDown: [],
    sequence: 1n,
  })
  sessions.stop()
  expect(piggyback).toHaveBeenCalledTimes(isLeading ? 1 : 0)
})

it('retries rejected commands with backoff during a leadership transfer', async () => {
  const clock = new SimulatedClock()
  let submitCount = 0
  const sessions = createSessions(clock, {
    submit: async () => {
      submitCount++
      throw new ConsensusError('REFUSED', 'Leadership transfer in progress', 'transferInProgress')
    },
  })
  const end = clock.monotonic() + defaultTiming.sessionTimeoutMs + 1_000
  for (let step = 0; step < 1_000 && clock.monotonic() < end; step++) await clock.step()
  sessions.stop()
  expect(clock.monotonic()).toBeGreaterThanOrEqual(end)
  expect(submitCount).toBeGreaterThan(5)
  expect(submitCount).toBeLessThan(50)
})
