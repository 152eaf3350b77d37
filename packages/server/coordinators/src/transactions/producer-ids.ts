import type { MetadataRuntime } from '@naru/consensus'
import { firstProducerIdOf } from '@naru/metadata'
import { isError, type KafkaError, type Result } from '@naru/model'

/** How long to wait for a controller. Producers retry. */
const controllerTimeoutMs = 2_000

/** Allocates unique producer ids from blocks that the controller has reserved for this broker. */
export class ProducerIds {
  readonly #metadata: MetadataRuntime
  #next = 0n
  #end = 0n
  #pendingBlock: Promise<KafkaError | undefined> | undefined

  constructor(metadata: MetadataRuntime) {
    this.#metadata = metadata
  }

  async allocate(): Promise<Result<bigint>> {
    return this.take() ?? (await this.reserve()) ?? this.allocate()
  }

  /** Returns undefined if the block is exhausted. */
  take(): bigint | undefined {
    return this.#hasId ? this.#next++ : undefined
  }

  /** Replaces the block if it is exhausted. */
  async reserve(): Promise<KafkaError | undefined> {
    if (this.#hasId) return undefined
    this.#pendingBlock ??= this.#requestBlock().finally(() => {
      this.#pendingBlock = undefined
    })
    return this.#pendingBlock
  }

  /**
   * A block from before a restore or a quorum recovery is not used. The metadata went back in time
   * then, so the controller may have given the same block to another broker.
   */
  get #hasId(): boolean {
    return this.#next < this.#end && this.#next >= firstProducerIdOf(this.#metadata.image)
  }

  async #requestBlock(): Promise<KafkaError | undefined> {
    const block = await this.#metadata.submit({ type: 'allocateProducerIds' }, controllerTimeoutMs)
    if (isError(block)) return block
    this.#next = block.firstProducerId
    this.#end = block.firstProducerId + BigInt(block.count)
    return undefined
  }
}
