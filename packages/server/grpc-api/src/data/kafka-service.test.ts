import * as grpc from '@grpc/grpc-js'
import type { ByteSocket } from '@naru/base'
import { RequestPipeline } from '@naru/pipeline'
import { afterEach, expect, it } from 'vitest'
import { type CallerPorts, Callers } from '../calls/callers.ts'
import { type PipelinePorts, throughPipeline } from '../calls/pipeline-call.ts'
import { addService } from '../calls/service.ts'
import type { StreamPorts } from '../calls/stream-call.ts'
import { kafkaService } from './kafka-service.ts'

const messages = 10
/** One flow-control window. */
const messageBytes = 1 << 20
const cleanups: (() => void)[] = []

afterEach(() => {
  for (const close of cleanups.splice(0)) close()
})

it('applies backpressure to the client while the connection is paused', async () => {
  const accepted = Promise.withResolvers<ByteSocket>()
  const callers = new Callers({ cluster: {} } as CallerPorts)
  const ports = { pipeline: new RequestPipeline(), callers } as PipelinePorts
  const server = new grpc.Server({
    interceptors: [throughPipeline(ports)],
    'grpc-node.flow_control_window': messageBytes,
  })
  cleanups.push(() => server.forceShutdown())
  addService(server, {} as StreamPorts, kafkaService(accepted.resolve))
  const port = await new Promise<number>((resolve) => {
    const credentials = grpc.ServerCredentials.createInsecure()
    server.bindAsync('127.0.0.1:0', credentials, (_, bound) => resolve(bound))
  })
  const client = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure())
  cleanups.push(() => client.close())
  const raw = (bytes: Buffer) => bytes
  const call = client.makeBidiStreamRequest('/naru.v1.KafkaService/Connect', raw, raw)
  call.on('error', () => {})
  let flushed = 0
  // A single length-prefixed `data` field.
  const message = Buffer.concat([Buffer.from([0x0a, 0x80, 0x80, 0x40]), Buffer.alloc(messageBytes)])
  for (let sent = 0; sent < messages; sent++) call.write(message, () => flushed++)

  const socket = await accepted.promise
  let bytes = 0
  const first = Promise.withResolvers<void>()
  socket.handle({
    data: (chunk) => {
      if (bytes === 0) socket.pause()
      bytes += chunk.length
      first.resolve()
    },
    drain() {},
    close() {},
  })
  await first.promise
  // These round trips give the server time to read ahead, if it were going to.
  for (let round = 0; round < 300; round++) await callUnknownMethod(client)
  expect(bytes).toBe(messageBytes)
  expect(flushed).toBeLessThan(5)
  socket.resume()
  await expect.poll(() => bytes).toBe(messages * messageBytes)
})

function callUnknownMethod(client: grpc.Client): Promise<unknown> {
  const raw = (bytes: Buffer) => bytes
  return new Promise((resolve) => {
    client.makeUnaryRequest('/unknown/Method', raw, raw, Buffer.alloc(0), resolve)
  })
}
