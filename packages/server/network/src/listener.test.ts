// Tests admission, eviction and shutdown with in-memory sockets and a simulated clock.
import {
  type ByteServer,
  type ByteSocket,
  type ByteTransport,
  MemoryPool,
  silentLogger,
} from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { RequestPipeline } from '@naru/pipeline'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { type ClientConnectionLimits, ConnectionQuotas } from './connection-quotas.ts'
import { Dispatcher } from './dispatcher.ts'
import { defineHandler, noResponse } from './handler.ts'
import { Listener } from './listener.ts'

class FakeSocket implements ByteSocket {
  readonly remote: { host: string; port: number }
  readonly local = { host: 'broker', port: 9092 }
  readonly queuedBytes = 0
  state: 'open' | 'ended' | 'reset' = 'open'
  #events: Parameters<ByteSocket['handle']>[0] | undefined

  constructor(host: string) {
    this.remote = { host, port: 1 }
  }

  handle(events: Parameters<ByteSocket['handle']>[0]): void {
    this.#events = events
  }

  /** Sends a partial frame, like a slow but active client. */
  sendByte(): void {
    this.#events?.data(Buffer.of(0))
  }

  sendApiVersions(): void {
    this.#events?.data(Buffer.of(0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0))
  }

  write(): boolean {
    return true
  }

  pause(): void {}

  resume(): void {}

  end(): void {
    this.#close('ended')
  }

  reset(): void {
    this.#close('reset')
  }

  #close(state: 'ended' | 'reset'): void {
    if (this.state !== 'open') return
    this.state = state
    this.#events?.close(undefined)
  }
}

async function startListener(limits: Partial<ClientConnectionLimits> = {}) {
  const clock = new SimulatedClock()
  let accept: ((socket: ByteSocket) => void) | undefined
  let isListening = true
  const server: ByteServer = {
    address: { host: 'broker', port: 9092 },
    async close() {
      isListening = false
    },
  }
  const transport: ByteTransport = {
    async listen(_, onSocket) {
      accept = onSocket
      return server
    },
    connect: () => Promise.reject(new Error('Unexpected outbound connection')),
  }
  const quotas = new ConnectionQuotas({
    clock,
    logger: silentLogger,
    capacity: { client: 4, peer: 0, probe: 0 },
    limits: () => ({ maxConnections: 10, maxConnectionsPerIp: 10, maxCreationRate: 10, ...limits }),
  })
  const listener = new Listener({
    memory: new MemoryPool(256 << 20, clock),
    name: 'PLAINTEXT',
    address: server.address,
    transport,
    clock,
    logger: silentLogger,
    dispatcher: new Dispatcher({
      routes: [
        {
          ...defineHandler(apis.apiVersions, () => noResponse),
          actions: () => [],
          deny: () => noResponse,
        },
      ],
      pipeline: new RequestPipeline(),
      logger: silentLogger,
    }),
    quota: quotas.addListener('PLAINTEXT', 'client'),
    limits: {
      idleMs: 10_000,
      maxRequestBytes: 1_000,
      maxInFlightBytes: 1_000,
    },
  })
  await listener.start()
  const connect = (host = 'client') => {
    const socket = new FakeSocket(host)
    accept?.(socket)
    return socket
  }
  return { listener, clock, connect, isListening: () => isListening }
}

it('closes only idle connections', async () => {
  const { listener, clock, connect } = await startListener()
  const idle = connect()
  const slow = connect()
  for (let second = 0; second < 15; second++) {
    await clock.drive(clock.sleep(1_000))
    if (second % 5 === 0 && second < 4) slow.sendByte()
    if (second === 8) slow.sendByte()
  }
  expect(idle.state).toBe('reset')
  expect(slow.state).toBe('open')
  expect(listener.connectionCount).toBe(1)
})

it('enforces the total and per-IP connection limits', async () => {
  const { connect } = await startListener({ maxConnections: 3, maxConnectionsPerIp: 2 })
  const states = ['a', 'a', 'a', 'b', 'c'].map((host) => connect(host)).map(({ state }) => state)
  expect(states).toEqual(['open', 'open', 'reset', 'open', 'reset'])
})

it('frees the slot of a closed connection', async () => {
  const { connect } = await startListener({ maxConnections: 1 })
  const first = connect()
  first.reset()
  expect(connect().state).toBe('open')
})

it('evicts the oldest unused connection when descriptors run out', async () => {
  const { connect } = await startListener()
  const sockets = [connect(), connect(), connect(), connect()]
  sockets[0]?.sendApiVersions()
  sockets[1]?.sendByte()
  sockets.push(connect())
  expect(sockets.map(({ state }) => state)).toEqual(['open', 'reset', 'open', 'open', 'open'])
})

it('shuts down without waiting for idle clients', async () => {
  const { listener, connect, isListening } = await startListener()
  const socket = connect()
  await listener.stop()
  expect(isListening()).toBe(false)
  expect(socket.state).toBe('ended')
})
