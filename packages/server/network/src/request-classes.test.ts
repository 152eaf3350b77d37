// Tests the order in which a saturated listener serves its connections.
import { ByteWriter, MemoryPool, silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { RequestPipeline } from '@naru/pipeline'
import { type Api, apis, writeRequestHeader } from '@naru/protocol'
import { describe, expect, it } from 'vitest'
import { Dispatcher } from './dispatcher.ts'
import { defineHandler, noResponse, type Route } from './handler.ts'
import { Listener } from './listener.ts'

/** The cost of a request of an expensive client. Those of other clients cost nothing. */
const expensiveMs = 8

function frameOf(api: Api<never, never>, clientId: string): Buffer {
  const writer = new ByteWriter()
  writer.int32(0)
  writeRequestHeader(writer, api, { apiVersion: 0, correlationId: 0, clientId })
  const frame = writer.finish()
  frame.writeInt32BE(frame.length - 4)
  return frame
}

function startListener() {
  const callbacks: (() => void)[] = []
  const served: string[] = []
  let nowMs = 0
  const clock = Object.assign(new SimulatedClock(), {
    monotonic: () => nowMs,
    setImmediate: (callback: () => void) => void callbacks.push(callback),
  })
  // Version 0 of these requests has no body.
  const routes = [apis.apiVersions, apis.listGroups].map(
    (api): Route => ({
      ...defineHandler(api as Api<unknown, unknown>, (_, { clientId }) => {
        served.push(clientId)
        if (clientId.startsWith('expensive')) nowMs += expensiveMs
        return noResponse
      }),
      actions: () => [],
      deny: () => noResponse,
    }),
  )
  const address = { host: 'host', port: 1 }
  const listener = new Listener({
    name: 'PLAINTEXT',
    address,
    transport: { listen: () => Promise.reject(new Error('Unexpected listen')) },
    clock,
    logger: silentLogger,
    memory: new MemoryPool(256 << 20, clock),
    dispatcher: new Dispatcher({ routes, pipeline: new RequestPipeline(), logger: silentLogger }),
    limits: { idleMs: 10_000, maxRequestBytes: 10_000, maxInFlightBytes: 10_000 },
  })
  /** Returns a function that sends a request. */
  const connect = (clientId: string, api: object = apis.listGroups) => {
    let send = () => {}
    listener.accept({
      remote: address,
      local: address,
      queuedBytes: 0,
      handle({ data }) {
        send = () => data(frameOf(api as Api<never, never>, clientId))
      },
      write: () => true,
      pause() {},
      resume() {},
      end() {},
      reset() {},
    })
    return send
  }
  const runUntil = (isDone: () => boolean) => {
    while (!isDone()) for (const callback of callbacks.splice(0)) callback()
  }
  /** Sends a request in the middle of a burst, and counts the requests that it waits for. */
  const countAhead = (send: () => void, burst: readonly (() => void)[]) => {
    served.length = 0
    for (const sendExpensive of burst.slice(0, burst.length / 2)) sendExpensive()
    const before = served.length
    send()
    for (const sendExpensive of burst.slice(burst.length / 2)) sendExpensive()
    runUntil(() => served.length > burst.length)
    return served.indexOf('cheap') - before
  }
  return { connect, countAhead }
}

describe.each([20, 400])('beside a burst from %i connections, a cheap request', (length) => {
  it('waits for one turn if it has another API', () => {
    const { connect, countAhead } = startListener()
    const burst = Array.from({ length }, () => connect('expensive'))
    expect(countAhead(connect('cheap', apis.apiVersions), burst)).toBeLessThanOrEqual(1)
  })

  it('waits for one turn if it has another size', () => {
    const { connect, countAhead } = startListener()
    const burst = Array.from({ length }, () => connect('expensive'.padEnd(500)))
    expect(countAhead(connect('cheap'), burst)).toBeLessThanOrEqual(1)
  })

  it('overtakes like requests of new connections', () => {
    const { connect, countAhead } = startListener()
    const send = connect('cheap')
    for (let round = 0; round < 10; round++) send()
    const burst = Array.from({ length }, () => connect('expensive'))
    expect(countAhead(send, burst)).toBeLessThanOrEqual(1)
  })

  it('overtakes like requests of connections that have been expensive before', () => {
    const { connect, countAhead } = startListener()
    const burst = Array.from({ length }, () => connect('expensive'))
    const send = connect('cheap')
    for (let round = 0; round < 10; round++) countAhead(send, burst)
    // The first requests of a burst run without a turn, so their costs are unknown.
    expect(countAhead(send, burst)).toBeLessThanOrEqual(3)
  })
})
