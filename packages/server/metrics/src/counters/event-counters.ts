import type { MetadataRuntime } from '@naru/consensus'
import type { TimelineEvent } from '@naru/metadata'
import type { NodeId } from '@naru/model'
import type { Samples } from '../samples.ts'

/** Every broker sees every event, but only the leader or the controller counts it. */
export class EventCounters {
  readonly #nodeId: NodeId
  readonly #metadata: Pick<MetadataRuntime, 'image' | 'controllerId'>
  readonly #counts = { isrShrunk: 0, isrExpanded: 0, leaderElected: 0, uncleanElection: 0 }

  constructor(nodeId: NodeId, metadata: Pick<MetadataRuntime, 'image' | 'controllerId'>) {
    this.#nodeId = nodeId
    this.#metadata = metadata
  }

  record(event: TimelineEvent): void {
    const { image, controllerId } = this.#metadata
    if (event.type === 'isrShrunk' || event.type === 'isrExpanded') {
      const leader = image.topicsById.get(event.topicId)?.partitions[event.partition]?.leader
      if (leader === this.#nodeId) this.#counts[event.type]++
    } else if (event.type === 'leaderElected' || event.type === 'uncleanElection') {
      if (controllerId === this.#nodeId && event.leader >= 0) this.#counts[event.type]++
    }
  }

  collect(samples: Samples): void {
    const { isrShrunk, isrExpanded, leaderElected, uncleanElection } = this.#counts
    samples.set('kafka_server_replicamanager_isrshrinks_total', isrShrunk)
    samples.set('kafka_server_replicamanager_isrexpands_total', isrExpanded)
    samples.set('naru_leader_elections_total', leaderElected)
    samples.set('kafka_controller_controllerstats_uncleanleaderelections_total', uncleanElection)
  }
}
