import http2 from 'node:http2'
import type { MessageServer } from '@naru/base'
import { systemClock } from '@naru/platform'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { createGrpcNetwork } from './index.ts'

/** An envelope with an empty frame. */
const handshake = Buffer.from('00000000020a00', 'hex')
let server: MessageServer

beforeEach(async () => {
  // Without timers, only a limit can close a connection.
  const clock = { ...systemClock, setTimer: () => ({ cancel() {} }) }
  server = await createGrpcNetwork(clock).listen({ host: '127.0.0.1', port: 0 }, (stream) =>
    stream.handle({ message() {}, drain() {}, close() {} }),
  )
})

afterEach(() => server.close())

function prefix(size: number): Buffer {
  const bytes = Buffer.alloc(5)
  bytes.writeUInt32BE(size, 1)
  return bytes
}

function send(chunks: readonly Buffer[], encoding = 'identity') {
  const session = http2.connect(`http://127.0.0.1:${server.address.port}`).on('error', () => {})
  const call = session.request({
    ':method': 'POST',
    ':path': '/naru.internal.v1.PeerService/Connect',
    'content-type': 'application/grpc',
    'grpc-encoding': encoding,
  })
  call
    .on('error', () => {})
    .resume()
    .write(Buffer.concat(chunks))
  return { session, closed: new Promise((resolve) => session.on('close', resolve)) }
}

it('disconnects a peer that announces a large first message', () => send([prefix(1 << 20)]).closed)

it('disconnects a peer that compresses', () => send([handshake], 'gzip').closed)

it('disconnects the sender of the largest incomplete message', async () => {
  const small = send([handshake, prefix(20 << 20)])
  await send([handshake, prefix(150 << 20)]).closed
  expect(small.session.destroyed).toBe(false)
  small.session.destroy()
})
