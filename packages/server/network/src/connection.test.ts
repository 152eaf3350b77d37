// Tests ordering, limits and malformed input over an in-memory socket.
import { type ByteSocket, ByteWriter, MemoryPool, silentLogger } from '@naru/base'
import { SimulatedClock } from '@naru/fakes'
import { RequestPipeline } from '@naru/pipeline'
import { apis, writeRequestHeader } from '@naru/protocol'
import { describe, expect, it } from 'vitest'
import { Connection } from './connection.ts'
import { Dispatcher } from './dispatcher.ts'
import { defineHandler, type Handler, type HandlerContext } from './handler.ts'
import { RequestClasses } from './request-classes.ts'

const newSession = () => ({
  listener: 'L',
  clientAddress: 'h',
  principal: undefined,
  isForwarded: false,
})
const toRoute = (handler: Handler) => ({ ...handler, actions: () => [], deny: () => ({}) })

type Events = Parameters<ByteSocket['handle']>[0]

class FakeSocket implements ByteSocket {
  readonly remote = { host: 'client', port: 1 }
  readonly local = { host: 'broker', port: 2 }
  events: Events | undefined
  readonly sent: Buffer[] = []
  readonly queuedBytes = 0
  isPaused = false
  state: 'open' | 'ended' | 'reset' = 'open'
  /** The `onFlushed` callback of each write. */
  readonly flushCallbacks: ((() => void) | undefined)[] = []

  handle(events: Events): void {
    this.events = events
  }

  write(buffers: readonly Uint8Array[], onFlushed?: () => void): boolean {
    this.flushCallbacks.push(onFlushed)
    for (const buffer of buffers) this.sent.push(Buffer.from(buffer))
    return true
  }

  pause(): void {
    this.isPaused = true
  }

  resume(): void {
    this.isPaused = false
  }

  end(): void {
    this.state = 'ended'
  }

  reset(): void {
    this.state = 'reset'
    this.events?.close(undefined)
  }

  /** Correlation ids of the responses, in send order. */
  get responseIds(): number[] {
    const bytes = Buffer.concat(this.sent)
    const ids: number[] = []
    for (let position = 0; position < bytes.length; position += 4 + bytes.readInt32BE(position)) {
      ids.push(bytes.readInt32BE(position + 4))
    }
    return ids
  }
}

function request(
  correlationId: number,
  { pipelined = false, isUnordered = false, bytes = 10, padding = 0 } = {},
): Buffer {
  const writer = new ByteWriter()
  const api = pipelined ? apis.produce : apis.deleteRecords
  const apiVersion = pipelined ? 9 : 0
  writeRequestHeader<never, never>(writer, api as never, {
    apiVersion,
    correlationId,
    clientId: 'x'.repeat(bytes),
    isUnordered,
  })
  if (pipelined) {
    const empty = { transactionalId: null, acks: 1, timeoutMs: 0, topicData: [] }
    apis.produce.encodeRequest(writer, apiVersion, empty)
  } else apis.deleteRecords.encodeRequest(writer, 0, { topics: [], timeoutMs: correlationId })
  const length = Buffer.alloc(4)
  length.writeInt32BE(writer.position + padding)
  return Buffer.concat([length, ...writer.finishChunks(), Buffer.alloc(padding)])
}

