/** Tells a task what its transforms do with change events, by trying them on made-up ones. */
import type { ConnectRecord, SourceTaskContext, Transform } from '@naru/connect-api'
import { isStruct, nullData, type Value } from '@naru/data'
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
      const result = attempt(step.apply, record)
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

/** The name that a topic's change events have after the steps, unless their contents decide. */
export function routedTopic(steps: readonly TransformStep[], topic: string): string {
  const value = { before: null, after: {}, source: {}, op: 'c' }
  const probe: ConnectRecord = { topic, key: nullData, value: { schema: null, value } }
  return steps.reduce((record, { apply }) => attempt(apply, record) ?? record, probe).topic
}

const marker = '__naru_probe'

/**
 * Implements `SourceTaskContext.fieldVisibility`. It follows the value of a row's only column
 * through the steps that unwrap, flatten, rename and route. A step that rejects or drops the
 * record, as for lack of another column, is passed over.
 */
export function visibilityTest(
  all: readonly TransformStep[],
): SourceTaskContext<unknown>['fieldVisibility'] {
  const steps = all.slice(0, all.findLastIndex(({ hiding }) => hiding !== undefined) + 1)
  if (steps.length === 0) return undefined
  const follow = (topic: string, field: string) => {
    const value = { before: null, after: { [field]: marker }, source: {}, op: 'c' }
    let record: ConnectRecord = { topic, key: nullData, value: { schema: null, value } }
    let isNamed = false
    for (const { apply, hiding } of steps) {
      const path = pathToMarker(record.value.value)
      if (path === undefined) break
      record = attempt(hiding?.apply ?? apply, record) ?? record
      if (hiding === undefined) continue
      if (pathToMarker(record.value.value) === undefined) return 'hidden'
      isNamed ||= hiding.visible.some((name) => name === field || name === path.join('.'))
    }
    return isNamed ? 'approved' : undefined
  }
  const known = new Map<string, ReturnType<typeof follow>>()
  const test = (topic: string, field: string) =>
    known.getOrInsertComputed(`${topic} ${field}`, () => follow(topic, field))
  // Only a list of the fields to keep hides a name that no config has.
  return (topic, field) =>
    test(topic, field) ?? (test(topic, marker) === 'hidden' ? 'approved' : undefined)
}

function pathToMarker(value: Value): string[] | undefined {
  if (value === marker) return []
  for (const [name, item] of isStruct(value) ? Object.entries(value) : []) {
    const rest = pathToMarker(item)
    if (rest !== undefined) return [name, ...rest]
  }
  return undefined
}

function attempt(transform: Transform, record: ConnectRecord): ConnectRecord | null {
  try {
    return transform(record)
  } catch {
    return record
  }
}
