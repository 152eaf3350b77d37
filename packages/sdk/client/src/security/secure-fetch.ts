import { Readable } from 'node:stream'
import { systemRandom } from '@naru/platform'
import { Security } from './security.ts'
import type { SecurityOptions } from './security-options.ts'

type Fetch = (url: string, init?: RequestInit) => Promise<Response>

const loopbackHosts = ['localhost', '127.0.0.1', '[::1]']

/**
 * Returns a `fetch` for Naru's HTTP services that uses the certificates and credentials of a
 * client, for example as the `fetch` option of `SchemaRegistryClient`. A SCRAM password is sent
 * only over HTTPS or to this machine. Bodies must be strings or bytes. Redirects are not followed.
 */
export function secureFetch(options: SecurityOptions): Fetch {
  const security = new Security(options, systemRandom)
  return async (target, { method, body, signal, headers: given } = {}) => {
    const url = new URL(target)
    const isHttps = url.protocol === 'https:'
    const headers = new Headers(given)
    if (security.sasl !== undefined && !headers.has('authorization')) {
      const isEncrypted = isHttps || loopbackHosts.includes(url.hostname)
      headers.set('authorization', await security.sasl.authorization({ isEncrypted }))
    }
    const { request } = await (isHttps ? import('node:https') : import('node:http'))
    const { verificationOptions } = await import('@naru/platform/tls')
    const tls = await security.tls()
    const requestOptions = {
      ...(tls && verificationOptions(url.hostname.replace(/^\[|\]$/g, ''), tls)),
      method,
      headers: Object.fromEntries(headers),
      ...(signal && { signal }),
      // The shared agent would mix connections with different client certificates.
      agent: false,
    }
    return new Promise((resolve, reject) => {
      const outgoing = request(url, requestOptions, (response) => {
        const { statusCode: status = 0, headersDistinct } = response
        if (status < 200 || status > 599) return void outgoing.destroy(new Error(`HTTP ${status}`))
        const isEmpty = [204, 205, 304].includes(status)
        if (isEmpty) response.resume()
        const content = isEmpty ? null : (Readable.toWeb(response) as ReadableStream)
        const entries = Object.entries(headersDistinct).map(([name, values]) => [name, `${values}`])
        resolve(new Response(content, { status, headers: Object.fromEntries(entries) }))
      })
      outgoing.on('error', reject).end(body ?? undefined)
    })
  }
}
