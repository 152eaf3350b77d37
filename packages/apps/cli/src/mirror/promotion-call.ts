/**
 * Asks a mirror worker for a promotion. The response is a stream of JSON lines: the current step,
 * and last the outcome. Closing the connection cancels the promotion, unless it has reached the
 * step `promoting`.
 */
import { addAbortListener } from 'node:events'
import { exitCodes, Failure, warn } from '@naru/cli-kit'
import { serviceConnection } from '@naru/cli-kit/client'
import type { Promotion, PromotionEvent, PromotionRequest, PromotionStep } from '@naru/mirror'
import { HttpRequestError, readResponse } from '@naru/platform/http'
import { endpoints } from '../services/endpoints.ts'
import { ProgressLine } from '../services/progress-line.ts'
import { linesOf } from '../services/response-lines.ts'
import type { ServiceCallOptions } from '../services/service-call.ts'
import { mirrorPath } from './mirror-connection.ts'

const steps: Readonly<Record<PromotionStep, string>> = {
  queued: 'waiting for the worker',
  comparing: 'comparing the clusters',
  auditing: 'comparing the keys of compacted topics',
  preparing: 'recording the log ends and setting group offsets',
  promoting: 'promoting the topics',
}

export interface PromotionCall {
  readonly name: string
  /** Completes the sentence "Cannot …". */
  readonly operation: string
  readonly request: PromotionRequest
  /** Cancels the promotion. If that is too late, the call waits for the outcome instead. */
  readonly interrupt: AbortSignal
}

/**
 * Sends one request, and shows its progress. The worker reports twice a second, so `--timeout`
 * limits its silence. A failure says either that no topic was promoted, or that this is unknown.
 */
export async function callPromotion(
  options: ServiceCallOptions,
  call: PromotionCall,
): Promise<Promotion> {
  const { base, fetch: send } = serviceConnection(endpoints.mirror, options.url, options)
  const connection = new AbortController()
  const expired = new DOMException(`no response within ${options.timeout} ms`, 'TimeoutError')
  using timer = setTimeout(() => connection.abort(expired), options.timeout)
  using progress = new ProgressLine()
  let step: PromotionStep = 'queued'
  using _interruption = addAbortListener(call.interrupt, () => {
    if (step !== 'promoting') connection.abort(new Error('interrupted'))
    else warn('The promotion can no longer be cancelled; waiting for its outcome')
  })
  try {
    const response = await send(base.url + mirrorPath(call.name, '/promote'), {
      method: 'POST',
      headers: {
        ...base.headers,
        'content-type': 'application/json',
        accept: 'application/x-ndjson',
      },
      body: JSON.stringify(call.request),
      signal: connection.signal,
    })
    if (!response.ok) {
      const { message = response.statusText } = (await readResponse(response)).fields()
      throw rejection(call, response.status, String(message))
    }
    for await (const lines of linesOf(response)) {
      timer.refresh()
      for (const event of lines.map((line) => JSON.parse(line) as PromotionEvent)) {
        if (event.error !== undefined)
          throw rejection(call, event.error.status, event.error.message)
        if (event.result !== undefined) return event.result
        step = event.step ?? step
        progress.show(steps[step])
      }
    }
    throw new Error('the response ended early')
  } catch (cause) {
    if (cause instanceof Failure) throw cause
    const { message, isTimeout } = new HttpRequestError(cause)
    const lost = isTimeout ? exitCodes.timedOut : exitCodes.unreachable
    const exitCode = call.interrupt.aborted ? exitCodes.interrupted : lost
    // Except for a dry run, the outcome is unknown: the worker may have begun to promote the topics
    // before it noticed the disconnection.
    const { text, ...outcome } = describeFailure(call, message, !call.request.dryRun)
    if (call.interrupt.aborted) outcome.hint ??= 'Run the command again to promote the topics'
    throw new Failure('MIRROR_UNAVAILABLE', text, {
      ...outcome,
      cause,
      exitCode,
      where: base.origin,
    })
  }
}

function rejection(call: PromotionCall, status: number, message: string): Failure {
  const { text, ...outcome } = describeFailure(call, message, status >= 500 && !call.request.dryRun)
  return new Failure('MIRROR_REJECTED', text, { ...outcome, cause: { status } })
}

function describeFailure(
  { name, operation }: PromotionCall,
  reason: string,
  isUnknown: boolean,
): { text: string; outcome: string; hint?: string } {
  if (!isUnknown)
    return {
      text: `Cannot ${operation}: ${reason}`,
      outcome: 'no topic was promoted by this command',
    }
  return {
    text: `The request to ${operation} has an unknown outcome: ${reason}`,
    outcome: 'topics may have been promoted',
    hint: `Keep the applications stopped, and run the command again to complete it. \`naru mirror status ${name}\` shows the state of each topic`,
  }
}
