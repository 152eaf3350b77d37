/** Reports the progress of a promotion as JSON lines. */
import { type Clock, sleep } from '@naru/base'
import { HttpError, type StreamedResponse } from '@naru/service-kit'
import { messageOf } from '../errors.ts'
import type { Promotion, PromotionControl, PromotionEvent, PromotionStep } from './protocol.ts'

export const eventsType = 'application/x-ndjson'

const heartbeatMs = 500

/** Runs a promotion and sends its events. Returns the HTTP status that describes its outcome. */
export async function streamPromotion(
  response: StreamedResponse,
  clock: Clock,
  run: (control: PromotionControl) => Promise<Promotion>,
): Promise<number> {
  const send = (event: PromotionEvent) => response.write(`${JSON.stringify(event)}\n`)
  const ended = new AbortController()
  let step: PromotionStep = 'queued'
  const sendHeartbeats = async () => {
    while (!ended.signal.aborted) {
      await send({ step })
      await sleep(clock, heartbeatMs, ended.signal)
    }
  }
  const onStep = (next: PromotionStep) => {
    step = next
    void send({ step })
  }
  response.begin(eventsType)
  const heartbeats = sendHeartbeats()
  const last = await run({ signal: response.signal, onStep }).then(
    (result): PromotionEvent => ({ result }),
    (error: unknown): PromotionEvent => {
      const status = error instanceof HttpError ? error.statusCode : 500
      return { error: { status, message: messageOf(error) } }
    },
  )
  ended.abort()
  await heartbeats
  await send(last)
  return last.error?.status ?? 200
}
