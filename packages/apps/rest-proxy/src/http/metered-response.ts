import type { MemoryHolder, MemoryKind } from '@naru/base'
import { type HttpReply, StreamedResponse } from '@naru/service-kit'
import { type ProxyContext, stages } from '../context.ts'

/** Charges its writes to the memory pool, which evicts a stalled client when memory is scarce. */
export class MeteredResponse extends StreamedResponse implements MemoryHolder<MemoryKind> {
  readonly #context: ProxyContext
  readonly #request: HttpReply['request']
  readonly #unwatch: () => void

  constructor(context: ProxyContext, reply: HttpReply) {
    super(reply, { shutdown: context.signal })
    this.#context = context
    this.#request = reply.request
    this.#unwatch = context.memory.watch(this)
  }

  override async write(text: string): Promise<void> {
    // The text and its encoding are both in memory.
    using _lease = this.#context.memory.charge(
      stages.sending,
      text.length + Buffer.byteLength(text),
    )
    await super.write(text)
  }

  heldBytes(kind: MemoryKind): number {
    return kind === stages.sending ? this.unsentBytes : 0
  }

  evict(): void {
    const { ip, url } = this.#request
    this.#context.logger.warn('client-evicted', { client: ip, url })
    this.disconnect()
  }

  override [Symbol.dispose](): void {
    super[Symbol.dispose]()
    this.#unwatch()
  }
}
