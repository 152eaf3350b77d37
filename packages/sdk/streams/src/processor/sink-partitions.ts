/**
 * Chooses the partitions of the records that a sink writes.
 *
 * An *ordered* sink keeps each output partition in the order of event time, which requires that
 * only one task writes it. A sink that is ordered *in place* assumes that its keys already hash to
 * partitions of its own task. If one does not, it throws `ScatteredOutputError`, and the
 * application adds a repartition topic before the sink (topology/reroutes.ts).
 */
import { partitionForKey } from '@naru/client'
import { ScatteredOutputError } from '../errors.ts'
import type { InheritedPlacement, SinkNode } from '../topology/graph.ts'
import { partitioners } from '../topology/inherited-placement.ts'
import type { StreamRecord } from '../topology/processor-api.ts'
import { isOrderedInPlace } from '../topology/reroutes.ts'
import type { WindowedSerde } from '../windowed.ts'
import type { OutputRecord, TaskOptions } from './ports.ts'
import type { Step } from './step-runner.ts'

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

export function partitionChooserOf(node: SinkNode, options: TaskOptions) {
  const { keySerde, partitioner, placement } = node
  const { windowBytes } = keySerde as Partial<WindowedSerde<unknown>>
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
    const isDefault = windowBytes === undefined && !node.keepsPartitions
    return isDefault ? undefined : (count) => partitionForKey(hashed, count)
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

  return partitionOf
}
