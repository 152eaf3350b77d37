/** Authenticated requests to a REST catalog. */
import {
  ConnectError,
  RetriableError,
  type RetryContext,
  type TaskContext,
} from '@naru/connect-api'
import { RequestSigner } from '@naru/connector-s3/store'
import { stringifyJson } from '@naru/data'
import { dateOf } from '@naru/platform'
import { type Fetch, type HttpRequest, sendRequest, type TextResponse } from '@naru/platform/http'
import { isSigned } from '../keys.ts'
import type { Properties } from '../spec/metadata.ts'

export interface SessionContext extends RetryContext, Pick<TaskContext<unknown>, 'logger'> {
  readonly fetch: Fetch
}

const timeoutMs = 60_000
/** The share of a token's lifetime after which it is replaced. */
const tokenUse = 0.9
/** The REST spec uses 419 for an expired token. */
const unauthorized = [401, 419]

export class RestSession {
  readonly #properties: Properties
  readonly #context: SessionContext
  readonly #headers: Readonly<Record<string, string>>
  readonly #credential: string | undefined
  readonly #signer: RequestSigner | undefined
  #token: string | undefined
  #renewAtMs = Infinity

  constructor(properties: Properties, context: SessionContext) {
    this.#properties = properties
    this.#context = context
    this.#headers = Object.fromEntries(
      Object.entries(properties)
        .filter(([name]) => name.startsWith('header.'))
        .map(([name, value]) => [name.slice('header.'.length).toLowerCase(), value]),
    )
    this.#signer = isSigned(properties) ? signerOf(properties) : undefined
    if (properties['rest.auth.type'] === 'none') return
    this.#credential = properties['credential']
    this.#token = properties['token']
  }

  /**
   * Sends a GET request, or a POST request with a body. Resolves with any definite response.
   * @param subject What the request does, such as `Loading table db.t`.
   * @throws RetriableError if the request failed, and may or may not have taken effect.
   */
  async send(subject: string, url: string, json?: object): Promise<TextResponse> {
    const attempt = async () => {
      const given = {
        ...(this.#token !== undefined && { authorization: `Bearer ${this.#token}` }),
        ...this.#headers,
      }
      const body = json && stringifyJson(json)
      const method = json ? 'POST' : 'GET'
      const headers = await this.#sign(subject, { method, url, headers: given, body })
      return this.#request(subject, url, { method, headers, body })
    }
    const credential = this.#credential
    if (credential === undefined) return attempt()
    if (this.#token !== undefined && this.#context.clock.monotonic() < this.#renewAtMs) {
      const response = await attempt()
      if (!unauthorized.includes(response.status)) return response
    }
    await this.#authenticate(credential)
    return attempt()
  }

  async #sign(subject: string, request: Parameters<RequestSigner['sign']>[0]) {
    if (this.#signer === undefined) return request.headers
    // The signature takes the header, so Iceberg's Java client moves a token to another.
    const { authorization, ...others } = request.headers
    const headers = { ...others, ...(authorization && { 'original-authorization': authorization }) }
    const now = dateOf(this.#context.clock.now())
    return this.#signer.sign({ ...request, headers }, now).catch((cause: Error) => {
      const hint = 'Give the worker AWS credentials, or set iceberg.catalog.rest.access-key-id.'
      throw new RetriableError(`${subject} failed: ${cause.message}`, { cause, hint })
    })
  }

  /** The client credentials grant (RFC 6749 §4.4). */
  async #authenticate(credential: string): Promise<void> {
    const { uri = '', scope = 'catalog', audience, resource } = this.#properties
    const colon = credential.indexOf(':')
    const form = new URLSearchParams({
      grant_type: 'client_credentials',
      ...(colon >= 0 && { client_id: credential.slice(0, colon) }),
      client_secret: credential.slice(colon + 1),
      scope,
      ...(audience && { audience }),
      ...(resource && { resource }),
    })
    const subject = 'Requesting an OAuth2 token'
    const url = this.#properties['oauth2-server-uri'] ?? `${rootOf(uri)}/oauth/tokens`
    const headers = { ...this.#headers, 'content-type': 'application/x-www-form-urlencoded' }
    const startMs = this.#context.clock.monotonic()
    const response = await this.#request(subject, url, { method: 'POST', headers, body: `${form}` })
    if (!response.ok) throw rejection(subject, response)
    const { access_token: token, expires_in: seconds = Infinity } = response.fields()
    if (typeof token !== 'string') throw new ConnectError(`${subject} yielded no access_token`)
    this.#token = token
    this.#renewAtMs = startMs + Number(seconds) * 1000 * tokenUse
  }

  async #request(subject: string, url: string, request: Omit<HttpRequest, 'timeoutMs'>) {
    const { fetch, signal } = this.#context
    const hint = 'Check iceberg.catalog.uri and the state of the catalog.'
    // A redirect could take the credentials to another host.
    const options = { ...request, timeoutMs, signal, redirect: 'manual' } as const
    const response = await sendRequest(fetch, url, options).catch((cause: Error) => {
      throw new RetriableError(`${subject} failed: ${cause.message}`, { cause, hint })
    })
    if (response.status < 500 && ![408, 429].includes(response.status)) return response
    throw new RetriableError(rejection(subject, response).message, { hint })
  }
}

function signerOf(properties: Properties): RequestSigner {
  const {
    'rest.signing-name': service = 'execute-api',
    'rest.signing-region': region = properties['client.region'] ?? '',
    'rest.access-key-id': accessKeyId,
    'rest.secret-access-key': secretAccessKey = '',
    'rest.session-token': sessionToken,
  } = properties
  if (accessKeyId === undefined) return new RequestSigner(service, region)
  const credentials = { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) }
  return new RequestSigner(service, region, async () => credentials)
}

export function rootOf(uri: string): string {
  return `${uri.replace(/\/+$/, '')}/v1`
}

export function rejection(subject: string, response: TextResponse): ConnectError {
  const { status, statusText } = response
  const { error, error_description: description } = response.fields()
  const detail = String(Object(error).message ?? description ?? error ?? statusText).slice(0, 1000)
  const hint = 'Check iceberg.catalog.credential, the token or the AWS keys, and their privileges.'
  const isDenied = status === 403 || unauthorized.includes(status)
  return new ConnectError(
    `${subject} failed with HTTP ${status}: ${detail}`,
    isDenied ? { hint } : {},
  )
}
