/**
 * The WebHDFS REST API, of a NameNode or of HttpFS. `fetch` cannot be used: it rejects the
 * unsolicited `100 Continue` of a DataNode.
 */
import http from 'node:http'
import https from 'node:https'
import { ConnectError, RetriableError } from '@naru/connect-api'
import { trustOptions } from '@naru/platform/trust'

export interface WebHdfsOptions {
  /** The base directory on each NameNode of one name service, as HTTP URLs. */
  readonly urls: readonly URL[]
  /** `user.name` or `delegation`. */
  readonly authentication: Readonly<Record<string, string>>
  readonly signal: AbortSignal
}

interface Response {
  readonly status: number
  readonly location: string | undefined
  readonly body: Buffer
}

const methods = {
  OPEN: 'GET',
  GETFILESTATUS: 'GET',
  LISTSTATUS: 'GET',
  CREATE: 'PUT',
  MKDIRS: 'PUT',
  RENAME: 'PUT',
  APPEND: 'POST',
  DELETE: 'DELETE',
} as const

const idleTimeoutMs = 120_000
const maxResponseBytes = 64 << 20

const hints: Readonly<Record<string, string>> = {
  AccessControlException: 'Grant hdfs.user write access to topics.dir, or change either.',
  SecurityException: 'Check hdfs.user or hdfs.delegation.token.',
  InvalidToken: 'Renew hdfs.delegation.token.',
  DSQuotaExceededException: 'Free space, or raise the quota of topics.dir.',
  NSQuotaExceededException: 'Raise the quota of topics.dir, or write fewer files.',
  ParentNotDirectoryException: 'Move the file that is in the way, or change topics.dir.',
  IllegalArgumentException: 'Check hdfs.url, hdfs.user and topics.dir.',
}

export class WebHdfs {
  readonly #options: WebHdfsOptions
  #active = 0

  constructor(options: WebHdfsOptions) {
    this.#options = options
  }

  /** The absolute path of a path that is relative to the base directory. */
  absolute(path: string): string {
    const base = decodeURIComponent(this.#options.urls[0]?.pathname ?? '')
    return `${base.replace(/\/$/, '')}/${path}`
  }

  /** Returns the response body, or undefined if the path does not exist. */
  async request(
    op: keyof typeof methods,
    path: string,
    parameters: Readonly<Record<string, string>> = {},
    content?: Buffer,
  ): Promise<Buffer | undefined> {
    const subject = `${op} ${this.absolute(path)}`
    const query = new URLSearchParams({ op, ...parameters, ...this.#options.authentication })
    const encoded = this.absolute(path).split('/').map(encodeURIComponent).join('/')
    let response: Response
    try {
      response = await this.#sendToActive(methods[op], `/webhdfs/v1${encoded}?${query}`)
      // Only the server that the NameNode redirects to takes the content.
      if (response.status === 307)
        response = await this.#send(methods[op], new URL(response.location ?? ''), content)
      else if (content !== undefined && response.status < 300)
        throw new Error(`expected a redirect, got HTTP ${response.status}`)
    } catch (cause) {
      const hint = "Check that hdfs.url is the NameNode's HTTP address, and that HDFS is up."
      const { message, code } = cause as NodeJS.ErrnoException
      throw new RetriableError(`${subject} failed: ${message || code}`, { cause, hint })
    }
    if (response.status < 300) return response.body
    if (remoteExceptionOf(response)?.exception === 'FileNotFoundException') return undefined
    throw failureOf(subject, response)
  }

  /** Tries each NameNode, starting with the one that was last active. */
  async #sendToActive(method: string, target: string): Promise<Response> {
    const { urls } = this.#options
    const first = this.#active
    for (let attempt = 0; ; attempt++) {
      const index = (first + attempt) % urls.length
      const isLast = attempt === urls.length - 1
      try {
        const response = await this.#send(method, new URL(target, urls[index]))
        this.#active = index
        if (isLast || remoteExceptionOf(response)?.exception !== 'StandbyException') return response
      } catch (error) {
        if (isLast) throw error
      }
    }
  }

  async #send(method: string, url: URL, content?: Buffer): Promise<Response> {
    const message = await new Promise<http.IncomingMessage>((resolve, reject) => {
      const headers = { 'content-type': 'application/octet-stream' }
      const options = {
        method,
        headers,
        signal: this.#options.signal,
        timeout: idleTimeoutMs,
        ...trustOptions(),
      }
      const request = (url.protocol === 'https:' ? https : http).request(url, options, resolve)
      request.on('timeout', () => request.destroy(new Error(`no response from ${url.host}`)))
      request.on('error', reject).end(content)
    })
    const chunks: Buffer[] = []
    let length = 0
    for await (const chunk of message) {
      length += chunk.length
      if (length > maxResponseBytes) throw new Error(`response exceeds ${maxResponseBytes} bytes`)
      chunks.push(chunk)
    }
    const { statusCode = 0, headers } = message
    return { status: statusCode, location: headers.location, body: Buffer.concat(chunks) }
  }
}

function remoteExceptionOf({ status, body }: Response) {
  if (status < 400) return undefined
  try {
    return JSON.parse(body.toString()).RemoteException as { exception: string; message?: string }
  } catch {
    return undefined
  }
}

function failureOf(subject: string, response: Response): ConnectError {
  const remote = remoteExceptionOf(response)
  const detail = remote && `${remote.exception}: ${remote.message?.split('\n')[0]}`
  const message = `${subject} failed: ${detail ?? `HTTP ${response.status}`}`
  const hint =
    hints[remote?.exception ?? ''] ??
    (response.status === 401
      ? 'Set hdfs.user, or hdfs.delegation.token if the cluster uses Kerberos.'
      : undefined)
  if (hint !== undefined) return new ConnectError(message, { hint })
  // Safe mode, failovers, missing DataNodes and a NameNode that is starting all end up here.
  return new RetriableError(message, { hint: 'Check hdfs.url and the state of HDFS.' })
}
