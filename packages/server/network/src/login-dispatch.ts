import { ByteWriter, DecodeError } from '@naru/base'
import { type Api, apis, BoundedReader, readHeaderTags, readRequestHeader } from '@naru/protocol'
import type { ConnectionLogin } from './connection-login.ts'
import type { Dispatch, Outcome } from './dispatcher.ts'
import { closeConnection } from './handler.ts'

/**
 * Decodes a SASL message, or returns undefined for another request that may run now. Throws
 * DecodeError for one that may not. SASL messages bypass the request pipeline.
 */
export function prepareLogin(login: ConnectionLogin, frame: Buffer): Dispatch | undefined {
  if (login.expectsBareMessage) {
    return exclusive(login, async () => {
      const response = await login.authenticate(frame)
      const isAccepted = response !== closeConnection && response.errorCode === 0
      return isAccepted ? framed(response.authBytes) : closeConnection
    })
  }
  const apiKey = frame.length < 2 ? -1 : frame.readInt16BE(0)
  if (!login.handles(apiKey)) {
    login.admit(apiKey)
    return undefined
  }
  return apiKey === apis.saslHandshake.key
    ? prepare(login, frame, apis.saslHandshake, (request, v) => login.handshake(request, v))
    : prepare(login, frame, apis.saslAuthenticate, ({ authBytes }) => login.authenticate(authBytes))
}

function prepare<Q, R>(
  login: ConnectionLogin,
  frame: Buffer,
  api: Api<Q, R>,
  handle: (request: Q, apiVersion: number) => R | Promise<R | typeof closeConnection>,
): Dispatch {
  const reader = new BoundedReader(frame)
  const { apiVersion, correlationId } = readRequestHeader(reader)
  if (!api.has(apiVersion)) {
    throw new DecodeError(`${api.name} version ${apiVersion} is not supported`)
  }
  if (api.isFlexible(apiVersion)) readHeaderTags(reader)
  const request = api.decodeRequest(reader, apiVersion)
  return exclusive(login, async () => {
    const response = await handle(request, apiVersion)
    if (response === closeConnection) return closeConnection
    const writer = new ByteWriter(256)
    writer.int32(correlationId)
    if (api.isFlexible(apiVersion)) writer.unsignedVarint(0)
    api.encodeResponse(writer, apiVersion, response as R)
    return framed(Buffer.concat(writer.finishChunks()))
  })
}

function exclusive(login: ConnectionLogin, start: () => Promise<Outcome>): Dispatch {
  login.block()
  return { isPipelined: false, isUnordered: false, start }
}

function framed(payload: Buffer): Buffer[] {
  const length = Buffer.alloc(4)
  length.writeInt32BE(payload.length)
  return [length, payload]
}