function connect({
  memory = new MemoryPool(256 << 20, new SimulatedClock()),
  maxRequestBytes = 10_000,
  responseKiB = 0,
  requestMs = 0,
  throttleMs = 0,
} = {}) {
  const contexts: HandlerContext[] = []
  const topics = Array.from({ length: responseKiB }, () => ({
    name: 'x'.repeat(1024),
    partitions: [],
  }))
  const pending = new Map<number, () => void>()
  const started: number[] = []
  let serial = 0
  const sent: number[] = []
  const deferResponse = <R>(response: R, context: HandlerContext) =>
    new Promise<R>((resolve) => {
      const id = serial++
      contexts.push(context)
      context.attachToResponse(undefined, () => sent.push(id))
      started.push(id)
      pending.set(id, () => resolve(response))
    })
  const handlers: Handler[] = [
    defineHandler(
      apis.produce,
      (_, context) => deferResponse({ responses: [], nodeEndpoints: [] }, context),
      {
        isPipelined: true,
      },
    ) as Handler,
    defineHandler(apis.deleteRecords, (_, context) =>
      deferResponse({ topics }, context),
    ) as Handler,
  ]
  const dispatcher = new Dispatcher({
    routes: handlers.map(toRoute),
    pipeline: new RequestPipeline({
      interceptors: [(_, exchange) => void exchange.throttle(throttleMs)],
    }),
    logger: silentLogger,
  })
  const timers: (() => void)[] = []
  const socket = new FakeSocket()
  /** Whether the socket was paused each time work was deferred to the next event-loop tick. */
  const pausedBetweenTicks: boolean[] = []
  const immediates: (() => void)[] = []
  let closed = 0
  const connection = new Connection({
    socket,
    dispatcher,
    memory,
    clock: {
      monotonic: () => 0,
      setTimer(_, callback) {
        timers.push(callback)
        return { cancel() {} }
      },
      setImmediate(callback) {
        pausedBetweenTicks.push(socket.isPaused)
        queueMicrotask(callback)
      },
    },
    logger: silentLogger,
    classes: new RequestClasses({
      monotonic: () => started.length * requestMs,
      setImmediate: (callback) => immediates.push(callback),
    }),
    session: newSession(),
    maxRequestBytes,
    maxInFlightBytes: 50_000,
    onClose: () => closed++,
  })
  const complete = async (id: number) => {
    pending.get(id)?.()
    for (let i = 0; i < 10; i++) await Promise.resolve()
  }
  return {
    socket,
    started,
    contexts,
    sent,
    pausedBetweenTicks,
    timers,
    complete,
    nextTick() {
      for (const callback of immediates.splice(0)) callback()
    },
    send: (bytes: Buffer) => socket.events?.data(bytes),
    closed: () => closed,
    end: () => connection.end(),
    revoke: () => connection.revoke(),
    reset: () => connection.reset(),
  }
}

