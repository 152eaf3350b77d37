/**
 * A broker without partition logs, which only follows the metadata and persists its registration.
 */
import type { MessageStream } from '@naru/base'
import type { MetadataFollower, MetadataRuntime } from '@naru/consensus'
import type { RegisteredDirectory } from '@naru/metadata'
import type { Incarnation, NodeServices } from './cluster-node.ts'

export class MetadataOnlyServices implements NodeServices {
  readonly #incarnation: Incarnation
  readonly #diskLatencyMs: () => number

  constructor(incarnation: Incarnation, diskLatencyMs: () => number) {
    this.#incarnation = incarnation
    this.#diskLatencyMs = diskLatencyMs
  }

  acceptReplication(stream: MessageStream): void {
    stream.reset()
  }

  open(runtime: MetadataRuntime): Promise<void> {
    return runtime.follow(follower)
  }

  async directories(): Promise<RegisteredDirectory[]> {
    const { directoryId, cleanliness, brokerEpoch } = this.#incarnation.node
    return [{ directoryId, cleanliness, brokerEpoch }]
  }

  onRegistered(): Promise<void> {
    return this.#incarnation.process.sleep(this.#diskLatencyMs())
  }

  /** Simulates a variable log loading time. */
  ready(): Promise<void> {
    return this.#incarnation.process.sleep(this.#incarnation.node.random.pick([0, 5, 500]))
  }

  async close(): Promise<void> {}
}

const follower: MetadataFollower = {
  initialize: async () => {},
  applyRecords: async () => {},
  applySnapshot: async () => {},
}
