import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { waitFor } from '../wait.ts'
import type { BankSettings } from './ledger.ts'
import { processorUrl } from './processor.ts'

/** Runs a processor, and starts a new one whenever it exits. */
export class SupervisedProcessor implements AsyncDisposable {
  readonly #settings: BankSettings
  readonly #partition: number
  #child: ChildProcess
  #commits = 0
  #committedOffset = 0
  #isStopped = false

  constructor(settings: BankSettings, partition: number) {
    this.#settings = settings
    this.#partition = partition
    this.#child = this.#start()
  }

  get commits(): number {
    return this.#commits
  }

  /** Has the processor kill itself between its next write and the commit. */
  crashBeforeCommit(): Promise<void> {
    const child = this.#child
    child.send('crash', () => {})
    return this.#until('crash', () => this.#child !== child)
  }

  /** Sends SIGKILL, whatever the processor is doing. */
  async kill(): Promise<void> {
    this.#child.kill('SIGKILL')
    await once(this.#child, 'exit')
  }

  /** Resolves after a commit that began after this call. */
  nextCommit(): Promise<void> {
    const target = this.#commits + 2
    return this.#until('commit', () => this.#commits >= target)
  }

  waitForOffset(offset: bigint): Promise<void> {
    return this.#until(`process offset ${offset}`, () => this.#committedOffset > offset)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isStopped) return
    this.#isStopped = true
    await this.kill()
  }

  #start(): ChildProcess {
    const args = [JSON.stringify(this.#settings), String(this.#partition)]
    return fork(new URL(processorUrl), args)
      .on('message', (offset: number) => {
        this.#commits++
        this.#committedOffset = offset
      })
      .on('exit', () => {
        if (!this.#isStopped) this.#child = this.#start()
      })
  }

  async #until(action: string, condition: () => boolean): Promise<void> {
    await waitFor(`processor ${this.#partition} to ${action}`, (reportProgress) => {
      reportProgress(this.#committedOffset)
      return condition()
    })
  }
}
