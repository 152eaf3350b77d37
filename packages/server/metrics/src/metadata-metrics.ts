import type { TimeSlicer } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import type { NodeId } from '@naru/model'
import { EventCounters } from './counters/event-counters.ts'
import type { Samples } from './samples.ts'
import { collectCluster, collectQuorum } from './scrape/cluster-gauges.ts'

/** The metrics of the quorum and the controller, which is active even during log recovery. */
export class MetadataMetrics {
  readonly events: EventCounters
  readonly #nodeId: NodeId
  readonly #metadata: MetadataRuntime

  constructor(nodeId: NodeId, metadata: MetadataRuntime) {
    this.events = new EventCounters(nodeId, metadata)
    this.#nodeId = nodeId
    this.#metadata = metadata
  }

  async collect(samples: Samples, slicer: TimeSlicer): Promise<void> {
    const { image, controllerId } = this.#metadata
    this.events.collect(samples)
    collectQuorum(samples, this.#nodeId, this.#metadata)
    if (controllerId !== this.#nodeId) return
    await collectCluster(samples, image, slicer)
  }
}