describe('Connection', () => {
  it('notifies a request once that another waits for it, whichever comes first', async () => {
    const { contexts, send, complete } = connect()
    const notified: number[] = []
    send(request(0))
    contexts[0]!.onNextRequest(() => notified.push(0))
    expect(notified).toEqual([])
    send(Buffer.concat([request(1), request(2)]))
    for (const id of [1, 2]) {
      await complete(id - 1)
      contexts[id]!.onNextRequest(() => notified.push(id))
    }
    expect(notified).toEqual([0, 1])
  })

  it('responds to a throttled request at once, and reads no more until the time is over', async () => {
    const { socket, started, timers, send, complete } = connect({ throttleMs: 100 })
    send(request(1, { pipelined: true }))
    await complete(0)
    send(request(2, { pipelined: true }))
    expect([socket.responseIds, started, socket.isPaused]).toEqual([[1], [0], true])
    timers[0]?.()
    expect([started, socket.isPaused]).toEqual([[0, 1], false])
  })

  it('finishes the running request after a revocation, and starts none of those behind it', async () => {
    const { socket, started, send, complete, revoke } = connect()
    send(Buffer.concat([request(1), request(2), request(3, { pipelined: true })]))
    revoke()
    await complete(0)
    expect([socket.responseIds, started, socket.state]).toEqual([[1], [0], 'ended'])
  })

  it('a dropped connection ends without a response, and starts no queued request', async () => {
    const { socket, started, contexts, send, complete } = connect()
    send(Buffer.concat([request(1), request(2, { pipelined: true })]))
    contexts[0]?.dropConnection()
    await complete(0)
    socket.events?.close(undefined)
    expect([socket.responseIds, started, socket.state]).toEqual([[], [0], 'ended'])
  })

  it('spreads slow pipelined requests over event-loop ticks', () => {
    const { started, send, nextTick } = connect({ requestMs: 7 })
    send(Buffer.concat([1, 2, 3, 4, 5].map((id) => request(id, { pipelined: true }))))
    for (const count of [2, 3, 4, 5]) {
      expect(started).toHaveLength(count)
      nextTick()
    }
  })

  it('responds in request order regardless of completion order', async () => {
    const { socket, started, complete, send } = connect()
    send(Buffer.concat([1, 2, 3].map((id) => request(id, { pipelined: true }))))
    expect(started).toEqual([0, 1, 2])
    await complete(2)
    await complete(1)
    expect(socket.responseIds).toEqual([])
    await complete(0)
    expect(socket.responseIds).toEqual([1, 2, 3])
  })

  it('calls onSent when the write containing the response is flushed', async () => {
    const { socket, sent, complete, send } = connect()
    send(Buffer.concat([1, 2, 3].map((id) => request(id, { pipelined: true }))))
    await complete(1)
    expect(socket.flushCallbacks).toEqual([])
    await complete(0)
    await complete(2)
    expect(socket.flushCallbacks).toHaveLength(2)
    expect(sent).toEqual([])
    socket.flushCallbacks[0]?.()
    expect(sent).toEqual([0, 1])
    socket.flushCallbacks[1]?.()
    expect(sent).toEqual([0, 1, 2])
  })

  it('starts a non-pipelined request only after all earlier requests complete', async () => {
    const { started, complete, send } = connect()
    send(
      Buffer.concat([request(1, { pipelined: true }), request(2), request(3, { pipelined: true })]),
    )
    expect(started).toEqual([0])
    await complete(0)
    expect(started).toEqual([0, 1])
    await complete(1)
    expect(started).toEqual([0, 1, 2])
  })

  it('responds to unordered requests out of order without blocking others', async () => {
    const { socket, started, complete, send } = connect()
    const unordered = { pipelined: true, isUnordered: true }
    send(Buffer.concat([request(1, unordered), request(2), request(3), request(4, unordered)]))
    expect(started).toEqual([0, 1, 2])
    await complete(1)
    await complete(2)
    expect(socket.responseIds).toEqual([4, 2])
    await complete(3)
    await complete(0)
    expect(socket.responseIds).toEqual([4, 2, 3, 1])
  })

  it('responds to in-flight unordered requests before closing', async () => {
    const { socket, complete, send, end } = connect()
    send(request(1, { pipelined: true, isUnordered: true }))
    end()
    expect(socket.state).toBe('open')
    await complete(0)
    expect(socket.responseIds).toEqual([1])
    expect(socket.state).toBe('ended')
  })

  it('reassembles a request that arrives byte by byte', async () => {
    const { socket, complete, send } = connect()
    for (const byte of request(7)) send(Buffer.from([byte]))
    await complete(0)
    expect(socket.responseIds).toEqual([7])
  })

  it('pauses reading at the in-flight limit and resumes afterwards', async () => {
    const { socket, complete, send } = connect()
    for (let id = 0; id < 8; id++) send(request(id, { pipelined: true, bytes: 9_000 }))
    expect(socket.isPaused).toBe(true)
    for (let id = 0; id < 8; id++) await complete(id)
    expect(socket.isPaused).toBe(false)
  })

  it('applies the in-flight limit to requests within a single chunk', async () => {
    const { socket, started, pausedBetweenTicks, complete, send } = connect()
    send(Buffer.concat(Array.from({ length: 300 }, (_, id) => request(id, { pipelined: true }))))
    expect(started).toHaveLength(128)
    for (let id = 0; id < 300; id++) await complete(id)
    // The socket stays paused while there is a backlog.
    expect(pausedBetweenTicks.length).toBeGreaterThan(0)
    expect(pausedBetweenTicks).not.toContain(false)
    expect(started).toHaveLength(300)
    expect(socket.responseIds).toEqual(Array.from({ length: 300 }, (_, id) => id))
    expect(socket.isPaused).toBe(false)
  })

  it('starts only the buffered Produce requests after a client disconnects', () => {
    const { socket, started, send } = connect()
    const requests = Array.from({ length: 300 }, (_, id) => request(id, { pipelined: id !== 5 }))
    send(Buffer.concat(requests))
    expect(started).toHaveLength(5)
    socket.events?.close(undefined)
    expect(started).toHaveLength(299)
  })

  it('starts no requests after a reset', () => {
    const { started, send, reset } = connect()
    send(Buffer.concat([request(1), request(2, { pipelined: true })]))
    reset()
    expect(started).toEqual([0])
  })

  it('starts no requests while the client does not read its responses', async () => {
    const { socket, started, complete, send } = connect({ responseKiB: 5 << 10 })
    send(request(1))
    await complete(0)
    send(request(2, { pipelined: true }))
    expect(started).toEqual([0])
    expect(socket.isPaused).toBe(true)
    for (const onFlushed of socket.flushCallbacks) {
      onFlushed?.()
      await complete(0)
    }
    expect(socket.responseIds).toEqual([1])
    expect(started).toEqual([0, 1])
  })

  it('responds to the requests before a malformed one, then closes', async () => {
    const { socket, started, complete, send } = connect()
    const unknownApi = Buffer.from([0, 0, 0, 10, 0x03, 0xe7, 0, 0, 0, 0, 0, 2, 0xff, 0xff])
    send(Buffer.concat([request(1, { pipelined: true }), unknownApi]))
    send(request(3, { pipelined: true }))
    expect(started).toEqual([0])
    expect(socket.state).toBe('open')
    await complete(0)
    expect(socket.responseIds).toEqual([1])
    expect(socket.state).toBe('ended')
  })

  it.each([
    ['a negative length', Buffer.from([0xff, 0xff, 0xff, 0xff])],
    ['a huge length', Buffer.from([0x7f, 0xff, 0xff, 0xff])],
    ['HTTP', Buffer.from('GET / HTTP/1.1\r\nHost: x\r\n\r\n')],
    ['TLS', Buffer.from([0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xfc, 0x03])],
    ['an unknown API', Buffer.from([0, 0, 0, 10, 0x03, 0xe7, 0, 0, 0, 0, 0, 1, 0xff, 0xff])],
    ['an unsupported version', Buffer.from([0, 0, 0, 10, 0, 21, 0, 99, 0, 0, 0, 1, 0xff, 0xff])],
    [
      'a valid header followed by garbage',
      Buffer.from([0, 0, 0, 14, 0, 21, 0, 0, 0, 0, 0, 1, 0xff, 0xff, 0x7f, 0xff, 0xff, 0xff]),
    ],
    ['an empty frame', Buffer.from([0, 0, 0, 0])],
  ])('closes the connection on %s', (_, bytes) => {
    const { socket, send, closed } = connect()
    send(bytes)
    expect(socket.state).toBe('reset')
    expect(closed()).toBe(1)
  })
})

