import { once } from 'node:events'
import { connect, constants } from 'node:http2'
import { Readable } from 'node:stream'
import { promisify } from 'node:util'
import {
  Server,
  ServerCredentials,
  type ServerInterceptingCall,
  type ServerInterceptor,
} from '@grpc/grpc-js'
import { expect, it, onTestFinished } from 'vitest'
import {
  handleOf,
  internalsOf,
  isReceivingMessage,
  onDataFrame,
  readWhenFlowing,
  resetStream,
} from './grpc-internals.ts'

/** Waits one event-loop tick. */
const nextTick = () => new Promise((resolve) => setImmediate(resolve))

it('reads no messages while paused and continues after resume', async () => {
  let reads = 0
  const call = new Readable({
    objectMode: true,
    read() {
      const message = ++reads
      setImmediate(() => this.push(message <= 10 ? message : null))
    },
  })
  readWhenFlowing(call)
  const received: number[] = []
  call.on('data', (message: number) => {
    received.push(message)
    call.pause()
  })
  for (let count = 1; count <= 10; count++) {
    await expect.poll(() => received.length).toBe(count)
    for (let tick = 0; tick < 5; tick++) await nextTick()
    expect([received.length, reads]).toEqual([count, count])
    call.resume()
  }
  await expect.poll(() => call.readableEnded).toBe(true)
  expect(received).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])
})

/** An uncompressed gRPC message of one byte. */
const message = Buffer.from([0, 0, 0, 0, 1, 7])

/** Opens a bidi call to a grpc-js server from a plain HTTP/2 client. */
async function openCall(headers = {}) {
  const internals = Promise.withResolvers<ReturnType<typeof internalsOf>>()
  const handled = Promise.withResolvers<Readable>()
  const capture: ServerInterceptor = (_, call) => {
    const { stream, incomingEncoding } = internalsOf(call)
    internals.resolve({ stream, incomingEncoding })
    return call as ServerInterceptingCall
  }
  const server = new Server({ interceptors: [capture] })
  const raw = (bytes: Buffer) => bytes
  server.register('/s/Bidi', (call: Readable) => handled.resolve(call), raw, raw, 'bidi')
  const bind = promisify(server.bindAsync.bind(server))
  const port = await bind('127.0.0.1:0', ServerCredentials.createInsecure())
  const session = connect(`http://127.0.0.1:${port}`)
  onTestFinished(() => {
    session.destroy()
    server.forceShutdown()
  })
  const client = session.request({
    ':method': 'POST',
    ':path': '/s/Bidi',
    'content-type': 'application/grpc',
    ...headers,
  })
  return { client, call: await handled.promise, ...(await internals.promise) }
}

it('grpc-js exposes the request encoding to interceptors', async () => {
  expect((await openCall()).incomingEncoding).toBe('identity')
  expect((await openCall({ 'grpc-encoding': 'gzip' })).incomingEncoding).toBe('gzip')
})

it('grpc-js exposes the HTTP/2 stream of a call', async () => {
  const { client, stream } = await openCall()
  resetStream(stream, constants.NGHTTP2_ENHANCE_YOUR_CALM)
  await once(client, 'error')
  expect(client.rstCode).toBe(constants.NGHTTP2_ENHANCE_YOUR_CALM)
})

it('grpc-js pauses the stream after a message until the call reads the next', async () => {
  const { client, call, stream } = await openCall()
  readWhenFlowing(call)
  call.on('data', () => call.pause())
  client.write(message.subarray(0, -1))
  await once(stream, 'data')
  expect(isReceivingMessage(stream)).toBe(true)
  client.write(message.subarray(-1))
  await once(call, 'pause')
  await nextTick()
  expect(isReceivingMessage(stream)).toBe(false)
  call.resume()
  await once(stream, 'resume')
  expect(isReceivingMessage(stream)).toBe(true)
})

it('Node pushes each frame to a paused stream, unless its handle has stopped reading', async () => {
  const { client, stream } = await openCall()
  let frames = 0
  onDataFrame(stream.pause(), () => frames++)
  const handle = handleOf(stream.session?.socket)
  handle?.readStop()
  await new Promise((resolve) => client.write(message, resolve))
  for (let tick = 0; tick < 5; tick++) await nextTick()
  expect(frames).toBe(0)
  handle?.readStart()
  await expect.poll(() => frames).toBe(1)
})
