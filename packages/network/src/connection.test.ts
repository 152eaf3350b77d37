// Connections over a byte stream in memory: order, bounds, and bytes that no client would send.
import { type ByteSocket, ByteWriter, MemoryPool, silentLogger, TimeSlicer } from '@naru/base'
import { apis, writeRequestHeader } from '@naru/protocol'
import { SimulatedClock } from '@naru/simulator'
import { describe, expect, it } from 'vitest'
import { Connection } from './connection.ts'
import { Dispatcher } from './dispatcher.ts'
import { defineHandler, type Handler, type RequestContext } from './handler.ts'

type Events = Parameters<ByteSocket['handle']>[0]

class FakeSocket implements ByteSocket {
  readonly remote = { host: 'client', port: 1 }
  readonly local = { host: 'broker', port: 2 }
  events: Events | undefined
  readonly sent: Buffer[] = []
  readonly queuedBytes = 0
  isPaused = false
  state: 'open' | 'ended' | 'reset' = 'open'
  /** Of each write: its memory may be used again. */
  readonly taken: ((() => void) | undefined)[] = []

  handle(events: Events): void {
    this.events = events
  }

  write(buffers: readonly Uint8Array[], onTaken?: () => void): boolean {
    this.taken.push(onTaken)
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

  /** Correlation ids of the answers, in the order in which they were sent. */
  get answered(): number[] {
    const bytes = Buffer.concat(this.sent)
    const ids: number[] = []
    for (let at = 0; at < bytes.length; at += 4 + bytes.readInt32BE(at)) {
      ids.push(bytes.readInt32BE(at + 4))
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
  requestBytesMax = 10_000,
  responseKiB = 0,
  requestMs = 0,
} = {}) {
  const contexts: RequestContext[] = []
  const topics = Array.from({ length: responseKiB }, () => ({
    name: 'x'.repeat(1024),
    partitions: [],
  }))
  const pending = new Map<number, () => void>()
  const started: number[] = []
  let serial = 0
  const sent: number[] = []
  const later = <R>(answer: R, context: RequestContext) =>
    new Promise<R>((resolve) => {
      const id = serial++
      contexts.push(context)
      context.attachToResponse(undefined, () => sent.push(id))
      started.push(id)
      pending.set(id, () => resolve(answer))
    })
  const handlers: Handler[] = [
    defineHandler(
      apis.produce,
      (_, context) => later({ responses: [], throttleTimeMs: 0, nodeEndpoints: [] }, context),
      {
        isPipelined: true,
      },
    ) as Handler,
    defineHandler(apis.deleteRecords, (_, context) =>
      later({ throttleTimeMs: 0, topics }, context),
    ) as Handler,
  ]
  const dispatcher = new Dispatcher({ handlers, logger: silentLogger })
  const socket = new FakeSocket()
  /** Whether the socket is read, each time that something is left for the next turn. */
  const pausedBetweenTurns: boolean[] = []
  const turn: (() => void)[] = []
  let closed = 0
  const connection = new Connection({
    socket,
    dispatcher,
    memory,
    clock: {
      afterTurn(callback) {
        pausedBetweenTurns.push(socket.isPaused)
        queueMicrotask(callback)
      },
    },
    logger: silentLogger,
    slicer: new TimeSlicer({
      monotonic: () => started.length * requestMs,
      afterTurn: (callback) => turn.push(callback),
    }),
    id: 1,
    listener: 'PLAINTEXT',
    requestBytesMax,
    inWorkBytesMax: 50_000,
    onClose: () => closed++,
  })
  const settle = async (id: number) => {
    pending.get(id)?.()
    for (let i = 0; i < 10; i++) await Promise.resolve()
  }
  return {
    socket,
    started,
    contexts,
    sent,
    pausedBetweenTurns,
    settle,
    nextTurn() {
      for (const callback of turn.splice(0)) callback()
    },
    send: (bytes: Buffer) => socket.events?.data(bytes),
    closed: () => closed,
    end: () => connection.end(),
    reset: () => connection.reset(),
  }
}

describe('Connection', () => {
  it('spreads slow pipelined requests over turns of the event loop', () => {
    const { started, send, nextTurn } = connect({ requestMs: 15 })
    send(Buffer.concat([1, 2, 3, 4, 5].map((id) => request(id, { pipelined: true }))))
    for (const count of [2, 4, 5]) {
      expect(started).toHaveLength(count)
      nextTurn()
    }
  })

  it('answers in the order of the requests, whichever is done first', async () => {
    const { socket, started, settle, send } = connect()
    send(Buffer.concat([1, 2, 3].map((id) => request(id, { pipelined: true }))))
    expect(started).toEqual([0, 1, 2])
    await settle(2)
    await settle(1)
    expect(socket.answered).toEqual([])
    await settle(0)
    expect(socket.answered).toEqual([1, 2, 3])
  })

  it('tells that an answer is sent when its own write is over', async () => {
    const { socket, sent, settle, send } = connect()
    send(Buffer.concat([1, 2, 3].map((id) => request(id, { pipelined: true }))))
    await settle(1)
    expect(socket.taken).toEqual([])
    await settle(0)
    await settle(2)
    expect(socket.taken).toHaveLength(2)
    expect(sent).toEqual([])
    socket.taken[0]?.()
    expect(sent).toEqual([0, 1])
    socket.taken[1]?.()
    expect(sent).toEqual([0, 1, 2])
  })

  it('starts a request that is not pipelined only when all before it are answered', async () => {
    const { started, settle, send } = connect()
    send(
      Buffer.concat([request(1, { pipelined: true }), request(2), request(3, { pipelined: true })]),
    )
    expect(started).toEqual([0])
    await settle(0)
    expect(started).toEqual([0, 1])
    await settle(1)
    expect(started).toEqual([0, 1, 2])
  })

  it('lets answers overtake others where the client wants that, and nothing wait for them', async () => {
    const { socket, started, settle, send } = connect()
    const unordered = { pipelined: true, isUnordered: true }
    send(Buffer.concat([request(1, unordered), request(2), request(3), request(4, unordered)]))
    expect(started).toEqual([0, 1, 2])
    await settle(1)
    await settle(2)
    expect(socket.answered).toEqual([4, 2])
    await settle(3)
    await settle(0)
    expect(socket.answered).toEqual([4, 2, 3, 1])
  })

  it('answers all of them before it ends', async () => {
    const { socket, settle, send, end } = connect()
    send(request(1, { pipelined: true, isUnordered: true }))
    end()
    expect(socket.state).toBe('open')
    await settle(0)
    expect(socket.answered).toEqual([1])
    expect(socket.state).toBe('ended')
  })

  it('takes a request that arrives byte by byte', async () => {
    const { socket, settle, send } = connect()
    for (const byte of request(7)) send(Buffer.from([byte]))
    await settle(0)
    expect(socket.answered).toEqual([7])
  })

  it('stops reading when too many requests or bytes are in work, and reads on later', async () => {
    const { socket, settle, send } = connect()
    for (let id = 0; id < 8; id++) send(request(id, { pipelined: true, bytes: 9_000 }))
    expect(socket.isPaused).toBe(true)
    for (let id = 0; id < 8; id++) await settle(id)
    expect(socket.isPaused).toBe(false)
  })

  it('takes no more requests of one chunk than may be in work', async () => {
    const { socket, started, pausedBetweenTurns, settle, send } = connect()
    send(Buffer.concat(Array.from({ length: 300 }, (_, id) => request(id, { pipelined: true }))))
    expect(started).toHaveLength(128)
    for (let id = 0; id < 300; id++) await settle(id)
    // Nothing more is read while there is something left of what was.
    expect(pausedBetweenTurns.length).toBeGreaterThan(0)
    expect(pausedBetweenTurns).not.toContain(false)
    expect(started).toHaveLength(300)
    expect(socket.answered).toEqual(Array.from({ length: 300 }, (_, id) => id))
    expect(socket.isPaused).toBe(false)
  })

  it('starts the writes that a client has sent before it left, and nothing else', () => {
    const { socket, started, send } = connect()
    const requests = Array.from({ length: 300 }, (_, id) => request(id, { pipelined: id !== 5 }))
    send(Buffer.concat(requests))
    expect(started).toHaveLength(5)
    socket.events?.close(undefined)
    expect(started).toHaveLength(299)
  })

  it('starts nothing after it was reset', () => {
    const { started, send, reset } = connect()
    send(Buffer.concat([request(1), request(2, { pipelined: true })]))
    reset()
    expect(started).toEqual([0])
  })

  it('starts nothing more for a client that does not read its answers', async () => {
    const { socket, started, settle, send } = connect({ responseKiB: 5 << 10 })
    send(request(1))
    await settle(0)
    send(request(2, { pipelined: true }))
    expect(started).toEqual([0])
    expect(socket.isPaused).toBe(true)
    for (const onTaken of socket.taken) {
      onTaken?.()
      await settle(0)
    }
    expect(socket.answered).toEqual([1])
    expect(started).toEqual([0, 1])
  })

  it('answers what came before bytes that make no sense, then closes', async () => {
    const { socket, started, settle, send } = connect()
    const unknownApi = Buffer.from([0, 0, 0, 10, 0x03, 0xe7, 0, 0, 0, 0, 0, 2, 0xff, 0xff])
    send(Buffer.concat([request(1, { pipelined: true }), unknownApi]))
    send(request(3, { pipelined: true }))
    expect(started).toEqual([0])
    expect(socket.state).toBe('open')
    await settle(0)
    expect(socket.answered).toEqual([1])
    expect(socket.state).toBe('ended')
  })

  it.each([
    ['a negative length', Buffer.from([0xff, 0xff, 0xff, 0xff])],
    ['a huge length', Buffer.from([0x7f, 0xff, 0xff, 0xff])],
    ['HTTP', Buffer.from('GET / HTTP/1.1\r\nHost: x\r\n\r\n')],
    ['TLS', Buffer.from([0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, 0xfc, 0x03])],
    ['an unknown API', Buffer.from([0, 0, 0, 10, 0x03, 0xe7, 0, 0, 0, 0, 0, 1, 0xff, 0xff])],
    [
      'a version that is not offered',
      Buffer.from([0, 0, 0, 10, 0, 21, 0, 99, 0, 0, 0, 1, 0xff, 0xff]),
    ],
    [
      'a header with garbage behind it',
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
    const open = (responseKiB = 0) => connect({ memory, requestBytesMax: 100 << 20, responseKiB })
    return { memory, open, elapse: () => clock.drive(clock.pause(2_000)) }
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
    await other.settle(0)
    expect(other.socket.answered).toEqual([1])
    other.socket.taken[0]?.()
    expect(memory.usedBytes).toBe(0)
  })

  it('does not evict clients that wait for the broker', async () => {
    const { open, elapse } = createPool()
    const clients = [open(), open()]
    for (const { send } of clients) send(largeWrite)
    await elapse()
    expect(clients.map(({ socket }) => socket.state)).toEqual(['open', 'open'])
  })

  it('holds a retained write beyond its response and its connection', async () => {
    const { memory, open } = createPool()
    const { send, contexts, settle, reset } = open()
    send(largeWrite)
    const release = contexts[0]!.retainRequest()
    await settle(0)
    reset()
    expect(memory.usedBytes).toBeGreaterThan(8 << 20)
    release()
    expect(memory.usedBytes).toBe(0)
  })

  it('serves small requests while the pool is overdrawn', async () => {
    const { memory, open } = createPool()
    for (const kind of ['request', 'response'] as const) memory.charge(kind, 32 << 20)
    const { send, settle, socket } = open()
    send(request(1))
    await settle(0)
    expect(socket.answered).toEqual([1])
  })

  it('bounds unread responses and evicts their clients', async () => {
    const { memory, open, elapse } = createPool()
    for (let count = 0; count < 10; count++) {
      const { send, settle } = open(3 << 10)
      send(request(1))
      await settle(0)
    }
    expect(memory.usedBytes).toBeGreaterThan(8 << 20)
    expect(memory.usedBytes).toBeLessThan(memory.capacityBytes)
    await elapse()
    expect(memory.usedBytes).toBe(0)
  })
})

it('an unknown version of ApiVersions is answered in version 0 with the range (KIP-511)', () => {
  const handlers = [
    defineHandler(apis.apiVersions, () => {
      throw new Error('must not be asked')
    }) as Handler,
  ]
  const dispatcher = new Dispatcher({ handlers, logger: silentLogger })
  const frame = Buffer.from([0, 18, 0, 99, 0, 0, 0, 5, 0xff, 0xff])
  const context = {
    connectionId: 1,
    listener: 'L',
    clientHost: 'h',
    onClose() {},
    attachToResponse() {},
    retainRequest: () => () => {},
  }
  const answer = Buffer.concat(dispatcher.prepare(frame).start(context) as Buffer[])
  expect(answer.readInt32BE(4)).toBe(5)
  expect(answer.readInt16BE(8)).toBe(35)
  expect([...answer.subarray(10)]).toEqual([0, 0, 0, 1, 0, 18, 0, 0, 0, 4])
})
