import type { MetadataRuntime } from '@naru/consensus'
import { isRejection, type Rejection } from '@naru/metadata'

/** How long to wait for a controller. Producers retry. */
const controllerTimeoutMs = 2_000

/** Allocates unique producer ids from blocks that the controller has reserved for this broker. */
export class ProducerIds {
  readonly #metadata: MetadataRuntime
  #next = 0n
  #end = 0n
  #pendingBlock: Promise<Rejection | undefined> | undefined

  constructor(metadata: MetadataRuntime) {
    this.#metadata = metadata
  }

  async allocate(): Promise<bigint | Rejection> {
    while (this.#next >= this.#end) {
      this.#pendingBlock ??= this.#requestBlock().finally(() => {
        this.#pendingBlock = undefined
      })
      const error = await this.#pendingBlock
      if (error !== undefined) return error
    }
    return this.#next++
  }

  async #requestBlock(): Promise<Rejection | undefined> {
    const block = await this.#metadata.submit({ type: 'allocateProducerIds' }, controllerTimeoutMs)
    if (isRejection(block)) return block
    this.#next = block.firstProducerId
    this.#end = block.firstProducerId + BigInt(block.count)
    return undefined
  }
}
