// Reads from the API server, for the init containers of the Helm chart.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { get } from 'node:https'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'

/** `credentials` is a directory with the files `token` and `ca.crt`. `path` is below /api/v1. */
export async function getResource(credentials, path) {
  const request = get({
    host: process.env.KUBERNETES_SERVICE_HOST,
    port: process.env.KUBERNETES_SERVICE_PORT,
    path: `/api/v1/${path}`,
    ca: readFileSync(join(credentials, 'ca.crt')),
    headers: { authorization: `Bearer ${readFileSync(join(credentials, 'token'), 'utf8').trim()}` },
    signal: AbortSignal.timeout(30_000),
  })
  const [response] = await once(request, 'response')
  const body = await json(response)
  if (response.statusCode !== 200) throw new Error(`Cannot get ${path}: ${body.message}`)
  return body
}
