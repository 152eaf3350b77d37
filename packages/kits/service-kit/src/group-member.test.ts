import { setImmediate } from 'node:timers/promises'
import type { Clock } from '@naru/base'
import { type AssignedGeneration, type GroupProtocol, NaruError } from '@naru/client'
import { systemClock } from '@naru/platform'
import { expect, it, vi } from 'vitest'
import { GroupMember } from './group-member.ts'

const retriable = new NaruError('NARU_UNREACHABLE', 'no coordinator')
const fatal = new Error('not authorized')

/** The test ends each membership and each delay. */
function setUp() {
  const memberships: ReturnType<typeof open>[] = []
  const delays: { delayMs: number; expire(): void }[] = []
  const failures: unknown[] = []
  const open = (protocol: GroupProtocol) => {
    const { promise, resolve: leave, reject: fail } = Promise.withResolvers<void>()
    const assign = () => protocol.onAssigned({} as AssignedGeneration)
    return { run: () => promise, stop: vi.fn(), requestRejoin: vi.fn(), leave, fail, assign }
  }
  const latest = () => memberships.at(-1) as ReturnType<typeof open>
  const clock: Clock = {
    ...systemClock,
    setTimer(delayMs, expire) {
      delays.push({ delayMs, expire })
      return { cancel() {} }
    },
  }
  const member = new GroupMember({
    client: {
      groupMembership(_, protocol) {
        memberships.push(open(protocol))
        return latest()
      },
    },
    clock,
    group: { groupId: 'g' },
    protocol: {
      protocolType: 'test',
      protocols: () => [],
      assign: () => new Map(),
      onAssigned() {},
    },
    onFailure: (error) => failures.push(error),
  })
  const failAndWait = async (error: unknown) => {
    latest().fail(error)
    await setImmediate()
    delays.at(-1)?.expire()
    await setImmediate()
  }
  return { member, memberships, delays, failures, latest, failAndWait }
}

it('join retries a retriable error, and resolves at the first assignment', async () => {
  const { member, failures, latest, failAndWait } = setUp()
  const onJoined = vi.fn()
  const joining = member.join().then(onJoined)
  await failAndWait(retriable)
  expect(onJoined).not.toHaveBeenCalled()
  await latest().assign()
  await joining
  expect(failures).toEqual([retriable])
})

it('join rejects at a fatal error before the first assignment', async () => {
  const { member, memberships, latest } = setUp()
  const joining = member.join()
  latest().fail(fatal)
  await expect(joining).rejects.toBe(fatal)
  await member[Symbol.asyncDispose]()
  expect(memberships).toHaveLength(1)
})

it('a member that has joined retries a fatal error, and rejoins through the new membership', async () => {
  const { member, memberships, latest, failAndWait } = setUp()
  await Promise.all([member.join(), latest().assign()])
  await failAndWait(fatal)
  member.requestRejoin()
  expect(memberships.map(({ requestRejoin }) => requestRejoin.mock.calls.length)).toEqual([0, 1])
})

it('start retries every error, with a bounded backoff that an assignment resets', async () => {
  const { member, delays, latest, failAndWait } = setUp()
  member.start()
  for (let attempt = 0; attempt < 5; attempt++) await failAndWait(fatal)
  await latest().assign()
  await failAndWait(fatal)
  expect(delays.map(({ delayMs }) => delayMs)).toEqual([500, 1000, 2000, 4000, 4000, 500])
})

it('disposal waits until the member has left, and rejects a pending join', async () => {
  const { member, latest } = setUp()
  const joining = expect(member.join()).rejects.toThrow('aborted')
  const onLeft = vi.fn()
  const leaving = member[Symbol.asyncDispose]().then(onLeft)
  await setImmediate()
  expect(latest().stop).toHaveBeenCalled()
  expect(onLeft).not.toHaveBeenCalled()
  latest().leave()
  await Promise.all([leaving, joining])
})

it('disposal ends the backoff without another attempt', async () => {
  const { member, memberships, latest } = setUp()
  member.start()
  latest().fail(fatal)
  await setImmediate()
  await member[Symbol.asyncDispose]()
  expect(memberships).toHaveLength(1)
})
