/** Serializes the records that reach a sink node. */
import { type SerdeContext, type Serializer, serdes } from '@naru/client'
import { withoutStaleHeaders } from '../state/schema-headers.ts'
import { checkName, type SinkNode } from '../topology/graph.ts'
import type { StreamRecord } from '../topology/processor-api.ts'
import type { OutputRow } from './block-writer.ts'
import { Origins } from './origins.ts'
import type { OutputProgress } from './output-progress.ts'
import type { OutputRecord } from './ports.ts'
import type { ProgressWriter } from './progress.ts'
import { noChannel } from './row-block.ts'
import { partitionChooserOf } from './sink-partitions.ts'
import { SerdeFailure, type Step } from './step-runner.ts'
import type { TaskScope } from './task-scope.ts'

function fail(cause: unknown): never {
  throw new SerdeFailure('serialize', cause)
}

/** Unchanged text keeps the bytes that it was read from. Any other value may have been mutated. */
function serialize(
  serde: Serializer<unknown>,
  data: unknown,
  step: Step | undefined,
  context: SerdeContext,
) {
  if (data === null) return null
  const original = serde === serdes.string ? step?.bytesOf?.(data) : undefined
  return original ?? serde.serialize(data, context)
}

/** Returns the function that serializes records and stages them as output of the current step. */
export function sinkOf(
  node: SinkNode,
  scope: TaskScope,
  progress: ProgressWriter | undefined,
  output: OutputProgress | undefined,
): (record: StreamRecord) => void {
  const { runner } = scope
  const { keySerde, valueSerde } = node
  const outputOf = outputBuilderOf(node, scope, progress?.channel ?? noChannel)
  return (record) => {
    const topic =
      typeof node.topic === 'string' ? node.topic : checkName('A topic name', node.topic(record))
    const headers = withoutStaleHeaders(record.headers)
    const step = runner.current
    const mergeTime = progress?.mergeTimeAt(record.timestamp)
    const time = progress?.time ?? mergeTime
    output?.onWrite(record.timestamp)
    try {
      const key = serialize(keySerde, record.key, step, { topic, isKey: true, headers })
      // If the value's serde throws, nothing awaits the key.
      if (key instanceof Promise) key.catch(() => {})
      const value = serialize(valueSerde, record.value, step, { topic, isKey: false, headers })
      runner.send(
        key instanceof Promise || value instanceof Promise
          ? Promise.all([key, value]).then(
              (pair) => outputOf(topic, record, step, mergeTime, time, ...pair),
              fail,
            )
          : outputOf(topic, record, step, mergeTime, time, key, value),
      )
    } catch (cause) {
      fail(cause)
    }
  }
}

function outputBuilderOf(node: SinkNode, scope: TaskScope, channel: number) {
  const partitionOf = partitionChooserOf(node, scope.options)
  const origins = new Origins(scope.options.subtopology.originTopics)
  const writer = node.isRepartition ? scope.blockWriterOf(node.topic as string, channel) : undefined
  return (
    topic: string,
    record: StreamRecord,
    step: Step | undefined,
    mergeTime: number | undefined,
    time: number | undefined,
    key: Buffer | null,
    value: Buffer | null,
  ): OutputRecord | OutputRow => {
    const { timestamp } = record
    const partition = partitionOf(record, key, step)
    const headers = withoutStaleHeaders(record.headers, { key, value })
    if (writer === undefined) return { topic, partition, key, value, timestamp, headers }
    const origin = step?.position
    return {
      topic,
      partition,
      key,
      value,
      timestamp,
      headers,
      writer,
      mergeTime,
      time,
      originTopic: origins.idOf(origin),
      originPartition: origin?.partition ?? 0,
      originOffset: Number(origin?.offset ?? 0),
    }
  }
}
