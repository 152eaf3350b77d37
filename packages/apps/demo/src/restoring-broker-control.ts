import type { BrokerControl } from '../../../kits/launcher/src/brokers/broker-control.ts'

/** Controls the brokers of an existing cluster. On disposal, restarts any that the demo stopped. */
export class RestoringBrokerControl implements BrokerControl, AsyncDisposable {
  readonly #control: BrokerControl
  readonly #stopped = new Set<number>()

  constructor(control: BrokerControl) {
    this.#control = control
  }

  kill(nodeId: number): Promise<number> {
    this.#stopped.add(nodeId)
    return this.#control.kill(nodeId)
  }

  stop(nodeId: number): Promise<void> {
    this.#stopped.add(nodeId)
    return this.#control.stop(nodeId)
  }

  async restart(nodeId: number): Promise<void> {
    await this.#control.restart(nodeId)
    this.#stopped.delete(nodeId)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#stopped].map((nodeId) => this.restart(nodeId)))
  }
}
