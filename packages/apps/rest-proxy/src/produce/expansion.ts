import type { MemoryLease } from '@naru/base'
import { HttpError } from '@naru/service-kit'
import { type ProxyContext, stages } from '../context.ts'
import { outOfMemory } from '../errors.ts'

/** Charges a request for records that outgrow their JSON, for example through Avro defaults. */
export class Expansion implements Disposable {
  readonly #context: ProxyContext
  readonly #lease: MemoryLease

  constructor(context: ProxyContext) {
    this.#context = context
    this.#lease = context.memory.charge(stages.writing, 0)
  }

  readonly charge = (bytes: number): void => {
    const { config, memory } = this.#context
    const maxBytes = config['max.request.bytes']
    if (this.#lease.bytes + bytes > maxBytes)
      throw new HttpError(413, `Encoding must add at most ${maxBytes} bytes (max.request.bytes)`)
    if (memory.isOverdrawn(stages.writing)) throw outOfMemory()
    this.#lease.resize(this.#lease.bytes + bytes)
  };

  [Symbol.dispose](): void {
    this.#lease.release()
  }
}
