import type { ConnectRecord } from '@naru/connect-api'
import { nullData } from '@naru/data'
import type { TransformStep } from '../transforms/index.ts'

/** An outbox router drops both. Between them, they pass a predicate on tombstones either way. */
const probes = [nullData, { schema: null, value: { op: 'd', source: {}, before: null } }]

/**
 * Implements `SourceTaskContext.isOutbox`. A predicate can limit a router to some topics, so this
 * tries what the transforms do with a deletion. One that rejects or drops it is passed over.
 */
export function outboxTest(steps: readonly TransformStep[]): (topic: string) => boolean {
  const reachesRouter = (probe: ConnectRecord) => {
    let record = probe
    for (const step of steps) {
      const result = attempt(step, record)
      if (result === null && step.className.endsWith('EventRouter')) return true
      record = result ?? record
    }
    return false
  }
  const test = (topic: string) =>
    probes.some((value) => reachesRouter({ topic, key: nullData, value }))
  const hasRouter = steps.some(({ className }) => className.endsWith('EventRouter'))
  const known = new Map<string, boolean>()
  return (topic) => hasRouter && known.getOrInsertComputed(topic, test)
}

function attempt(step: TransformStep, record: ConnectRecord): ConnectRecord | null {
  try {
    return step.apply(record)
  } catch {
    return record
  }
}
