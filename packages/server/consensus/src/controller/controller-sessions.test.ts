import { SimulatedClock } from '@naru/fakes'
import { defaultTiming } from '@naru/metadata'
import { TestCluster } from '@naru/metadata/testing'
import { describe, expect, it, vi } from 'vitest'
import { ConsensusError } from '../errors.ts'
import type { PeerHandshake } from '../peers/frame.ts'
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
    connectedPeers: () => [],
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

describe('a new controller', () => {
  const { image } = new TestCluster(1, 2)
  const peer = { nodeId: 2, incarnationId: image.brokers.get(2)?.incarnationId } as PeerHandshake
  const otherProcess = { ...peer, incarnationId: 'other' }

  it.each([
    ['has just exited', peer, 10, true],
    ['refused connections a second ago', peer, 1_000, false],
    ['has closed its stream', peer, undefined, false],
    ['has replaced a process that exited', otherProcess, 10, false],
  ])('decides without a probe whether to fence a broker that %s', (_, process, agoMs, isFenced) => {
    const clock = new SimulatedClock()
    const nowMs = clock.monotonic()
    const exit = agoMs === undefined ? {} : { exitedMs: nowMs - agoMs }
    const submit = vi.fn(async () => ({ index: 0n, result: {} }))
    const closedStreams = () => [{ ...process, ...exit, closedMs: nowMs - (agoMs ?? 0) - 20 }]
    createSessions(clock, { image, submit, closedStreams }).stop()
    expect(submit).toHaveBeenCalledTimes(isFenced ? 1 : 0)
  })

  it.each([
    ['the registered process', peer, false],
    ['another process', otherProcess, true],
  ])('probes a broker unless it has a link to it (link to %s)', async (_, process, isProbed) => {
    const clock = new SimulatedClock()
    const probe = vi.fn(async () => 'lost' as const)
    const submit = vi.fn(async () => ({ index: 0n, result: {} }))
    const sessions = createSessions(clock, {
      image,
      probe,
      submit,
      connectedPeers: () => [process],
    })
    await clock.drive(clock.sleep(100))
    sessions.stop()
    expect(probe.mock.calls.length > 0).toBe(isProbed)
    expect(submit).not.toHaveBeenCalled()
  })
})
