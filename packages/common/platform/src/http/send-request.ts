export interface HttpRequest extends Pick<RequestInit, 'method' | 'redirect'> {
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** An object is sent as JSON. The content type defaults to `application/json`. */
  readonly body?: string | object | undefined
  /** The time for the request and the whole response. */
  readonly timeoutMs: number
  readonly signal?: AbortSignal | undefined
  /** Default: 64 MiB. */
  readonly maxResponseBytes?: number
}

/** A response that has been read completely. */
export interface TextResponse extends Pick<Response, 'ok' | 'status' | 'statusText'> {
  readonly text: string
  /** Parses the body; an empty one is `{}`. Throws `HttpRequestError` unless it is JSON. */
  json<T = unknown>(): T
  /** The fields of a JSON object. Empty for any other body, such as the error page of a proxy. */
  fields(): { readonly message?: string; readonly [name: string]: unknown }
}

/** A request got no complete response. The message is that of the root cause. */
export class HttpRequestError extends Error {
  override readonly name = 'HttpRequestError'
  /** The code of the root cause, such as `ECONNREFUSED`. */
  readonly code: string | undefined
  readonly isTimeout: boolean

  constructor(cause: unknown) {
    // The global `fetch` wraps every failure in "fetch failed".
    const root = Object(Object(cause).cause ?? cause) as Partial<NodeJS.ErrnoException>
    // The AggregateError of a host with several addresses has only a code.
    super(root.message || root.code || String(cause), { cause })
    this.code = typeof root.code === 'string' ? root.code : undefined
    this.isTimeout = root.name === 'TimeoutError'
  }
}

const defaultMaxResponseBytes = 64 << 20

/**
 * Sends one request and reads its response, whatever the status is.
 * @throws HttpRequestError if it fails, times out or is aborted, or the response is too large.
 */
export async function sendRequest(
  send: (url: string, init: RequestInit) => Promise<Response>,
  url: string,
  { headers: given, body, timeoutMs, signal, maxResponseBytes, ...init }: HttpRequest,
): Promise<TextResponse> {
  const deadline = new AbortController()
  const expire = () =>
    deadline.abort(new DOMException(`no response within ${timeoutMs} ms`, 'TimeoutError'))
  const timer = setTimeout(expire, Math.min(timeoutMs, 2 ** 31 - 1))
  try {
    const headers = new Headers(given)
    if (body !== undefined && !headers.has('content-type')) {
      headers.set('content-type', 'application/json')
    }
    const response = await send(url, {
      ...init,
      headers,
      body: typeof body === 'object' ? JSON.stringify(body) : (body ?? null),
      signal: signal ? AbortSignal.any([signal, deadline.signal]) : deadline.signal,
    })
    return await readResponse(response, maxResponseBytes)
  } catch (error) {
    throw new HttpRequestError(error)
  } finally {
    clearTimeout(timer)
  }
}

/** Reads a body as UTF-8. Throws a RangeError, and stops reading, once it exceeds `maxBytes`. */
export async function readResponse(
  { ok, status, statusText, body }: Response,
  maxBytes = defaultMaxResponseBytes,
): Promise<TextResponse> {
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of body ?? []) {
    size += chunk.length
    if (size > maxBytes) throw new RangeError(`response exceeds ${maxBytes} bytes`)
    chunks.push(chunk)
  }
  const text = new TextDecoder().decode(Buffer.concat(chunks))
  return {
    ok,
    status,
    statusText,
    text,
    json: () => parseJson(text),
    fields: () => parseFields(text),
  }
}

function parseJson<T>(text: string): T {
  try {
    return JSON.parse(text || '{}')
  } catch (error) {
    throw new HttpRequestError(error)
  }
}

function parseFields(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text))
  } catch {
    return {}
  }
}
