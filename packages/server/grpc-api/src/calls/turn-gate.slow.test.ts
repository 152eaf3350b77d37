import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import type { ServerDuplexStream, ServerUnaryCall, sendUnaryData } from '@grpc/grpc-js'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { frameOf, startServer, WorkClock } from '../testing/test-server.ts'

type Unary = ServerUnaryCall<Buffer, Buffer>
type Respond = sendUnaryData<Buffer>
type Bidi = ServerDuplexStream<Buffer, Buffer>

const maxTickMs = 100
const eventually = (check: () => unknown) => vi.waitUntil(check, { timeout: 60_000, interval: 10 })
const times = <T>(length: number, create: (index: number) => T) =>
  Array.from({ length }, (_, index) => create(index))

/** Each message costs `codecMs`. */
async function start(codecMs = 0) {
  const clock = new WorkClock()
  return {
    clock,
    ...(await startServer(onTestFinished, { clock, onCodec: () => clock.spend(codecMs) })),
  }
}

function onStreamEvent(event: 'created' | 'close', listener: () => void): void {
  subscribe(`http2.server.stream.${event}`, listener)
  onTestFinished(() => void unsubscribe(`http2.server.stream.${event}`, listener))
}

describe('no tick is held by', () => {
  it.each([1, 30])('unary calls on %i connections', async (count) => {
    const { clock, handle, connect } = await start()
    handle('/s/Work', 'unary', async ({ request }: Unary, respond: Respond) => {
      await Promise.resolve()
      clock.spend(1)
      respond(null, request)
    })
    const clients = await Promise.all(times(count, () => connect()))
    const statuses = clients.flatMap(({ call }) => times(1_500 / count, () => call('/s/Work')))
    expect(new Set(await Promise.all(statuses))).toEqual(new Set(['0']))
    expect(clock.longestTickMs).toBeLessThan(maxTickMs)
  })

  it('the streams that Node creates for many connections', async () => {
    const { clock, handle, connect } = await start()
    onStreamEvent('created', () => clock.spend(0.2))
    let opened = 0
    handle('/s/Stream', 'bidi', () => opened++)
    const clients = await Promise.all(times(20, () => connect()))
    for (const { open } of clients) times(200, () => open('/s/Stream'))
    await eventually(() => opened === 4_000)
    expect(clock.longestTickMs).toBeLessThan(maxTickMs)
  })

  it('calls that complete together', async () => {
    const { clock, handle, connect } = await start(1)
    const held: Respond[] = []
    handle('/s/Hold', 'unary', (_: Unary, respond: Respond) => held.push(respond))
    const { call } = await connect()
    const statuses = times(2_000, () => call('/s/Hold'))
    await eventually(() => held.length === statuses.length)
    for (const respond of held) respond(null, Buffer.alloc(0))
    expect(new Set(await Promise.all(statuses))).toEqual(new Set(['0']))
    expect(clock.longestTickMs).toBeLessThan(maxTickMs)
  })

  it('small messages, which keep their order', async () => {
    const { clock, handle, connect } = await start(1)
    handle('/s/Echo', 'bidi', (call: Bidi) => {
      call.on('data', (message) => call.write(message)).on('end', () => call.end())
    })
    const { open } = await connect()
    const sent = Buffer.concat(times(500, (index) => frameOf(String(index))))
    const echoes = times(5, () => open('/s/Echo').pause().end(sent).toArray())
    for (const chunks of await Promise.all(echoes)) expect(Buffer.concat(chunks)).toEqual(sent)
    expect(clock.longestTickMs).toBeLessThan(maxTickMs)
  })

  it.each([
    ['cancellations', 1, 'cancel'],
    ['a closed socket', 1, 'close'],
    ['a reset socket', 1, 'reset'],
    ['a failed session', 1, 'goaway'],
    ['many closed sockets', 20, 'close'],
  ] as const)('%s with thousands of calls', async (_, count, ending) => {
    const { clock, handle, connect } = await start()
    let active = 0
    handle('/s/Stream', 'bidi', (call: Bidi) => {
      active++
      call.on('cancelled', () =>
        queueMicrotask(() => {
          clock.spend(0.5)
          active--
        }),
      )
    })
    const clients = await Promise.all(times(count, () => connect()))
    const calls = clients.flatMap(({ open }) => times(3_000 / count, () => open('/s/Stream')))
    await eventually(() => active === calls.length)
    if (ending === 'cancel') for (const call of calls) call.close(8)
    else onStreamEvent('close', () => clock.spend(0.05))
    for (const { socket, session } of clients) {
      if (ending === 'close') socket.destroy()
      if (ending === 'reset') socket.resetAndDestroy()
      if (ending === 'goaway') session.goaway(2)
    }
    await eventually(() => active === 0)
    expect(clock.longestTickMs).toBeLessThan(maxTickMs)
  })
})

it.each([
  ['another connection', '/s/Work', false],
  ['another method', '/s/Other', true],
])('%s is served during a burst', async (_, path, sharesConnection) => {
  const { clock, handle, connect } = await start()
  const served: string[] = []
  const work = ({ request }: Unary, respond: Respond) => {
    served.push(String(request))
    clock.spend(5)
    respond(null, request)
  }
  for (const method of ['/s/Work', '/s/Other']) handle(method, 'unary', work)
  const busy = await connect()
  const other = sharesConnection ? busy : await connect()
  const burst = times(2_000, () => busy.call('/s/Work'))
  await burst[0]
  await other.call(path, 'other')
  await Promise.all(burst)
  expect(served.indexOf('other')).toBeLessThan(1_500)
})

it('a lone call is handled and answered in the tick in which it arrives', async () => {
  const clock = new WorkClock()
  const ticks = new Set<object>()
  const { handle, connect } = await startServer(onTestFinished, {
    clock,
    onCodec: () => ticks.add(clock.tick),
  })
  onStreamEvent('created', () => ticks.add(clock.tick))
  handle('/s/Echo', 'unary', ({ request }: Unary, respond: Respond) => respond(null, request))
  const { call } = await connect()
  for (let count = 0; count < 100; count++) {
    ticks.clear()
    await call('/s/Echo')
    expect(ticks.size).toBe(1)
  }
})

it('a request that is cancelled while it waits is not served', async () => {
  const { clock, handle, connect } = await start()
  const served: string[] = []
  handle('/s/Work', 'unary', ({ request }: Unary, respond: Respond) => {
    served.push(String(request))
    clock.spend(10)
    respond(null, request)
  })
  const { open, call } = await connect()
  const ahead = times(200, () => call('/s/Work'))
  const cancelled = open('/s/Work').end(frameOf('cancelled'))
  await ahead[50]
  cancelled.close(8)
  await Promise.all([...ahead, once(cancelled, 'close'), call('/s/Work')])
  expect(served).not.toContain('cancelled')
})
