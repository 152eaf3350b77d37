import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import net from 'node:net'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import {
  Client,
  credentials,
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type StatusObject,
  status,
} from '@grpc/grpc-js'
import type { Address, Clock, MessageStream, StreamClose, StreamService } from '@naru/base'
import { HostLookups, systemClock } from '@naru/platform'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { createGrpcNetwork } from './index.ts'
import { messageNetworkContract } from './message-network.contract.ts'
import type { Batches, LeaderFrame } from './replication/index.ts'
import { streamCodecs } from './stream-codecs.ts'

const network = createGrpcNetwork(systemClock)
const until = (condition: () => boolean) =>
  vi.waitFor(() => expect(condition()).toBe(true), { timeout: 10_000, interval: 5 })
const localhost = { host: '127.0.0.1', port: 0 }

/** Returns a port that was free at the time of the call. */
async function freePort(): Promise<number> {
  const server = net.createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as net.AddressInfo
  await new Promise((resolve) => server.close(resolve))
  return port
}

const unusedPort = await freePort()

/** On a busy machine, many streams that open at once would exceed the connect timeout. */
const slowClock: Clock = {
  ...systemClock,
  setTimer: (delayMs, callback) => systemClock.setTimer(10 * delayMs, callback),
}

describe('gRPC', () => {
  messageNetworkContract(() => ({
    network: createGrpcNetwork(slowClock),
    address: () => localhost,
    unusedAddress: () => ({ host: '127.0.0.1', port: unusedPort }),
    until,
  }))
})

/** Resolves with the stream's close reason. */
function closeReason(
  stream: MessageStream,
  onMessage: () => void = () => {},
): Promise<StreamClose> {
  return new Promise((resolve) => {
    stream.handle({ message: onMessage, drain() {}, close: resolve })
  })
}

const children: ChildProcess[] = []
afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL')
})

