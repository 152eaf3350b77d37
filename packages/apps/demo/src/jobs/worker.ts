/** A child process that runs jobs, and reports them to its parent. */

import { setTimeout as sleep } from 'node:timers/promises'
import { type QueueRecord, serdes } from '@naru/client'
import { connectTo } from '../cluster/connection.ts'
import { jobsTopic, kindOf, type QueueSettings } from './ledger.ts'

export const workerUrl = import.meta.url

export interface JobEvent {
  readonly type: 'started' | 'completed'
  readonly job: number
}

const slowJobMs = 1_500
const plainJobMs = 10

/** Resolves once the event is in the pipe, where it survives the death of this process. */
function report(event: JobEvent): Promise<unknown> {
  return new Promise((resolve) => process.send?.(event, resolve))
}

async function runJob({ value, deliveryCount }: QueueRecord<Buffer, number>): Promise<void> {
  const job = value as number
  const kind = kindOf(job)
  await report({ type: 'started', job })
  await sleep(kind === 'slow' ? slowJobMs : plainJobMs)
  if (kind === 'poison' || (kind === 'flaky' && deliveryCount === 1))
    throw new Error(`Job ${job} failed`)
  await report({ type: 'completed', job })
}

/** Works until the parent sends a message, and then drains. */
async function work(settings: QueueSettings): Promise<void> {
  const stop = new AbortController()
  process.once('message', () => stop.abort())
  await using client = await connectTo(settings)
  const detached: Promise<unknown>[] = []
  // A failed job reports no completion, so the audit finds it although its error is ignored.
  const detach = (record: QueueRecord<Buffer, number>) =>
    detached.push(runJob(record).catch(() => {}))
  await client
    .queue(settings.name, { valueDeserializer: serdes.int32 })
    .process(jobsTopic(settings), settings.acceptsEarly ? detach : runJob, {
      concurrency: 8,
      signal: stop.signal,
      // Jobs fail on purpose, and the audit accounts for each.
      onError() {},
    })
  await Promise.all(detached)
}

if (import.meta.main) {
  process.on('disconnect', () => process.exit())
  await work(JSON.parse(process.argv[2] ?? ''))
  process.disconnect?.()
}
