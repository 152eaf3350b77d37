/** Serializes the records that reach a sink node. */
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

function ignore(): void {}

type Serialized = Buffer | null | Promise<Buffer>

/** A closure in the sink would cost every record the allocation of its variables. */
function whenSerialized(
  key: Serialized,
  value: Serialized,
  build: (key: Buffer | null, value: Buffer | null) => OutputRecord,
): Promise<OutputRecord> {
  return Promise.all([key, value]).then((pair) => build(...pair), fail)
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
      const key =
        record.key === null
          ? null
          : (step?.bytesOf?.(record.key, keySerde) ??
            keySerde.serialize(record.key, { topic, isKey: true, headers }))
      // If the value's serde throws, nothing awaits the key.
      if (key instanceof Promise) key.catch(ignore)
      const value =
        record.value === null
          ? null
          : (step?.bytesOf?.(record.value, valueSerde) ??
            valueSerde.serialize(record.value, { topic, isKey: false, headers }))
      if (key instanceof Promise || value instanceof Promise) {
        const build = outputOf.bind(undefined, topic, record, step, mergeTime, time)
        runner.send(whenSerialized(key, value, build))
      } else runner.send(outputOf(topic, record, step, mergeTime, time, key, value))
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
    const headers =
      record.headers.length === 0
        ? record.headers
        : withoutStaleHeaders(record.headers, { key, value })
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
