import { type ChildProcess, fork } from 'node:child_process'
import { waitFor } from '../wait.ts'
import { kindOf, type Ledger, type QueueSettings } from './ledger.ts'
import { type JobEvent, workerUrl } from './worker.ts'

export const workerCount = 3

interface Delivery extends JobEvent {
  readonly child: ChildProcess
}

/** Runs the workers, and starts a new one whenever one exits. */
export class WorkerPool implements AsyncDisposable {
  /** The highest job that a worker has started. */
  newestJob = -1
  readonly #settings: QueueSettings
  readonly #ledger: Ledger
  readonly #children = new Set<ChildProcess>()
  #onEvent: ((event: Delivery) => void) | undefined
  #isStopped = false

  constructor(settings: QueueSettings, ledger: Ledger) {
    this.#settings = settings
    this.#ledger = ledger
    for (let index = 0; index < workerCount; index++) this.#start()
  }

  /** Sends SIGKILL to the next worker that starts a slow job. Returns that job. */
  async killDuringSlowJob(): Promise<number> {
    const isSlow = ({ type, job }: JobEvent) => type === 'started' && kindOf(job) === 'slow'
    const { child, job } = await this.#next('a slow job', isSlow)
    child.kill('SIGKILL')
    return job
  }

  /** Resolves when a worker starts `firstJob` or a later one. */
  async started(firstJob: number): Promise<void> {
    await this.#next(`job ${firstJob}`, ({ type, job }) => type === 'started' && job >= firstJob)
  }

  /** Lets the workers finish their jobs. All their reports are then in the ledger. */
  drain(): Promise<void> {
    return this.#stop((child) => child.send('stop', () => {}))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stop((child) => child.kill('SIGKILL'))
  }

  async #stop(end: (child: ChildProcess) => void): Promise<void> {
    this.#isStopped = true
    for (const child of this.#children) end(child)
    await waitFor('the workers to exit', () => this.#children.size === 0)
  }

  #start(): void {
    const child = fork(new URL(workerUrl), [JSON.stringify(this.#settings)])
    this.#children.add(child)
    child.on('message', (event: JobEvent) => {
      if (event.type === 'completed') this.#ledger.complete(event.job)
      this.newestJob = Math.max(this.newestJob, event.job)
      this.#onEvent?.({ ...event, child })
    })
    // Unlike `exit`, `close` follows the last message.
    child.on('close', () => {
      this.#children.delete(child)
      if (!this.#isStopped) this.#start()
    })
  }

  #next(subject: string, isMatch: (event: JobEvent) => boolean): Promise<Delivery> {
    let match: Delivery | undefined
    this.#onEvent = (event) => {
      if (isMatch(event)) match ??= event
    }
    return waitFor(`a worker to start ${subject}`, (reportProgress) => {
      reportProgress(this.newestJob)
      return match
    })
  }
}
