/** Gauges that are read from the metadata image. */
import type { TimeSlicer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { MetadataImage } from '@naru/metadata'
import { type NodeId, publicClusterId } from '@naru/model'
import type { Samples } from '../samples.ts'

export function collectQuorum(samples: Samples, nodeId: NodeId, metadata: MetadataRuntime): void {
  const { image, controllerId = -1 } = metadata
  const rack = image.brokers.get(nodeId)?.rack ?? ''
  const identity = { node_id: nodeId, cluster_id: publicClusterId(image.clusterId) }
  if (image.controllers.has(nodeId)) samples.add('naru_controller_info', identity, 1)
  else samples.add('naru_broker_info', { ...identity, rack }, 1)
  samples.set('kafka_controller_kafkacontroller_activecontrollercount', controllerId === nodeId)
  samples.set('kafka_server_raftmetrics_current_leader', controllerId)
  samples.set('kafka_server_raftmetrics_current_epoch', metadata.controllerEpoch)
  samples.set('naru_quorum_voters', metadata.voterIds.length)
  samples.set('naru_quorum_impaired_voters', metadata.impairedVoters.length)
  samples.set('naru_metadata_applied_offset', metadata.lastIndex)
}

/** For the active controller only, so that sums over brokers count everything once. */
export async function collectCluster(
  samples: Samples,
  { brokers, demotions, topics }: MetadataImage,
  slicer: TimeSlicer,
): Promise<void> {
  const fenced = [...brokers.values()].filter(({ isFenced }) => isFenced).length
  samples.set('kafka_brokers', brokers.size - fenced)
  samples.set('kafka_controller_kafkacontroller_fencedbrokercount', fenced)
  samples.set('naru_demoted_brokers', demotions.size)
  samples.declare('naru_broker_demotion')
  for (const [nodeId, own] of demotions) {
    for (const { reason, path } of own)
      samples.add('naru_broker_demotion', { node_id: nodeId, reason, dir: path }, 1)
  }
  samples.set('kafka_controller_kafkacontroller_globaltopiccount', topics.size)
  let total = 0
  let offline = 0
  let imbalanced = 0
  for (const { name: topic, partitions } of [...topics.values()]) {
    samples.add('kafka_topic_partitions', { topic }, partitions.length)
    for (const { partition, leader, replicas, isr } of partitions) {
      if (slicer.shouldYield()) await slicer.yield()
      total++
      if (leader < 0) offline++
      else if (leader !== replicas[0]) imbalanced++
      const labels = { topic, partition }
      samples.add('kafka_topic_partition_leader', labels, leader)
      samples.add('kafka_topic_partition_replicas', labels, replicas.length)
      samples.add('kafka_topic_partition_in_sync_replica', labels, isr.length)
    }
  }
  samples.set('kafka_controller_kafkacontroller_globalpartitioncount', total)
  samples.set('kafka_controller_kafkacontroller_offlinepartitionscount', offline)
  samples.set('kafka_controller_kafkacontroller_preferredreplicaimbalancecount', imbalanced)
}