/** Spawns the test peer, which prints one line when it is ready. */
async function spawnPeer(...args: string[]): Promise<{ child: ChildProcess; line: string }> {
  const script = fileURLToPath(new URL('../../../../test/support/stream-peer.ts', import.meta.url))
  const child = spawn(process.execPath, [script, ...args], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  children.push(child)
  const [line] = await once(child.stdout!, 'data')
  return { child, line: String(line).trim() }
}

describe('peer process', () => {
  it("killing the server closes the stream as 'refused'", async () => {
    const { child, line } = await spawnPeer('serve')
    const stream = network.open({ host: '127.0.0.1', port: Number(line) }, 'peer')
    const responded = Promise.withResolvers<void>()
    const closed = closeReason(stream, responded.resolve)
    stream.send({ calls: [{ id: 1 }] })
    await responded.promise
    child.kill('SIGKILL')
    expect(await closed).toBe('refused')
  })

  it("killing the server with bytes in flight closes the stream as 'refused'", async () => {
    const { child, line } = await spawnPeer('serve')
    const stream = network.open({ host: '127.0.0.1', port: Number(line) }, 'peer')
    const responded = Promise.withResolvers<void>()
    const closed = closeReason(stream, responded.resolve)
    stream.send({ calls: [{ id: 1 }] })
    await responded.promise
    child.kill('SIGSTOP')
    for (let id = 0; id < 40; id++) {
      stream.send({ calls: [{ id, payload: Buffer.alloc(256 << 10) }] })
    }
    child.kill('SIGKILL')
    expect(await closed).toBe('refused')
  })

  it("killing the client closes the stream as 'refused'", async () => {
    const accepted = Promise.withResolvers<void>()
    const closed = Promise.withResolvers<StreamClose>()
    const server = await network.listen(localhost, (stream) => {
      void closeReason(stream, accepted.resolve).then(closed.resolve)
    })
    const { child } = await spawnPeer('open', String(server.address.port))
    await accepted.promise
    child.kill('SIGKILL')
    expect(await closed.promise).toBe('refused')
    await server.close()
  })

  it.each(['end', 'reset'])('exits cleanly after stream %s and server close', async (mode) => {
    const { child } = await spawnPeer('leave', mode)
    const [code, signal] = child.exitCode === null ? await once(child, 'exit') : [child.exitCode]
    expect([code, signal ?? null]).toEqual([0, null])
  })
})

describe('connection failures', () => {
  it("a server that accepts but never responds closes the stream as 'lost'", async () => {
    const sockets: net.Socket[] = []
    const silent = net
      .createServer((socket) => sockets.push(socket.resume()))
      .listen(0, '127.0.0.1')
    await once(silent, 'listening')
    const { port } = silent.address() as net.AddressInfo
    const stream = network.open({ host: '127.0.0.1', port }, 'peer')
    const closed = closeReason(stream)
    let id = 0
    while (stream.send({ calls: [{ id: id++ }] }));
    expect(await closed).toBe('lost')
    await until(() => sockets.every((socket) => socket.destroyed || socket.readableEnded))
    for (const socket of sockets) socket.destroy()
    silent.close()
  })

  it("a blackholed address closes the stream as 'lost' and leaks no socket", {
    tags: 'linux-tcp',
  }, async () => {
    // The listener never accepts. Once its backlog is full, the kernel drops further SYNs.
    const blocked = await spawnPeer('no-accept')
    const port = Number(blocked.line)
    const fillers = Array.from({ length: 4 }, () => net.connect(port, '127.0.0.1'))
    for (const socket of fillers) socket.on('error', () => {})
    await once(fillers[0]!, 'connect')
    expect(await closeReason(network.open({ host: '127.0.0.1', port }, 'peer'))).toBe('lost')
    for (const socket of fillers) socket.destroy()
    await until(() => !process.getActiveResourcesInfo().includes('ConnectWrap'))
  })

  it('a refused connection does not capture unrelated sockets', async () => {
    const closed = Promise.withResolvers<number>()
    network.open({ host: '127.0.0.1', port: unusedPort }, 'peer').handle({
      message() {},
      drain() {},
      close: () => {
        const unrelated = net.connect(unusedPort, '127.0.0.1')
        closed.resolve(unrelated.listenerCount('error'))
        unrelated.on('error', () => {})
      },
    })
    expect(await closed.promise).toBe(0)
  })

  it.each(['nowhere.invalid', 'nowhere.1'])(
    "an unresolvable host closes the stream as 'lost': %s",
    async (host) => {
      expect(await closeReason(network.open({ host, port: 1 }, 'peer'))).toBe('lost')
    },
  )

  it('reports the step that failed, and its cause', async () => {
    const lookups = new HostLookups(systemClock, async (host) => {
      if (host === 'unknown') throw new Error('ENOTFOUND')
      return [{ address: '127.0.0.1', family: 4 }]
    })
    const causeOf = (host: string) =>
      new Promise((resolve) => {
        createGrpcNetwork(slowClock, {}, lookups)
          .open({ host, port: unusedPort }, 'peer')
          .handle({ message() {}, drain() {}, close: (_, cause) => resolve(cause) })
      })
    expect(await causeOf('unknown')).toBe('name lookup: ENOTFOUND')
    expect(await causeOf('known')).toBe('TCP connection: ECONNREFUSED')
  })

  it('listening on an address in use fails with EADDRINUSE', async () => {
    const server = await network.listen(localhost, () => {})
    await expect(network.listen(server.address, () => {})).rejects.toMatchObject({
      name: 'TransportError',
      code: 'EADDRINUSE',
    })
    await server.close()
  })
})

describe('send queue', () => {
  it('is larger for replication streams', async () => {
    const server = await network.listen(localhost, (stream) => void closeReason(stream))
    const payload = Buffer.alloc(256 << 10)
    const header = { id: 1, operation: '', logStartOffset: 0n, highWatermark: 0n }
    const countOf = async (service: StreamService, frame: object) => {
      const stream = network.open(server.address, service)
      const drained = Promise.withResolvers<void>()
      stream.handle({ message() {}, drain: drained.resolve, close() {} })
      // No write completes within the current event-loop tick.
      let count = 1
      while (stream.send(frame)) count++
      await drained.promise
      stream.reset()
      return count
    }
    expect(await countOf('peer', { calls: [{ ...header, payload }] })).toBe(4)
    const topicId = String(payload)
    expect(await countOf('replication', { subscriptions: [{ ...header, topicId }] })).toBe(16)
    await server.close()
  })
})

it('delivers every frame intact although buffers are reused', async () => {
  const sizes = [100, 70_000, 100_000, 300_000]
  const sent = Array.from({ length: 120 }, (_, id) => ({
    id,
    logStartOffset: 0n,
    highWatermark: 0n,
    records: [Buffer.alloc(sizes[id % sizes.length] as number, `${id} `)],
  }))
  const server = await network.listen(localhost, (stream) => {
    const push = () => {
      for (let batches = rest.shift(); batches !== undefined; batches = rest.shift()) {
        if (!stream.send({ batches: [batches] })) return
      }
    }
    const rest = [...sent]
    stream.handle({ message: push, drain: push, close() {} })
  })
  const stream = network.open(server.address, 'replication')
  const received: Batches[] = []
  stream.handle({
    message: (message) => received.push(...(message as LeaderFrame).batches),
    drain() {},
    close() {},
  })
  stream.send({})
  await until(() => received.length === sent.length)
  for (const [index, { id, records }] of received.entries()) {
    expect([id, records.equals(sent[index]?.records[0] as Buffer)]).toEqual([index, true])
  }
  stream.reset()
  await server.close()
})

describe('plain grpc-js server', () => {
  /** Starts a server that calls `respond` for each message. */
  async function serve(respond: (call: ServerDuplexStream<Buffer, Buffer>, bytes: Buffer) => void) {
    const server = new Server()
    const raw = (value: Buffer) => value
    const handler = (call: ServerDuplexStream<Buffer, Buffer>) => {
      call.on('data', (bytes: Buffer) => respond(call, bytes))
      call.on('end', () => call.end())
    }
    server.register(codecs.path, handler, raw, raw, 'bidi')
    const port = await promisify(server.bindAsync.bind(server))(
      '127.0.0.1:0',
      ServerCredentials.createInsecure(),
    )
    return { server, address: { host: '127.0.0.1', port } }
  }
  const codecs = streamCodecs().peer
  const frame = { calls: [{ id: 1, payload: Buffer.alloc(100_000, 'naru') }] }

  it('exchanges frames with the client', async () => {
    const { server, address } = await serve((call, bytes) => {
      call.write(codecs.response.encode(codecs.request.decode(bytes)))
    })
    const stream = network.open(address, 'peer')
    const responded = Promise.withResolvers<object>()
    const closed = Promise.withResolvers<StreamClose>()
    stream.handle({ message: responded.resolve, drain() {}, close: closed.resolve })
    stream.send(frame)
    expect(await responded.promise).toMatchObject(frame)
    stream.end()
    await closed.promise
    server.forceShutdown()
  })

  it("a status without an end frame closes the stream as 'lost'", async () => {
    const { server, address } = await serve((call) => {
      call.emit('error', { code: status.CANCELLED, details: 'reset' })
    })
    const stream = network.open(address, 'peer')
    stream.send(frame)
    expect(await closeReason(stream)).toBe('lost')
    server.forceShutdown()
  })
})

/** Sends raw bytes instead of a frame and resolves with the call's status code. */
async function sendRaw(address: Address, path: string, bytes: Buffer): Promise<number> {
  const { host, port } = address
  const client = new Client(`${host}:${port}`, credentials.createInsecure())
  const raw = (value: Buffer) => value
  const call = client.makeBidiStreamRequest(path, raw, raw, new Metadata(), {})
  call.on('data', () => {}).on('error', () => {})
  call.write(bytes)
  const code = await new Promise<number>((resolve) => {
    call.on('status', (value: StatusObject) => resolve(value.code))
  })
  client.close()
  return code
}

describe('a Kafka client', () => {
  const request = (apiKey: string, version: string) =>
    Buffer.from(`0000000a${apiKey}${version}00000007ffff`, 'hex')
  const response = (errorCode: string) => `0000001000000007${errorCode}00000001001200000000`

  async function exchange(...requests: Buffer[]): Promise<string> {
    const server = await network.listen(localhost, () => expect.unreachable())
    const socket = net.connect(server.address.port, '127.0.0.1')
    socket.end(Buffer.concat(requests))
    const received = Buffer.concat(await socket.toArray())
    await server.close()
    return received.toString('hex')
  }

  it('learns that no API but ApiVersions is supported', async () => {
    const received = await exchange(request('0012', '0004'), request('0012', '0000'))
    expect(received).toBe(response('0023') + response('0000'))
  })

  it('gets no response to another request or a truncated one', async () => {
    expect(await exchange(request('0003', '0000'))).toBe('')
    for (const length of [0, 5, 13])
      expect(await exchange(request('0012', '0000').subarray(0, length))).toBe('')
  })
})

describe('malformed frames', () => {
  it('close only their own connection', async () => {
    const server = await network.listen(localhost, (stream) => void closeReason(stream))
    const socket = net.connect(server.address.port, '127.0.0.1')
    socket.on('error', () => {}).resume()
    socket.end('GET / HTTP/1.1\r\n\r\n')
    await once(socket, 'close')
    const stream = network.open(server.address, 'peer')
    const closed = closeReason(stream)
    stream.end()
    expect(await closed).toBe('lost')
    await server.close()
  })

  it('get UNIMPLEMENTED on an unknown method', async () => {
    const server = await network.listen(localhost, () => expect.unreachable())
    const path = '/naru.internal.v1.PeerService/Other'
    expect(await sendRaw(server.address, path, Buffer.alloc(9))).toBe(status.UNIMPLEMENTED)
    await server.close()
  })

  it.each(['PeerService/Connect', 'ReplicationService/Replicate'])(
    'reset the stream of %s',
    async (method) => {
      const closed = Promise.withResolvers<StreamClose>()
      const server = await network.listen(localhost, (stream) => {
        void closeReason(stream).then(closed.resolve)
      })
      const path = `/naru.internal.v1.${method}`
      const code = await sendRaw(server.address, path, Buffer.from([0x0a, 9, 1]))
      expect(code).toBe(status.CANCELLED)
      expect(await closed.promise).toBe('lost')
      await server.close()
    },
  )
})

it.each([
  ['a\nb', 1],
  ['a:\u2028', 1],
  ['a\0b', 1],
  ['127.0.0.1', 70_000],
  ['::1', -1],
])("the malformed address %j, %d closes the stream as 'lost'", async (host, port) => {
  expect(await closeReason(network.open({ host, port }, 'peer'))).toBe('lost')
})
