/**
 * Serializes the records that reach a sink node, and chooses their partitions.
 *
 * An *ordered* sink keeps each output partition in the order of event time, which requires that
 * only one task writes it. A sink that is ordered *in place* assumes that its keys already hash to
 * partitions of its own task. If one does not, it throws `ScatteredOutputError`, and the
 * application adds a repartition topic before the sink (topology/reroutes.ts).
 */
import { partitionForKey } from '@naru/client'
import { ScatteredOutputError } from '../errors.ts'
import { withoutStaleHeaders } from '../state/schema-headers.ts'
import { checkName, type InheritedPlacement, type SinkNode } from '../topology/graph.ts'
import { partitioners } from '../topology/inherited-placement.ts'
import type { StreamRecord } from '../topology/processor-api.ts'
import { isOrderedInPlace } from '../topology/reroutes.ts'
import type { WindowedSerde } from '../windowed.ts'
import { Origins } from './origins.ts'
import type { OutputProgress } from './output-progress.ts'
import type { OutputRecord } from './ports.ts'
import type { ProgressWriter } from './progress.ts'
import { SerdeFailure, type Step } from './step-runner.ts'
import type { TaskScope } from './task-scope.ts'

function fail(cause: unknown): never {
  throw new SerdeFailure('serialize', cause)
}

/** Spreads records over the partitions that no other task of the sub-topology chooses, if any. */
function ownPartitions(partition: number, tasks: number) {
  let turn = 0
  return (count: number) =>
    partition >= count
      ? partition % count
      : partition + tasks * (turn++ % Math.ceil((count - partition) / tasks))
}

/** The partition in which an earlier release has built the state of a key. */
function inheritedPartitionOf(
  { partitioner, inputPartitions, hashesInput }: InheritedPlacement,
  key: Buffer,
  step: Step | undefined,
): number | undefined {
  if (partitioner === 'unknown') return undefined
  const inputKey = hashesInput ? step?.payload?.().key : undefined
  return partitioners[partitioner](inputKey ?? key, inputPartitions)
}

/** Returns the function that serializes records and stages them as output of the current step. */
export function sinkOf(
  node: SinkNode,
  { runner, options }: TaskScope,
  progress: ProgressWriter | undefined,
  output: OutputProgress | undefined,
): (record: StreamRecord) => void {
  const { keySerde, valueSerde, partitioner, placement } = node
  const { windowBytes } = keySerde as Partial<WindowedSerde<unknown>>
  const origins = node.isRepartition ? new Origins(options.subtopology.originTopics) : undefined
  const { subtopology, partition: own, partitionCountOf } = options
  const tasks = Math.max(...subtopology.sourceTopics.map((topic) => partitionCountOf?.(topic) ?? 1))
  const keyless = node.isOrdered ? ownPartitions(own, tasks) : undefined
  const isChecked = tasks > 1 && isOrderedInPlace(node, subtopology.nodes)

  function partitionOf(
    record: StreamRecord,
    key: Buffer | null,
    step: Step | undefined,
  ): OutputRecord['partition'] {
    if (partitioner !== undefined) return (count) => partitioner(record.key, record.value, count)
    const hashed = windowBytes === undefined ? key : key?.subarray(0, -windowBytes)
    if (placement && hashed) return inheritedPartitionOf(placement, hashed, step) ?? own
    if (isChecked) return (count) => checkedPartitionOf(hashed, count)
    if (!hashed) return keyless
    return windowBytes === undefined ? undefined : (count) => partitionForKey(hashed, count)
  }

  /**
   * Throws unless the record's partition belongs to this task. A partition count that does not fit
   * the number of tasks fails even a key that happens to belong here. Otherwise, this task could
   * write ahead until another one meets a misplaced key, and the output would be out of order.
   */
  function checkedPartitionOf(key: Buffer | null | undefined, count: number): number {
    const partition = key ? partitionForKey(key, count) : (keyless?.(count) as number)
    if (partition % tasks === own && (key ? count % tasks === 0 : count >= tasks)) return partition
    throw new ScatteredOutputError(subtopology.applicationId, node.name, node.topic as string)
  }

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
