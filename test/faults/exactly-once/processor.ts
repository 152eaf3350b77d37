/** A Java process that is restarted whenever it exits. */
import { ClientProcess } from '../clients/client-process.ts'

interface Options {
  readonly logFile: string
  beforeStart?(): Promise<void>
  /** Called when the process exits without being killed. */
  onExit(): void
}

export class Processor implements AsyncDisposable {
  readonly #supervision: Promise<void>
  #process: ClientProcess | undefined
  #isStopped = false

  constructor(args: readonly string[], options: Options) {
    this.#supervision = this.#supervise(args, options)
  }

  /** Sends SIGKILL. Returns false if no process was running. */
  async kill(): Promise<boolean> {
    const running = this.#process
    this.#process = undefined
    await running?.kill()
    return running !== undefined
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true
    await this.kill()
    await this.#supervision
  }

  async #supervise(args: readonly string[], options: Options): Promise<void> {
    while (!this.#isStopped) {
      await options.beforeStart?.()
      if (this.#isStopped) return
      const running = new ClientProcess(['java', ...args], options.logFile, () => {})
      this.#process = running
      await running.exited
      if (this.#process === running) options.onExit()
      this.#process = undefined
    }
  }
}
