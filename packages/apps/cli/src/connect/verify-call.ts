import { exitCodes, Failure } from '@naru/cli-kit'
import { serviceConnection } from '@naru/cli-kit/client'
import type { VerifyEvent } from '@naru/connect'
import { HttpRequestError, readResponse } from '@naru/platform/http'
import { endpoints } from '../services/endpoints.ts'
import { linesOf } from '../services/response-lines.ts'
import { type ConnectCommandOptions, connectorPath } from './worker-connection.ts'

/**
 * Yields the events of a verification, which ends when this process does. The worker reports twice
 * a second, so `--timeout` limits its silence.
 */
export async function* streamVerification(
  options: ConnectCommandOptions,
  sink: string,
  body: object,
): AsyncGenerator<VerifyEvent> {
  const { base, fetch: send } = serviceConnection(endpoints.connect, options.url, options)
  const rejection = (message: unknown, isKnown = true) =>
    new Failure('CONNECT_REJECTED', `Cannot verify ${sink}: ${message}`, {
      hint: isKnown ? `\`naru connect status ${sink}\` shows its state` : undefined,
    })
  const silence = new AbortController()
  const expired = new DOMException(`no response within ${options.timeout} ms`, 'TimeoutError')
  const timer = setTimeout(() => silence.abort(expired), options.timeout)
  try {
    const response = await send(base.url + connectorPath(sink, '/verify'), {
      method: 'POST',
      headers: { ...base.headers, 'content-type': 'application/json' },
      body: JSON.stringify(body),
      signal: silence.signal,
    })
    if (!response.ok) {
      const { message = response.statusText } = (await readResponse(response)).fields()
      throw rejection(message, response.status !== 404)
    }
    for await (const lines of linesOf(response)) {
      timer.refresh()
      for (const event of lines.map((line) => JSON.parse(line) as VerifyEvent)) {
        if (event.error !== undefined) throw rejection(event.error)
        if (event.done) return
        yield event
      }
    }
    throw new Error('the response ended early')
  } catch (cause) {
    if (cause instanceof Failure) throw cause
    throw new Failure(
      'CONNECT_UNAVAILABLE',
      `Cannot verify ${sink}: ${new HttpRequestError(cause).message}`,
      {
        cause,
        where: base.origin,
        exitCode: exitCodes.unreachable,
      },
    )
  } finally {
    clearTimeout(timer)
  }
}
