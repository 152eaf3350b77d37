import type { TimeSlicer } from '@naru/base'
import type { MetadataImage } from '@naru/metadata'
import { type LocalReplica, logStartOffsetOf, unknownOffset } from '@naru/replicas'
import { committedEnd } from '../lag/backlog-service.ts'
import type { Samples } from '../samples.ts'

/** Reads the gauges of the local replicas, without loading idle logs. */
export async function collectReplicas(
  samples: Samples,
  { replicas, image }: { replicas: readonly LocalReplica[]; image: MetadataImage },
  slicer: TimeSlicer,
): Promise<void> {
  const led = { total: 0, underReplicated: 0, underMinIsr: 0, reassigning: 0 }
  samples.declare('naru_partition_missed_offset')
  for (const replica of replicas) {
    if (slicer.shouldYield()) await slicer.yield()
    const { topic, topicId, partition, log, missedOffset } = replica
    const labels = { topic, partition }
    samples.add('kafka_log_log_size', labels, log.sizeBytes)
    if (missedOffset >= 0n) samples.add('naru_partition_missed_offset', labels, missedOffset)
    const state = image.topicsById.get(topicId)?.partitions[partition]
    if (state === undefined || !replica.isLeading) continue
    const { isr, addingReplicas, removingReplicas } = state
    led.total++
    if (isr.length < state.replicas.length - addingReplicas.length) led.underReplicated++
    if (isr.length < state.minIsr) led.underMinIsr++
    if (addingReplicas.length + removingReplicas.length > 0) led.reassigning++
    samples.add('kafka_topic_partition_current_offset', labels, committedEnd(replica))
    const startOffset = logStartOffsetOf(replica)
    if (startOffset !== unknownOffset)
      samples.add('kafka_topic_partition_oldest_offset', labels, startOffset)
  }
  samples.set('kafka_server_replicamanager_partitioncount', replicas.length)
  samples.set('kafka_server_replicamanager_leadercount', led.total)
  samples.set('kafka_server_replicamanager_underreplicatedpartitions', led.underReplicated)
  samples.set('kafka_server_replicamanager_underminisrpartitioncount', led.underMinIsr)
  samples.set('kafka_server_replicamanager_reassigningpartitions', led.reassigning)
}
