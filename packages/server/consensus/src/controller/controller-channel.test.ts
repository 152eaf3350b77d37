import { SimulatedClock } from '@naru/fakes'
import { expect, it } from 'vitest'
import type { CallOutcome } from '../peers/frame.ts'
import { ControllerChannel } from './controller-channel.ts'

const timeoutMs = 30_000
const payload = Buffer.from('request')

/** A channel on node 1 with a replaceable leader. `calls` records the remote requests. */
function channelTo(initialLeader: number | undefined) {
  const clock = new SimulatedClock()
  const calls: { nodeId: number; respond: (outcome: CallOutcome) => void }[] = []
  const state = { leader: initialLeader }
  const channel = new ControllerChannel({
    clock,
    nodeId: 1,
    leader: () => state.leader,
    callLocal: () => Promise.resolve({ index: 7n, payload: Buffer.from('here') }),
    callRemote: (nodeId) => new Promise((resolve) => calls.push({ nodeId, respond: resolve })),
  })
  const setLeader = (leader: number | undefined) => {
    state.leader = leader
    channel.leaderChanged()
  }
  const settle = async () => {
    for (let remainingMs = 1_000; remainingMs > 0; remainingMs -= 50) {
      clock.setTimer(50, () => {})
      await clock.step()
    }
  }
  return { channel, calls, setLeader, settle, clock, state }
}

const createRequest = (isIdempotent: boolean) =>
  ({ operation: 'submit', payload, timeoutMs, isIdempotent }) as const

it('retries an idempotent request on the new leader when the old one does not respond', async () => {
  const { channel, calls, setLeader, settle } = channelTo(2)
  const response = channel.send(createRequest(true))
  setLeader(undefined)
  setLeader(3)
  await settle()
  expect(calls.map(({ nodeId }) => nodeId)).toEqual([2, 3])
  calls[1]?.respond({ index: 9n, payload })
  expect(await response).toMatchObject({ index: 9n })
})

it('fails a non-idempotent request with an unknown outcome soon after a leader change', async () => {
  const { channel, calls, setLeader, settle, clock } = channelTo(2)
  const response = channel.send(createRequest(false))
  const failed = expect(response).rejects.toMatchObject({ code: 'LEADERSHIP_LOST' })
  setLeader(3)
  await settle()
  await failed
  expect(clock.monotonic()).toBeLessThan(timeoutMs)
  expect(calls.map(({ nodeId }) => nodeId)).toEqual([2])
})

it('detects a new leader without a notification', async () => {
  const { channel, calls, setLeader, settle, state } = channelTo(2)
  const response = channel.send(createRequest(true))
  setLeader(undefined)
  state.leader = 3
  await settle()
  expect(calls.map(({ nodeId }) => nodeId)).toEqual([2, 3])
  calls[1]?.respond({ index: 9n, payload })
  expect(await response).toMatchObject({ index: 9n })
})

it('keeps waiting while there is no new leader, and accepts an in-flight response', async () => {
  const { channel, calls, setLeader, settle } = channelTo(2)
  const pending = channel.send(createRequest(false))
  setLeader(undefined)
  await settle()
  setLeader(2)
  await settle()
  const late = channel.send(createRequest(false))
  setLeader(3)
  for (const { respond } of calls) respond({ index: 5n, payload })
  expect(await pending).toMatchObject({ index: 5n })
  expect(await late).toMatchObject({ index: 5n })
})
