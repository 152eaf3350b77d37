import { EventEmitter } from 'node:events'
import { type ServerUnaryCall, status } from '@grpc/grpc-js'
import { type Clock, silentLogger } from '@naru/base'
import { systemRandom } from '@naru/platform'
import { describe, expect, it } from 'vitest'
import { InFlightCalls } from './in-flight-calls.ts'
import { type CallContext, unaryCall } from './unary-call.ts'

/** Starts a call at time 1,000 ms, with a handler whose response the test controls. */
function startCall(deadline: number | Date = Number.POSITIVE_INFINITY) {
  const timers: { delayMs: number; fire: () => void; isCancelled: boolean }[] = []
  const clock: Clock = {
    now: () => 1_000,
    monotonic: () => 0,
    setTimer: (delayMs, fire) => {
      const timer = { delayMs, fire, isCancelled: false }
      timers.push(timer)
      return {
        cancel: () => {
          timer.isCancelled = true
        },
      }
    },
    setImmediate: () => {},
  }
  const inFlight = new InFlightCalls()
  const response = Promise.withResolvers<object>()
  const responses: unknown[] = []
  let context: CallContext | undefined
  const call = Object.assign(new EventEmitter(), {
    request: {},
    getDeadline: () => deadline,
    getPath: () => '/service/Method',
    sendMetadata: () => {},
  }) as unknown as ServerUnaryCall<object, object>
  unaryCall({ clock, random: systemRandom, logger: silentLogger, inFlight }, (_, callContext) => {
    context = callContext
    return response.promise
  })(call, (error, value) => responses.push(error ?? value))
  return { call, response, responses, timer: timers[0]!, inFlight, signal: context!.signal }
}

/** Waits one event-loop tick. */
const nextTick = () => new Promise((resolve) => setImmediate(resolve))

describe('a unary call', () => {
  it('responds once and cancels its timer', async () => {
    const { call, response, responses, timer, inFlight, signal } = startCall()
    response.resolve({ a: 1 })
    await nextTick()
    // grpc-js emits this at the end of every call.
    call.emit('cancelled')
    expect(responses).toEqual([{ a: 1 }])
    expect(timer.isCancelled).toBe(true)
    expect(signal.aborted).toBe(false)
    await inFlight.whenIdle()
  })

  it('aborts without a response when the client cancels', async () => {
    const { call, response, responses, inFlight, signal } = startCall()
    call.emit('cancelled')
    expect(signal.aborted).toBe(true)
    await inFlight.whenIdle()
    response.resolve({})
    await nextTick()
    expect(responses).toEqual([])
  })

  it('aborts with DEADLINE_EXCEEDED at its deadline', async () => {
    const { response, responses, timer, signal } = startCall()
    expect(timer.delayMs).toBe(30_000)
    timer.fire()
    expect(signal.aborted).toBe(true)
    response.resolve({})
    await nextTick()
    expect(responses).toMatchObject([{ code: status.DEADLINE_EXCEEDED }])
  })

  it.each([
    [new Date(6_000), 5_000],
    [61_000, 60_000],
    [900, 0],
  ])('converts the client deadline %s to a timeout of %i ms', (deadline, timeoutMs) => {
    const { timer } = startCall(deadline)
    expect(timer.delayMs).toBe(timeoutMs)
  })
})
