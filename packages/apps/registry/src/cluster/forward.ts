import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import { json } from 'node:stream/consumers'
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
  readonly caller: Pick<Caller, 'headers'>
}

const parseError = compileParser(errorResponse)

/** Repeats a request on the leader, as its caller. Returns the body, or throws the error. */
export async function forward(
  leaderUrl: string,
  { method, url, rawBody, caller }: RawRequest,
  signal: AbortSignal,
): Promise<unknown> {
  const { request } = leaderUrl.startsWith('https:') ? https : http
  const headers = {
    ...caller.headers,
    'content-type': 'application/json',
    'content-length': Buffer.byteLength(rawBody),
    [forwardedHeader]: 'true',
  }
  try {
    // On a pooled connection, a leader that was already down would look like an unknown outcome.
    const options = { method, path: url, headers, signal, agent: false }
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(leaderUrl, options, resolve).on('error', reject).end(rawBody)
    })
    const body = await json(response)
    if (response.statusCode === 200) return body
    const { error_code, message } = parseError(body)
    throw new HttpError(error_code, message)
  } catch (error) {
    if (error instanceof HttpError) throw error
    const { code, message } = error as NodeJS.ErrnoException
    const create = code === 'ECONNREFUSED' ? errors.unknownLeader : errors.forwarding
    throw create(`Cannot forward the request to the leader ${leaderUrl}: ${message}`)
  }
}
