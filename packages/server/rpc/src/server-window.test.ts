import { once } from 'node:events'
import http2 from 'node:http2'
import { Server, ServerCredentials, type sendUnaryData } from '@grpc/grpc-js'
import { expect, it } from 'vitest'
import { withWindow } from './server-window.ts'

const windowBytes = 1 << 20
const raw = (bytes: Buffer) => bytes

it('raises both the stream and the connection flow-control window', async () => {
  const server = new Server({ interceptors: [withWindow(windowBytes)] })
  const handler = (_: unknown, respond: sendUnaryData<Buffer>) => respond(null, Buffer.alloc(0))
  server.register('/s/Ping', handler, raw, raw, 'unary')
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    )
  })
  const session = http2.connect(`http://127.0.0.1:${port}`)
  try {
    const headers = { ':method': 'POST', ':path': '/s/Ping', 'content-type': 'application/grpc' }
    const call = session.request(headers)
    call.end(Buffer.alloc(5))
    await once(call.resume(), 'close')
    const { remoteSettings, state } = session
    expect(remoteSettings.initialWindowSize).toBe(windowBytes)
    expect(state.remoteWindowSize).toBeGreaterThan(windowBytes - 100)
  } finally {
    session.destroy()
    server.forceShutdown()
  }
})
