import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { Failure } from '@naru/cli-kit'

const maxAttempts = 10
const backoffMs = 500

/** Posts JSON, and throws unless the service accepts it. */
export async function callService(url: string, body: object): Promise<void> {
  const { response, text } = await post(url, body, { 'content-type': 'application/json' })
  if (!response.ok) throw requestFailure(url, text)
}

/** Produces through the REST proxy. The idempotency key makes retries free of duplicates. */
export async function produce(url: string, format: 'json' | 'avro', body: object): Promise<void> {
  const headers = {
    'content-type': `application/vnd.kafka.${format}.v2+json`,
    'idempotency-key': randomUUID(),
  }
  for (let attempt = 1; ; attempt++) {
    const { response, text } = await post(url, body, headers)
    // The status is 200 even if some of the records have failed.
    const offsets: { error: string | null }[] = response.ok ? JSON.parse(text).offsets : []
    const error = response.ok ? offsets.find((offset) => offset.error !== null)?.error : text
    if (error == null) return
    const isRetriable = response.ok || response.status === 429 || response.status >= 500
    if (!isRetriable || attempt === maxAttempts) throw requestFailure(url, error)
    await sleep(backoffMs)
  }
}

async function post(url: string, body: object, headers: Record<string, string>) {
  try {
    const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })
    return { response, text: await response.text() }
  } catch (error) {
    throw requestFailure(url, String((error as Error).cause ?? error))
  }
}

function requestFailure(url: string, reason: string): Failure {
  return new Failure('DEMO_SETUP_FAILED', `POST ${url} failed: ${reason}`)
}
