/** What a thread is doing, in memory that it shares with its watchdog. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { promiseHooks } from 'node:v8'

const slots = { job: 0, turn: 1, interruptedJob: 2, systemThreadId: 3 } as const

export interface Turn {
  /** The job on whose behalf the thread runs, or 0. */
  readonly job: number
  /** Differs from that of the turns before it. */
  readonly number: number
}

interface JobState {
  readonly id: number
  isInterrupted: boolean
}

export class Activity {
  readonly buffer: SharedArrayBuffer
  readonly #shared: Int32Array
  readonly #jobs = new AsyncLocalStorage<JobState>()
  #current: JobState | undefined

  constructor(buffer = new SharedArrayBuffer(4 * Object.keys(slots).length)) {
    this.buffer = buffer
    this.#shared = new Int32Array(buffer)
  }

  get turn(): Turn {
    // Reads the number first, so that it is never paired with the job of an earlier turn.
    const number = Atomics.load(this.#shared, slots.turn)
    return { job: Atomics.load(this.#shared, slots.job), number }
  }

  /** The kernel's id of the thread, or 0. */
  get systemThreadId(): number {
    return Atomics.load(this.#shared, slots.systemThreadId)
  }

  interrupt(job: number): void {
    Atomics.store(this.#shared, slots.interruptedJob, job)
  }

  /** Starts to publish the turns of the calling thread. */
  publish(systemThreadId: number): void {
    const shared = this.#shared
    Atomics.store(shared, slots.systemThreadId, systemThreadId)
    promiseHooks.createHook({
      before: () => {
        this.#current = this.#jobs.getStore()
        Atomics.add(shared, slots.turn, 1)
        Atomics.store(shared, slots.job, this.#current?.id ?? 0)
      },
      after: () => {
        this.#current = undefined
        Atomics.store(shared, slots.job, 0)
      },
    })
  }

  /** Attributes `job` and all that it starts to `id`, even inside of libraries. */
  run<T>(id: number, job: () => T | Promise<T>): Promise<T> {
    return this.#jobs.run({ id, isInterrupted: false }, () => Promise.resolve().then(job))
  }

  /** Whether the job of the current turn has ever been interrupted. */
  isInterrupted(): boolean {
    const job = this.#current
    if (job === undefined) return false
    job.isInterrupted ||= Atomics.load(this.#shared, slots.interruptedJob) === job.id
    return job.isInterrupted
  }
}
