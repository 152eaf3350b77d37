import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { Failure } from '@naru/cli-kit'
import { sendRequest } from '@naru/platform/http'

const timeoutMs = 300_000
const maxAttempts = 10
const backoffMs = 500

/** Posts JSON, and throws unless the service accepts it. */
export async function callService(url: string, body: object): Promise<void> {
  const { ok, text } = await post(url, body)
  if (!ok) throw requestFailure(url, text)
}

/** Produces through the REST proxy. The idempotency key makes retries free of duplicates. */
export async function produce(url: string, format: 'json' | 'avro', body: object): Promise<void> {
  const headers = {
    'content-type': `application/vnd.kafka.${format}.v2+json`,
    'idempotency-key': randomUUID(),
  }
  for (let attempt = 1; ; attempt++) {
    const { ok, status, text } = await post(url, body, headers)
    // The status is 200 even if some of the records have failed.
    const offsets: { error: string | null }[] = ok ? JSON.parse(text).offsets : []
    const error = ok ? offsets.find((offset) => offset.error !== null)?.error : text
    if (error == null) return
    const isRetriable = ok || status === 429 || status >= 500
    if (!isRetriable || attempt === maxAttempts) throw requestFailure(url, error)
    await sleep(backoffMs)
  }
}

function post(url: string, body: object, headers?: Record<string, string>) {
  return sendRequest(fetch, url, { method: 'POST', headers, body, timeoutMs }).catch(
    ({ message }: Error) => {
      throw requestFailure(url, message)
    },
  )
}

function requestFailure(url: string, reason: string): Failure {
  return new Failure('DEMO_SETUP_FAILED', `POST ${url} failed: ${reason}`)
}