describe('Connection memory', () => {
  function createPool() {
    const clock = new SimulatedClock()
    const memory = new MemoryPool(16 << 20, clock)
    const open = (responseKiB = 0) => connect({ memory, maxRequestBytes: 100 << 20, responseKiB })
    return { memory, open, elapse: () => clock.drive(clock.sleep(2_000)) }
  }
  const largeWrite = request(1, { pipelined: true, padding: 8 << 20 })

  it('reserves nothing for a frame that is only announced', () => {
    const { memory, open } = createPool()
    open().send(largeWrite.subarray(0, 100))
    expect(memory.usedBytes).toBe(0)
  })

  it.each([
    ['a partial frame', largeWrite.subarray(0, 1 << 20)],
    ['a large long poll', request(1, { padding: 500_000 })],
    ['a write behind a long poll', Buffer.concat([request(1), largeWrite])],
  ])('evicts the holder of %s once another client waits', async (_, bytes) => {
    const { memory, open, elapse } = createPool()
    const [slow, other] = [open(), open()]
    slow.send(bytes)
    await elapse()
    expect(slow.socket.state).toBe('open')
    other.send(largeWrite)
    expect(other.started).toEqual([])
    expect(other.socket.isPaused).toBe(true)
    await elapse()
    expect(slow.socket.state).toBe('reset')
    await other.complete(0)
    expect(other.socket.responseIds).toEqual([1])
    other.socket.flushCallbacks[0]?.()
    expect(memory.usedBytes).toBe(0)
  })

  it('does not evict clients that wait for the broker', async () => {
    const { open, elapse } = createPool()
    const clients = [open(), open()]
    for (const { send } of clients) send(largeWrite)
    await elapse()
    expect(clients.map(({ socket }) => socket.state)).toEqual(['open', 'open'])
  })

  it('sheds the busiest client with a backlog, and none without', () => {
    const { memory, open } = createPool()
    memory.charge('large-request', 32 << 20)
    const [idle, light, busy] = [open(), open(), open()]
    light.send(largeWrite.subarray(0, 100_000))
    busy.send(largeWrite)
    const states = () => [idle, light, busy].map(({ socket }) => socket.state)
    memory.shed(0.1)
    expect(states()).toEqual(['open', 'open', 'reset'])
    memory.shed(1)
    expect(states()).toEqual(['open', 'reset', 'reset'])
  })

  it('takes no further request while a write has paused the connection', async () => {
    const { send, contexts } = createPool().open()
    send(request(0, { pipelined: true }))
    const resume = contexts[0]!.pauseConnection()
    send(request(1, { pipelined: true }))
    expect(contexts).toHaveLength(1)
    resume()
    await expect.poll(() => contexts).toHaveLength(2)
  })

  it('holds a retained write beyond its response and its connection', async () => {
    const { memory, open } = createPool()
    const { send, contexts, complete, reset } = open()
    send(largeWrite)
    const release = contexts[0]!.retainRequest()
    await complete(0)
    reset()
    expect(memory.usedBytes).toBeGreaterThan(8 << 20)
    release()
    expect(memory.usedBytes).toBe(0)
  })

  it('serves small requests while the pool is overdrawn', async () => {
    const { memory, open } = createPool()
    for (const kind of ['request', 'response'] as const) memory.charge(kind, 32 << 20)
    const { send, complete, socket } = open()
    send(request(1))
    await complete(0)
    expect(socket.responseIds).toEqual([1])
  })

  it('bounds unread responses and evicts their clients', async () => {
    const { memory, open, elapse } = createPool()
    for (let count = 0; count < 10; count++) {
      const { send, complete } = open(3 << 10)
      send(request(1))
      await complete(0)
    }
    expect(memory.usedBytes).toBeGreaterThan(8 << 20)
    expect(memory.usedBytes).toBeLessThan(memory.capacityBytes)
    await elapse()
    expect(memory.usedBytes).toBe(0)
  })
})

it('responds to an unsupported ApiVersions version with the supported range in v0 (KIP-511)', () => {
  const handlers = [
    defineHandler(apis.apiVersions, () => {
      throw new Error('Handler must not be called')
    }) as Handler,
  ]
  const dispatcher = new Dispatcher({
    routes: handlers.map(toRoute),
    pipeline: new RequestPipeline(),
    logger: silentLogger,
  })
  const frame = Buffer.from([0, 18, 0, 99, 0, 0, 0, 5, 0xff, 0xff])
  const context = {
    onClose() {},
    onNextRequest() {},
    onDisconnect: () => () => {},
    attachToResponse() {},
    retainRequest: () => () => {},
    pauseConnection: () => () => {},
  }
  const response = Buffer.concat(dispatcher.prepare(frame, newSession()).start(context) as Buffer[])
  expect(response.readInt32BE(4)).toBe(5)
  expect(response.readInt16BE(8)).toBe(35)
  expect([...response.subarray(10)]).toEqual([0, 0, 0, 1, 0, 18, 0, 0, 0, 5])
})
