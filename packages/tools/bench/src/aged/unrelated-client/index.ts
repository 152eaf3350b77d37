import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { Address } from '@naru/base'

export interface UnrelatedClientOptions {
  readonly bootstrap: string
  readonly brokers: readonly Address[]
  /** A topic with one partition per broker. */
  readonly topic: string
  /** One group per coordinator. */
  readonly groupIds: readonly string[]
}

/** The longest wait for each kind of request, in milliseconds and including retries. */
export type Waits = Record<'apiVersions' | 'produce' | 'commit', number>

/** Sends cheap requests to every broker, from a thread that the load generator cannot delay. */
export class UnrelatedClient implements AsyncDisposable {
  /** Rejects if the client fails. */
  readonly failed: Promise<never>
  readonly #worker: Worker

  constructor(options: UnrelatedClientOptions) {
    this.#worker = new Worker(new URL('./main.ts', import.meta.url), { workerData: options })
    this.failed = once(this.#worker, 'error').then(([error]) => Promise.reject(error))
    this.failed.catch(() => {})
  }

  /** Waits for the requests in flight, and returns the longest waits since the previous call. */
  async takeWaits(): Promise<Waits> {
    this.#worker.postMessage(null)
    const [waits] = await Promise.race([once(this.#worker, 'message'), this.failed])
    return waits
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker.terminate()
  }
}
