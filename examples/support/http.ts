import { ExampleError } from './example.ts'

/** Throws unless the service accepts the request. */
export async function postJson(url: string, body: object): Promise<void> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })
  if (!response.ok) throw new ExampleError(`POST ${url} failed: ${await response.text()}`)
}
