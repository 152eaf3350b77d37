/** Calls gRPC methods over plain HTTP/2, which is faster than a stub and sends any bytes. */
import { type ClientHttp2Stream, constants, type IncomingHttpHeaders } from 'node:http2'
import { setTimeout as sleep } from 'node:timers/promises'
import { status } from '@grpc/grpc-js'
import { FrameSplitter } from '@naru/base'
import type protobuf from 'protobufjs'
import { grpcMethods } from '../support/grpc-methods.ts'
import { generateMessage } from './grpc-requests.ts'
import { type Connections, requestTimeoutMs, type Target } from './target.ts'
import type { Values } from './values.ts'

/** A compression flag and a length. */
const prefixBytes = 5
/** How long a stream stays open after its last request, once it has had a response. */
const lingerMs = 20
/** The services for which the gRPC library itself rejects a malformed message, with INTERNAL. */
const decodedByLibrary = /^\.grpc\.|\.KafkaService\./

export function grpcTargets(): Target[] {
  return grpcMethods().map((method) => ({
    name: `${method.parent?.name}.${method.name}`,
    send: (connections, values) => call(method, connections, values),
  }))
}

async function call(
  method: protobuf.Method,
  connections: Connections,
  values: Values,
): Promise<string> {
  const { random, session } = values
  const stream = connections.grpc().request({
    ':method': 'POST',
    ':path': `/${method.parent?.fullName.slice(1)}/${method.name}`,
    'content-type': 'application/grpc',
    te: 'trailers',
  })
  const cancel = () => {
    stream.close(constants.NGHTTP2_CANCEL)
    stream.destroy()
  }
  const timer = setTimeout(cancel, requestTimeoutMs)
  const { responses, responded, ended } = receive(stream)
  const count = method.requestStream ? 1 + random.below(6) : 1
  for (let position = 0; position < count && stream.writable; position++) {
    stream.write(requestFrame(method, values, method.requestStream ? position : undefined))
    if (method.requestStream && random.chance(0.5)) await responded
  }
  if (!method.requestStream || random.chance(0.5)) stream.end()
  if (method.responseStream) await responded.then(() => sleep(lingerMs)).then(cancel)
  const trailers = await ended
  clearTimeout(timer)
  const type = method.resolvedResponseType as protobuf.Type
  for (const bytes of responses.slice(0, 2)) {
    session.learn(method.name, type.toObject(type.decode(bytes), { longs: Number }))
  }
  if (trailers === undefined) return responses.length > 0 ? 'ok' : 'timeout'
  const code = Number(trailers['grpc-status'])
  const message = decodeURI(String(trailers['grpc-message']))
  const isMalformed =
    decodedByLibrary.test(method.fullName) && message.startsWith('Error deserializing')
  if ((code === status.UNKNOWN || code === status.INTERNAL) && !isMalformed) {
    throw new Error(`${status[code]}: ${message}`)
  }
  return code === status.OK ? 'ok' : String(status[code])
}

/** `responded` also resolves at the end of the stream; `ended` has its trailers, if any. */
function receive(stream: ClientHttp2Stream) {
  const responses: Buffer[] = []
  const responded = Promise.withResolvers<void>()
  const ended = Promise.withResolvers<IncomingHttpHeaders | undefined>()
  const splitter = new FrameSplitter(2 ** 31, prefixBytes)
  const onHeaders = (headers: IncomingHttpHeaders) => {
    if (!('grpc-status' in headers)) return
    ended.resolve(headers)
    responded.resolve()
  }
  stream.on('response', onHeaders).on('trailers', onHeaders)
  stream.on('error', () => {})
  stream.on('data', (chunk: Buffer) => {
    responses.push(...splitter.push(chunk))
    if (responses.length > 0) responded.resolve()
  })
  stream.on('close', () => {
    ended.resolve(undefined)
    responded.resolve()
  })
  return { responses, responded: responded.promise, ended: ended.promise }
}

/** A few messages are truncated or random bytes. */
function requestFrame(
  method: protobuf.Method,
  values: Values,
  position: number | undefined,
): Buffer {
  const { random } = values
  let message = generateMessage(
    method.resolvedRequestType as protobuf.Type,
    method.name,
    values,
    position,
  )
  if (random.chance(0.02)) message = message.subarray(0, random.below(message.length + 1))
  if (random.chance(0.02)) message = random.bytes(random.below(60))
  const prefix = Buffer.alloc(prefixBytes)
  prefix.writeUInt32BE(message.length, 1)
  return Buffer.concat([prefix, message])
}
