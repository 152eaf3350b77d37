import { type Fetch, type HttpRequestError, sendRequest } from '@naru/platform/http'
import { type Caller, compileParser, errorResponse, HttpError } from '@naru/service-kit'
import { errors } from '../core/errors.ts'

/** Marks a forwarded request, which is never forwarded again. */
export const forwardedHeader = 'x-naru-forwarded'

export interface RawRequest {
  readonly method: string
  /** The path and the query. */
  readonly url: string
  readonly headers: Readonly<Record<string, unknown>>
  readonly rawBody: string
  readonly caller: Pick<Caller, 'headers' | 'principal'>
}

const parseError = compileParser(errorResponse)

/** Repeats a request on the leader, as its caller. Returns the body, or throws the error. */
export async function forward(
  leaderUrl: string,
  { method, url, rawBody: body, caller }: RawRequest,
  { send, ...limits }: { send: Fetch; timeoutMs: number; signal: AbortSignal },
): Promise<unknown> {
  // Uses a new connection each time. If the leader is down, it is refused, which proves that
  // nothing was written. A pooled connection would just break, and leave the outcome unknown.
  const headers = { ...caller.headers, connection: 'close', [forwardedHeader]: 'true' }
  // A request target may be an absolute URL (RFC 9112 §3.2.2), whose host must not be used.
  const path = url.replace(/^https?:\/\/[^/]*/i, '')
  try {
    const request = { method, headers, body, redirect: 'manual', ...limits } as const
    const response = await sendRequest(send, leaderUrl + path, request)
    if (response.status === 200) return JSON.parse(response.text)
    if (response.status === 204) return null
    const { error_code, message } = parseError(response.json())
    throw new HttpError(error_code, message)
  } catch (error) {
    if (error instanceof HttpError) throw error
    const { code, message } = error as HttpRequestError
    const create = code === 'ECONNREFUSED' ? errors.unknownLeader : errors.forwarding
    throw create(`Cannot forward the request to the leader ${leaderUrl}: ${message}`)
  }
}
