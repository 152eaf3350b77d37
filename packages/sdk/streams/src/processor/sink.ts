/** Serializes the records that reach a sink node. */
import { withoutStaleHeaders } from '../state/schema-headers.ts'
import { checkName, type SinkNode } from '../topology/graph.ts'
import type { StreamRecord } from '../topology/processor-api.ts'
import { Origins } from './origins.ts'
import type { OutputProgress } from './output-progress.ts'
import type { OutputRecord } from './ports.ts'
import type { ProgressWriter } from './progress.ts'
import { partitionChooserOf } from './sink-partitions.ts'
import { SerdeFailure, type Step } from './step-runner.ts'
import type { TaskScope } from './task-scope.ts'

function fail(cause: unknown): never {
  throw new SerdeFailure('serialize', cause)
}

/** Returns the function that serializes records and stages them as output of the current step. */
export function sinkOf(
  node: SinkNode,
  { runner, options }: TaskScope,
  progress: ProgressWriter | undefined,
  output: OutputProgress | undefined,
): (record: StreamRecord) => void {
  const { keySerde, valueSerde } = node
  const origins = node.isRepartition ? new Origins(options.subtopology.originTopics) : undefined
  const partitionOf = partitionChooserOf(node, options)

  /** The headers that only a repartition topic gets. */
  function stampOf({ timestamp }: StreamRecord): StreamRecord['headers'] | undefined {
    const time = progress?.stamp(timestamp)
    const origin = origins?.headerOf(runner.current?.position)
    if (origin === undefined) return time
    return time === undefined ? [origin] : [origin, ...time]
  }

  function outputOf(
    topic: string,
    record: StreamRecord,
    stamp: StreamRecord['headers'] | undefined,
    step: Step | undefined,
    key: Buffer | null,
    value: Buffer | null,
  ): OutputRecord {
    const { timestamp } = record
    let headers = withoutStaleHeaders(record.headers, { key, value })
    if (stamp !== undefined) headers = headers.length === 0 ? stamp : headers.concat(stamp)
    return { topic, partition: partitionOf(record, key, step), key, value, timestamp, headers }
  }

  return (record) => {
    const topic =
      typeof node.topic === 'string' ? node.topic : checkName('A topic name', node.topic(record))
    const headers = withoutStaleHeaders(record.headers)
    const [stamp, step] = [stampOf(record), runner.current]
    output?.onWrite(record.timestamp)
    try {
      const key =
        record.key === null ? null : keySerde.serialize(record.key, { topic, isKey: true, headers })
      // If the value's serde throws, nothing awaits the key.
      if (key instanceof Promise) key.catch(() => {})
      const value =
        record.value === null
          ? null
          : valueSerde.serialize(record.value, { topic, isKey: false, headers })
      runner.send(
        key instanceof Promise || value instanceof Promise
          ? Promise.all([key, value]).then(
              (pair) => outputOf(topic, record, stamp, step, ...pair),
              fail,
            )
          : outputOf(topic, record, stamp, step, key, value),
      )
    } catch (cause) {
      fail(cause)
    }
  }
}
