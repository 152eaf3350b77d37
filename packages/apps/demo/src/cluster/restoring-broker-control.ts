import type { BrokerControl, Pause } from '@naru/launcher'

/** Controls the brokers of an existing cluster. On disposal, restarts any that the demo stopped. */
export class RestoringBrokerControl implements BrokerControl, AsyncDisposable {
  readonly #control: BrokerControl
  readonly #stopped = new Set<number>()
  readonly #operations = new Set<Promise<unknown>>()
  #isDisposed = false

  constructor(control: BrokerControl) {
    this.#control = control
  }

  kill(nodeId: number): Promise<number> {
    return this.#run(async () => {
      const atMs = await this.#control.kill(nodeId)
      this.#stopped.add(nodeId)
      return atMs
    })
  }

  stop(nodeId: number): Promise<void> {
    return this.#run(async () => {
      await this.#control.stop(nodeId)
      this.#stopped.add(nodeId)
    })
  }

  restart(nodeId: number): Promise<void> {
    return this.#run(async () => {
      await this.#control.restart(nodeId)
      this.#stopped.delete(nodeId)
    })
  }

  pause(nodeId: number): Promise<Pause> {
    return this.#run(() => this.#control.pause(nodeId))
  }

  /**
   * After Ctrl-C, the scenario's code keeps running. Disposal therefore rejects new operations and
   * awaits those in flight, so that none stops a broker after the restarts.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true
    await Promise.allSettled(this.#operations)
    await Promise.all([...this.#stopped].map((nodeId) => this.#control.restart(nodeId)))
  }

  #run<T>(operation: () => Promise<T>): Promise<T> {
    if (this.#isDisposed) return Promise.reject(new Error('The demo has ended'))
    const running = operation().finally(() => this.#operations.delete(running))
    this.#operations.add(running)
    return running
  }
}
