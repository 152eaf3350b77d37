import type { ServerHttp2Stream } from 'node:http2'
import type { ServerInterceptingCallInterface } from '@grpc/grpc-js'

/** Private call state of grpc-js. Only an unwrapped call has these fields. */
interface CallInternals {
  readonly stream: ServerHttp2Stream
  readonly incomingEncoding: string
}

export function internalsOf(call: ServerInterceptingCallInterface): CallInternals {
  return call as unknown as CallInternals
}

/**
 * Ends a call with RST_STREAM. A status would queue behind the messages that are not being read.
 */
export function resetStream(stream: ServerHttp2Stream, code: number): void {
  stream.on('error', () => {})
  stream.close(code)
}
