import { DecodeError } from '@naru/base'
import { loadDefinitions, loadService } from '@naru/proto'
import { maxElements, maxVarints } from './limits.ts'
import { countElements, shapeOf } from './wire/message-scan.ts'

const peerService = 'naru.internal.v1.PeerService'

/**
 * Encodes and decodes a frame in its protobuf envelope. An undefined frame marks the end of the
 * stream.
 */
export interface Codec {
  /** Encodes into a buffer from `allocate`, if the codec supports external allocation. */
  encode(frame: object | undefined, allocate?: (size: number) => Buffer): Buffer
  /** Throws on malformed input. */
  decode(bytes: Buffer): object | undefined
}

export interface FrameCodecs {
  readonly path: string
  /** Client to server. */
  readonly request: Codec
  /** Server to client. */
  readonly response: Codec
}

/**
 * Absent scalars decode to their defaults, absent lists to empty arrays, and absent messages to
 * undefined. Oneof fields are present only when set.
 */
export function loadFrameCodecs(): FrameCodecs {
  const connect = loadService(peerService).Connect
  return {
    path: connect.path,
    request: codecOf('ConnectRequest', connect.requestSerialize, connect.requestDeserialize),
    response: codecOf('ConnectResponse', connect.responseSerialize, connect.responseDeserialize),
  }
}

function codecOf(
  type: string,
  serialize: (wrapper: object) => Buffer,
  deserialize: (bytes: Buffer) => object,
): Codec {
  const shape = shapeOf(loadDefinitions(peerService), `naru.internal.v1.${type}`)
  return {
    encode: (frame) => serialize({ frame }),
    decode: (bytes) => {
      // Each element occupies at least one byte.
      if (bytes.length > maxElements && countElements(bytes, shape, maxVarints) > maxElements)
        throw new DecodeError(`Frame must have at most ${maxElements} elements`)
      const { frame } = deserialize(bytes) as { frame: object | null }
      if (frame === null) return undefined
      replaceNulls(frame)
      return frame
    },
  }
}

/**
 * protobufjs decodes an absent message as null. Assigning undefined is much cheaper than `delete`.
 */
function replaceNulls(message: object): void {
  const fields = message as Record<string, unknown>
  for (const name in fields) {
    const value = fields[name]
    if (value === null) fields[name] = undefined
    else if (Array.isArray(value)) value.forEach(replaceNullsIn)
    else replaceNullsIn(value)
  }
}

function replaceNullsIn(value: unknown): void {
  if (typeof value === 'object' && value !== null && !Buffer.isBuffer(value)) replaceNulls(value)
}
